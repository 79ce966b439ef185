"""CREATE, CREATE2 and SELFDESTRUCT.

A new contract gets the shard key of the transaction's frames, or its home key (Journal.create_contract).
"""

from typing import Final

from quarkparsec.chain.creation import create2_address, create2_preimage, create_address
from quarkparsec.limits import (
    ACCOUNT_NONCE_MAX,
    CALL_DEPTH_MAX,
)
from quarkparsec.runners.evm import faults
from quarkparsec.runners.evm.faults import Halt, VMError, WriteProtection
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame, Message
from quarkparsec.runners.evm.instructions.calls import (
    COLD_ACCOUNT_GAS,
    NEW_ACCOUNT_GAS,
    recipient_of,
)
from quarkparsec.runners.evm.interpreter import run_call
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.machines import machine_of
from quarkparsec.runners.permits import may_create
from quarkparsec.state.account import RESERVED_BYTE, Spread
from quarkparsec.types import Recipient, home_key

CODE_DEPOSIT_GAS: Final = 200
INITCODE_WORD_GAS: Final = 2
HASH_WORD_GAS: Final = 6
"""CREATE2 hashes the init code."""


def create(frame: Frame) -> None:
    """CREATE."""
    value, start, size = frame.stack_pop_ints(3)
    initcode = _initcode(frame, start, size, INITCODE_WORD_GAS)
    creator = frame.msg.storage_address
    nonce = frame.state.journal.entry(creator).nonce
    _create(frame, create_address(creator, nonce), value, initcode)


def create2(frame: Frame) -> None:
    """CREATE2 (EIP-1014)."""
    value, start, size, salt = frame.stack_pop_ints(4)
    initcode = _initcode(frame, start, size, INITCODE_WORD_GAS + HASH_WORD_GAS)
    world, creator = frame.state, frame.msg.storage_address
    if world.hashed is not None:  # a study derives the address from these
        world.hash(initcode)
        world.hash(create2_preimage(creator, salt, initcode))
    _create(frame, create2_address(creator, salt, initcode), value, initcode)


def has_collision(world: World, recipient: Recipient) -> bool:
    """Return whether no contract may be created at `recipient`, because the address is taken (EIP-684, EIP-7610). Its
    home shard knows every contract that was created there.

    Under old rules that pay the coinbase in its home shard, the coinbase's address also collides under any key but
    its home key.
    """
    journal, block = world.journal, world.block
    is_payee = recipient == block.coinbase and block.pays_coinbase_at_home
    if is_payee and journal.frame_key != home_key(recipient):
        return True
    return not journal.is_free(recipient)


def run_creation(frame: Frame) -> VMError | None:
    """Run init code in its frame, and deploy the code that it returns. Returns why it failed, or None."""
    world, message = frame.state, frame.msg
    if has_collision(world, message.storage_address):
        frame.gas = 0
        return VMError(faults.ADDRESS_COLLISION)
    checkpoint = world.checkpoint()
    is_spread = world.block.spread_contracts and (
        world.spreads or world.journal.entry(world.origin).spread is Spread.CREATIONS
    )
    world.journal.create_contract(
        message.storage_address, is_spread=is_spread, at_home=world.creates_at_home
    )
    world.journal.set_nonce(message.storage_address, 1)
    frame.is_creation = True
    fault = run_call(frame, None, pays=True)
    if fault is None:
        fault = _deploy(frame)
        if fault is not None:
            frame.gas, frame.output = 0, b""
    if fault is not None:
        world.rollback(checkpoint)
    return fault


def _initcode(frame: Frame, start: int, size: int, word_gas: int) -> bytes:
    if frame.msg.is_static:
        raise WriteProtection
    if size > frame.state.block.permissions.initcode_size_limit:
        raise VMError(faults.INITCODE_TOO_LARGE)
    frame.consume_gas(word_gas * ((size + 31) // WORD_BYTES))
    frame.extend_memory(start, size)
    return frame.memory_read_bytes(start, size)


def _create(frame: Frame, recipient: Recipient, value: int, initcode: bytes) -> None:
    world, message, journal = frame.state, frame.msg, frame.state.journal
    creator = message.storage_address
    if not may_create(journal, world.block, world.origin, creator):
        raise VMError(faults.NOT_A_DEPLOYER)
    nonce = journal.entry(creator).nonce
    frame.return_data = b""
    if (
        journal.entry(creator).balance < value
        or nonce >= ACCOUNT_NONCE_MAX
        or message.depth >= CALL_DEPTH_MAX
    ):
        frame.stack.append(0)
        return
    gas = frame.gas - frame.gas // 64
    frame.gas -= gas
    journal.make_warm(recipient)
    world.callees.add(recipient)
    journal.set_nonce(creator, nonce + 1)
    created = Message(message.storage_address, recipient, value, b"", message.depth + 1, False)
    child = Frame(world, created, initcode, gas)
    fault = world.rules.run_creation(child)
    frame.gas += child.gas
    frame.return_data = child.output if fault else b""
    frame.stack.append(0 if fault else int.from_bytes(recipient, "big"))


def _deploy(frame: Frame) -> VMError | None:
    """Store the returned code. Returns why it is invalid, or None."""
    code = frame.output
    if len(code) > frame.state.block.permissions.code_size_limit:
        return VMError(faults.CODE_TOO_LARGE)
    if code and code[0] == RESERVED_BYTE and not _is_deployable(frame):
        return VMError(faults.INVALID_CODE)
    if frame.gas < CODE_DEPOSIT_GAS * len(code):
        return VMError(faults.CODE_STORE_OUT_OF_GAS)
    frame.gas -= CODE_DEPOSIT_GAS * len(code)
    if code:
        frame.state.journal.set_code(frame.msg.storage_address, code)
    return None


def _is_deployable(frame: Frame) -> bool:
    """Return whether the code that `frame` returns may start with 0xEF: it must belong to another machine, such as
    Lua, and so must the init code."""
    machine = machine_of(frame.output)
    return machine is not None and machine is machine_of(frame.code)


def selfdestruct(frame: Frame) -> None:
    """SELFDESTRUCT: transfer the balance, and delete the contract if this transaction created it (EIP-6780)."""
    if frame.msg.is_static:
        raise WriteProtection
    world, journal = frame.state, frame.state.journal
    own = frame.msg.storage_address
    beneficiary = recipient_of(frame.stack.pop())
    _charge_selfdestruct(frame, beneficiary)
    world.callees.add(beneficiary)
    entry = journal.entry(own)
    balance = entry.balance
    journal.set_balance(own, 0)
    if beneficiary == own and entry.created:
        world.burned += balance
    else:
        journal.add_balance(beneficiary, balance)
    if balance and world.traces_transfers:
        world.log_transfer(own, beneficiary, balance)
    if entry.created and own not in world.destroyed:
        world.destroyed.append(own)
    raise Halt


def _charge_selfdestruct(frame: Frame, beneficiary: Recipient) -> None:
    journal = frame.state.journal
    if journal.make_warm(beneficiary):
        frame.consume_gas(COLD_ACCOUNT_GAS)
    pays = journal.entry(frame.msg.storage_address).balance > 0
    if pays and journal.is_dead(beneficiary):
        frame.consume_gas(NEW_ACCOUNT_GAS)
