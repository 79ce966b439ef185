"""Whether a block may include a transaction, decided before it changes anything.

`decode_transaction` has checked every rule that needs no state: signature, field widths, the highest nonce, and fee
cap ≥ tip. The other rules are here, in geth's order and with its messages: nonce, sender, fee cap, funds, room in the
block, permissions, the size of init code, intrinsic gas, and the floor of EIP-7623. After that, a transaction can
only fail inside its frames, and then it pays for them.

Every path that applies a transaction calls `check`, and has no rule of its own: `dispatch`, `batch` and
`patterns.word_runner`. So a new rule belongs there, or in `gas_terms` if it needs no state.

*Shard keys.* A shard has one entry per recipient, with one shard key. A transaction that is signed for an explicit
key can only spend an account with that key. If the entry has another one, its balance counts as 0. Such a
transaction also can't pay an address whose entry has another key here, or would get its home key. Contracts with
other keys are the business of the contract rule (`evm/contract_rule.py`).
"""

from msgspec import Struct

from quarkparsec.chain.fees import effective_gas_price, intrinsic_and_floor_gas
from quarkparsec.chain.fork import FEATURES, PRECOMPILES, Fork
from quarkparsec.chain.impersonation import impersonated_in
from quarkparsec.chain.transaction import SET_CODE, Transaction, UnsupportedType, check_permitted
from quarkparsec.crypto.keccak import EMPTY_HASH
from quarkparsec.errors import Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.permits import roles_of_sender
from quarkparsec.state.account import delegate_of
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Gas, ShardKey, Wei


class NonceTooLow(Rejected):
    """The sender's account has already used this nonce."""


class NonceTooHigh(Rejected):
    """Transactions with lower nonces must come first."""


class InsufficientFunds(Rejected):
    """The sender can't pay for gas limit × fee cap + value."""


class GasLimitReached(Rejected):
    """The block has no room for this transaction's gas limit; another block may."""


class GasTerms(Struct, frozen=True, gc=False):
    """What a valid transaction has to pay."""

    intrinsic_gas: Gas
    """Paid before the first instruction."""
    floor_gas: Gas
    """The least gas that is paid for (EIP-7623); 0 in Cancun."""
    gas_price: Wei
    """Base fee + priority fee, per gas."""
    tip: Wei
    """What the coinbase gets per gas: the priority fee, and the base fee if the rules collect it."""


def check(
    state: WorkingState,
    transaction: Transaction,
    block: BlockContext,
    gas_left: int,
    nonce_and_balance: tuple[int, int] | None = None,
) -> GasTerms:
    """Validate `transaction` against `state` and `block`, which has `gas_left`, and return what it has to pay. The
    journal's transaction must have begun. Raises Rejected and KeysNeeded.

    `nonce_and_balance` replace the sender's, for a batch whose earlier transactions aren't in `state` yet.
    """
    sender = state.journal.entry(transaction.sender)
    nonce, balance = nonce_and_balance or (sender.nonce, sender.balance)
    if transaction.nonce != nonce:
        check_nonce(transaction, nonce)
    if sender.code_hash != EMPTY_HASH and impersonated_in(transaction.raw) != transaction.sender:
        _check_sender_code(state.journal, sender, block)
    if transaction.max_fee_per_gas < block.base_fee:
        raise _fee_cap_too_low(transaction, block)
    cost = transaction.gas_limit * transaction.max_fee_per_gas + transaction.value
    # Even if it costs nothing, because the nonce belongs to another account.
    if transaction.from_key is not None and not is_named_account(sender, transaction.from_key):
        raise insufficient_funds(sender, 0, transaction.from_key, cost)
    if balance < cost:
        raise insufficient_funds(sender, balance, transaction.from_key, cost)
    if transaction.to_key is not None:
        check_target(state, transaction, block.fork)
    if transaction.gas_limit > gas_left:
        raise GasLimitReached(f"gas limit reached: have {gas_left}, want {transaction.gas_limit}")
    if block.permissions.sender_roles or block.permissions.deployer_roles:
        check_permitted(transaction, block.permissions, roles_of_sender(state.journal))
    return gas_terms(transaction, block)


