"""The world of a machine that isn't the EVM: a `Host` for one frame.

The frame is an ordinary one, so everything that frames share is the same for all machines: gas, refunds, reverts,
logs, and calls in both directions. Whatever an instruction of the EVM can do, the host lets that instruction do. It
puts the arguments on the frame's stack and into its memory, which the machine doesn't use itself. So the prices are
the EVM's.
"""

from typing import Any, Final

from quarkparsec.chain.rows import RowPlace, row_of
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.runners.evm.instructions.calls import balance_of, call, charge_access, staticcall
from quarkparsec.runners.evm.instructions.codes import extcodesize
from quarkparsec.runners.evm.instructions.copies import COPY_WORD_GAS
from quarkparsec.runners.evm.instructions.storage import credit, load, store
from quarkparsec.runners.evm.interpreter import run
from quarkparsec.runners.host import CallReturn
from quarkparsec.runners.machines import machine_of
from quarkparsec.types import Hash32, Recipient, Slot

_LOG0: Final = 0xA0

PAIR_HASH_GAS: Final = 42
"""KECCAK256 of two words."""


def run_reserved(frame: Frame) -> None:
    """Run `frame`, whose code begins with 0xEF, in the machine for its prefix, such as Lua. Raises VMError, also if
    no machine has that prefix: the EVM then meets an invalid opcode."""
    machine = machine_of(frame.code)
    if machine is None:
        run(frame)
    else:
        machine(FrameHost(frame))


class FrameHost:
    """A frame as a machine sees it. `Host` explains its methods."""

    __slots__ = ("_data", "_frame")

    def __init__(self, frame: Frame) -> None:
        self._frame: Final = frame
        self._data: bytes | None = None

    # --- the call

    @property
    def gas(self) -> int:
        return self._frame.gas

    @gas.setter
    def gas(self, left: int) -> None:
        self._frame.gas = left

    @property
    def output(self) -> bytes:
        return self._frame.output

    @output.setter
    def output(self, output: bytes) -> None:
        self._frame.output = output

    @property
    def code(self) -> bytes:
        return self._frame.code

    @property
    def data(self) -> bytes:
        if self._data is None:
            window = self._frame.msg.data
            self.consume_gas(COPY_WORD_GAS * ((len(window) + 31) // WORD_BYTES))
            self._data = window[:]
        return self._data

    @property
    def caller(self) -> Recipient:
        return self._frame.msg.sender

    @property
    def contract(self) -> Recipient:
        return self._frame.msg.storage_address

    @property
    def value(self) -> int:
        return self._frame.msg.value

    @property
    def origin(self) -> Recipient:
        return self._frame.state.origin

    @property
    def gas_price(self) -> int:
        return self._frame.state.gas_price

    @property
    def block(self) -> BlockContext:
        return self._frame.state.block

    @property
    def translations(self) -> dict[bytes, Any]:
        return self._frame.state.translations

    def consume_gas(self, amount: int) -> None:
        frame = self._frame
        frame.consume_gas(amount)
        if frame.gas < frame.floor:
            frame.check_time()

    # --- the world

    def hash_pair(self, first: bytes, second: bytes) -> Hash32:
        self.consume_gas(PAIR_HASH_GAS)
        return self._hash(first + second)

    def load(self, slot: Hash32) -> int:
        return load(self._frame, self.contract, Slot(slot))

    def store(self, slot: Hash32, word: int) -> None:
        store(self._frame, self.contract, Slot(slot), word)

    def load_row(self, holder: Recipient, slot: Hash32) -> int:
        row = self._settled_row(holder, slot)
        return load(self._frame, row.account, row.slot)

    def store_row(self, holder: Recipient, slot: Hash32, word: int) -> None:
        row = self._settled_row(holder, slot)
        store(self._frame, row.account, row.slot, word)

    def credit_row(self, holder: Recipient, slot: Hash32, amount: int) -> None:
        row = self._row(holder, slot)
        credit(self._frame, row.account, row.slot, amount)

    def balance(self, recipient: Recipient) -> int:
        return balance_of(self._frame, recipient)

    def has_code(self, recipient: Recipient) -> bool:
        self._frame.stack.append(_word(recipient))
        extcodesize(self._frame)
        return self._frame.stack.pop() > 0

    def call(
        self,
        to: Recipient,
        data: bytes,
        *,
        value: int = 0,
        gas: int | None = None,
        is_static: bool = False,
    ) -> CallReturn:
        frame = self._frame
        self._put(data)
        gas_wanted = frame.gas if gas is None else gas
        frame.stack += [0, 0, len(data), 0]
        if is_static:
            frame.stack += [_word(to), gas_wanted]
            staticcall(frame)
        else:
            frame.stack += [value, _word(to), gas_wanted]
            call(frame)
        return CallReturn(frame.stack.pop() == 1, frame.return_data)

    def log(self, topics: tuple[Hash32, ...], data: bytes) -> None:
        frame = self._frame
        self._put(data)
        frame.stack += [*map(_word, reversed(topics)), len(data), 0]
        execute, gas, _, _ = frame.state.rules.instructions[_LOG0 + len(topics)]
        frame.consume_gas(gas)
        execute(frame)

    def _row(self, holder: Recipient, slot: Hash32) -> RowPlace:
        """Charge for access to the account that stores this contract's rows for `holder`, and return the account and
        slot in which the row's `slot` is stored."""
        row = row_of(self.contract, holder, slot, self._hash)
        charge_access(self._frame, row.account)
        return row

    def _settled_row(self, holder: Recipient, slot: Hash32) -> RowPlace:
        """Find a row as `_row` does, and first apply the running transaction's deferred credits to it."""
        row = self._row(holder, slot)
        self._frame.state.journal.settle_credit(*row)
        return row

    def _hash(self, data: bytes) -> Hash32:
        return Hash32(self._frame.state.hash(data).to_bytes(WORD_BYTES, "big"))

    def _put(self, data: bytes) -> None:
        """Write an instruction's input to the beginning of the memory."""
        self._frame.extend_memory(0, len(data))
        self._frame.memory_write(0, len(data), data)


def _word(field: bytes) -> int:
    return int.from_bytes(field, "big")
