"""SLOAD, SSTORE, TLOAD and TSTORE on the journal.

Gas: EIP-2929 (cold and warm slots), EIP-2200 with EIP-3529's refunds, EIP-1153 (transient storage).
"""

from typing import Final

from quarkparsec.runners.evm.faults import OutOfGas, WriteProtection
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.types import Recipient, Slot

COLD_SLOT_GAS: Final = 2100
WARM_SLOT_GAS: Final = 100
SET_GAS: Final = 20_000
"""The price of a store that changes zero to another value."""
RESET_GAS: Final = 5000 - COLD_SLOT_GAS
"""The price of a store that changes one nonzero value to another."""
CLEAR_REFUND: Final = 4800
"""The refund for a store that changes a nonzero value to zero."""
SENTRY_GAS: Final = 2300
"""The gas, a call's stipend, at or below which a store fails (EIP-2200)."""


def sload(frame: Frame) -> None:
    slot = Slot(frame.stack.pop().to_bytes(WORD_BYTES, "big"))
    frame.stack.append(load(frame, frame.msg.storage_address, slot))


def sstore(frame: Frame) -> None:
    slot = Slot(frame.stack.pop().to_bytes(WORD_BYTES, "big"))
    store(frame, frame.msg.storage_address, slot, frame.stack.pop())


def load(frame: Frame, account: Recipient, slot: Slot) -> int:
    """Pay for a word in an account's storage, and return it."""
    journal = frame.state.journal
    frame.consume_gas(COLD_SLOT_GAS if journal.make_warm(account + slot) else WARM_SLOT_GAS)
    return journal.storage(account, slot)


def store(frame: Frame, account: Recipient, slot: Slot, value: int) -> None:
    """Pay for a word in an account's storage, and change it."""
    if frame.msg.is_static:
        raise WriteProtection
    if frame.gas <= SENTRY_GAS:
        raise OutOfGas
    world, journal = frame.state, frame.state.journal
    current = journal.storage(account, slot)
    original = journal.original_storage(account, slot)
    gas = _store_gas(original, current, value)
    if journal.make_warm(account + slot):
        gas += COLD_SLOT_GAS
    frame.consume_gas(gas)
    if value != current:
        world.refund += _store_refund(original, current, value)
        journal.set_storage(account, slot, value)


def credit(frame: Frame, account: Recipient, slot: Slot, amount: int) -> None:
    """Charge for adding `amount` to the word in `slot` of `account`, and add it, now or at the end of the block.

    The price is always that of a new word, because the slot isn't read. With a lower price, all shards together could
    flood a single shard with new words.

    The addition is made at once if `account` has its home in the same shard as the sender, or if the transaction also
    uses the word in another way. Otherwise it is deferred, wherever the transaction runs. Before revision 4, and on a
    development chain, it is made at once if the executing shard has the word or can get it.
    """
    if frame.msg.is_static:
        raise WriteProtection
    world, journal = frame.state, frame.state.journal
    is_cold = journal.make_warm(account + slot)
    frame.consume_gas(SET_GAS + COLD_SLOT_GAS * is_cold)
    if world.block.credits_by_sender:
        is_used = not (is_cold or account + slot in journal.row_credits)
        is_now = is_used or journal.accounts.have_same_home_shard(account, world.origin)
    else:
        is_now = journal.accounts.has_word(account, slot)
    if is_now:
        journal.credit_word(account, slot, amount)
    else:
        journal.credit_word_later(account, slot, amount)


def tload(frame: Frame) -> None:
    slot = Slot(frame.stack.pop().to_bytes(WORD_BYTES, "big"))
    account = frame.msg.storage_address
    frame.stack.append(frame.state.journal.transient_storage(account, slot))


def tstore(frame: Frame) -> None:
    if frame.msg.is_static:
        raise WriteProtection
    slot = Slot(frame.stack.pop().to_bytes(WORD_BYTES, "big"))
    account = frame.msg.storage_address
    frame.state.journal.set_transient_storage(account, slot, frame.stack.pop())


def _store_gas(original: int, current: int, value: int) -> int:
    """Return the price of a store to a warm slot. It is only high for the slot's first change in a transaction."""
    if value == current or original != current:
        return WARM_SLOT_GAS
    return RESET_GAS if original else SET_GAS


def _store_refund(original: int, current: int, value: int) -> int:
    """Return the refund for a change from `current` to `value`. A negative one takes back an earlier refund."""
    refund = 0
    if original:
        refund -= 0 if current else CLEAR_REFUND
        refund += 0 if value else CLEAR_REFUND
    if original == value:
        refund += (RESET_GAS if original else SET_GAS) - WARM_SLOT_GAS
    return refund