def check_nonce(transaction: Transaction, expected: int) -> None:
    """Raise NonceTooLow or NonceTooHigh unless the transaction has the sender's next nonce."""
    if transaction.nonce == expected:
        return
    detail = f"address 0x{transaction.sender.hex()}, tx: {transaction.nonce} state: {expected}"
    if transaction.nonce < expected:
        raise NonceTooLow(f"nonce too low: {detail}")
    raise NonceTooHigh(f"nonce too high: {detail}")


def insufficient_funds(
    sender: Entry, balance: int, from_key: ShardKey | None, cost: int
) -> InsufficientFunds:
    """Return the error for a sender that can spend `balance`, which is less than `cost`."""
    reason = (
        "insufficient funds for gas * price + value: "
        f"address 0x{sender.recipient.hex()} have {balance} want {cost}"
    )
    if not is_named_account(sender, from_key):
        reason += f" under key {from_key:#010x}"
        if sender.exists:
            reason += f", the account here has key {sender.shard_key:#010x}"
    return InsufficientFunds(reason)


def is_named_account(sender: Entry, from_key: ShardKey | None) -> bool:
    """Return whether `sender` is the account that a transaction signed for `from_key` spends. Without an explicit
    key, it always is.
    """
    return from_key is None or (sender.exists and sender.shard_key == from_key)


def check_target(state: WorkingState, transaction: Transaction, fork: Fork) -> None:
    """Raise Rejected if `transaction` names its target under an explicit key of this shard, but the user account here
    has another key."""
    to, to_key = transaction.to, transaction.to_key
    if to is None or to_key is None or not state.shard.owns(to_key):
        return
    if state.runs_code(to) or to in PRECOMPILES[fork]:
        return
    key = state.shard.key_of(Address(to, to_key))
    if key != to_key:
        raise Rejected(
            f"no account under key {to_key:#010x}: 0x{to.hex()} has key {key:#010x} in this shard"
        )


def check_type(transaction: Transaction, fork: Fork) -> None:
    """Raise UnsupportedType if the fork has no such transactions."""
    if transaction.type == SET_CODE and not FEATURES[fork].has_delegations:
        raise UnsupportedType("transaction type not supported")


def gas_terms(transaction: Transaction, block: BlockContext) -> GasTerms:
    """Run the checks of `transaction` that need no state (type, permissions, intrinsic gas), and return what it has
    to pay. Raises Rejected."""
    check_type(transaction, block.fork)
    check_permitted(transaction, block.permissions)
    intrinsic, floor = intrinsic_and_floor_gas(transaction, block.fork)
    if transaction.gas_limit < intrinsic:
        raise Rejected(f"intrinsic gas too low: have {transaction.gas_limit}, want {intrinsic}")
    if transaction.gas_limit < floor:
        raise Rejected(
            f"insufficient gas for floor data gas cost: have {transaction.gas_limit}, want {floor}"
        )
    price = effective_gas_price(transaction, block.base_fee)
    return GasTerms(intrinsic, floor, price, Wei(price - block.burned_per_gas))


def _check_sender_code(journal: Journal, sender: Entry, block: BlockContext) -> None:
    """Raise Rejected if the sender is a contract (EIP-3607). Accounts that delegate may send (EIP-7702)."""
    delegates = delegate_of(journal.code(sender.recipient)) is not None
    if not delegates or not FEATURES[block.fork].has_delegations:
        raise Rejected(
            f"sender not an eoa: address 0x{sender.recipient.hex()}, "
            f"codehash: 0x{sender.code_hash.hex()}"
        )


def _fee_cap_too_low(transaction: Transaction, block: BlockContext) -> Rejected:
    return Rejected(
        "max fee per gas less than block base fee: "
        f"address 0x{transaction.sender.hex()}, maxFeePerGas: {transaction.max_fee_per_gas}, "
        f"baseFee: {block.base_fee}"
    )
