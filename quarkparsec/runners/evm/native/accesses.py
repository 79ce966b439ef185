"""The part of the machine that uses the state: storage, accounts, calls and logs.

It reads from a cache in the arena, and records its changes in a write buffer there (`state_cache`). On a miss, it
leaves the whole instruction to the host, which fills the row afterwards. So a transaction reads exactly what it would
read in the plain interpreter. The prices are those of `instructions.storage` and `instructions.calls`.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.permissions.roles import MINTER
from quarkparsec.limits import CALL_DEPTH_MAX
from quarkparsec.runners.evm.instructions import calls, storage
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions.frequent import LOG_BYTE_GAS, LOG_TOPIC_GAS
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.layout import REGISTER, WORD
from quarkparsec.runners.evm.native.machine import Machine, near
from quarkparsec.runners.evm.native.writer import Value

_ADDRESS_MASK: Final = 2**160 - 1

_GOLDEN_RATIO: Final = 0x9E3779B97F4A7C15
"""The factor of Fibonacci hashing. It needs no secret, because colliding keys are only misses."""


def _word_at(place: Value) -> Value:
    return place.load(256).swapped()


def _folded(word: Value) -> Value:
    return (word ^ word >> 64 ^ word >> 128 ^ word >> 192).to(64)


class CachingMachine(Machine):
    """The whole function that is being written."""

    # --- storage

    def load(self, slot: Value) -> Value:
        row = self._slot_row(op.SLOAD, slot)
        self._pay(
            self._access_gas(self._make_warm(row), storage.COLD_SLOT_GAS, storage.WARM_SLOT_GAS)
        )
        return _word_at(row + at.ROW_WORD)

    def store(self, slot: Value, value: Value) -> None:
        self._check_not_static()
        self._leave_if(self.gas() <= storage.SENTRY_GAS, at.OUT_OF_GAS)
        row = self._slot_row(op.SSTORE, slot, value)
        cold_gas = self._access_gas(self._make_warm(row), storage.COLD_SLOT_GAS, 0)
        current, original = _word_at(row + at.ROW_WORD), _word_at(row + at.ROW_ORIGINAL)
        first_gas = original.equals(0).choose(self.constant(storage.SET_GAS), storage.RESET_GAS)
        is_first_change = value.differs(current) & original.equals(current)
        self._pay(cold_gas + is_first_change.choose(first_gas, storage.WARM_SLOT_GAS))
        with self.when(value.differs(current)):
            cleared = value.equals(0).to(64) - current.equals(0).to(64)
            refund = original.equals(0).choose(0, cleared * storage.CLEAR_REFUND)
            refund += original.equals(value).choose(first_gas - storage.WARM_SLOT_GAS, 0)
            (self._arena + at.REFUND).store(self._shared(at.REFUND) + refund)
            (row + at.ROW_WORD).store(value.swapped())
            record = self._append(at.STORED_END, at.STORE_BYTES)
            record.store(row - self._arena)
            (record + REGISTER).store(value.swapped())
            self._leave_if(self._shared(at.STORED_END).equals(at.LOGGED), at.PAUSED)

    def _slot_row(self, opcode: int, slot: Value, *rest: Value) -> Value:
        """The row of a slot of the frame's account. On a miss, the host does the instruction."""
        address = self.word(at.ADDRESS)
        row = self._row(
            at.SLOT_ROWS, at.SLOT_ROW_BITS, _folded(address) * _GOLDEN_RATIO ^ _folded(slot)
        )
        is_hit = self._holds(row, address) & _word_at(row + at.ROW_SLOT).equals(slot)
        with self.when(is_hit.equals(0), is_rare=True):
            self._ask_to_fill(row, opcode, slot, *rest)
        return row

    # --- logs

    def log(self, start: Value, size: Value, *topics: Value) -> None:
        self._check_not_static()
        self._pay(near(size) * LOG_BYTE_GAS + LOG_TOPIC_GAS * len(topics))
        data = self.memory(start, size)
        fits = self._shared(at.LOG_DATA_END) + data.size <= at.RETURNED
        copied = fits.choose(data.size, 0)
        copy = self._append(at.LOG_DATA_END, copied)
        self.move(copy, data.start, copied)
        record = self._append(at.LOGGED_END, at.LOG_BYTES)
        (record + at.LOG_TOPIC_COUNT).store(len(topics))
        (record + at.LOG_START).store(fits.choose(copy, data.start) - self._arena)
        (record + at.LOG_SIZE).store(data.size)
        (record + at.LOG_ADDRESS).store(self.word(at.ADDRESS).swapped())
        for index, topic in enumerate(topics):
            (record + (at.LOG_TOPICS + WORD * index)).store(topic.swapped())
        self._leave_if(fits.equals(0) | self._shared(at.LOGGED_END).equals(at.LOG_DATA), at.PAUSED)

    # --- accounts

    def code_size(self, word: Value) -> Value:
        address = word & _ADDRESS_MASK
        row = self._account_row(address)
        with self.when(self._holds(row, address).equals(0), is_rare=True):
            self._ask_to_fill(row, op.EXTCODESIZE, word)
        self._pay_for_access(row, address)
        return (row + at.ROW_CODE_BYTES).load()

    def ask_about(self, opcode: int, word: Value, *rest: Value) -> None:
        """Leave an instruction to the host that makes an account warm."""
        self._ask_to_fill(self._account_row(word & _ADDRESS_MASK), opcode, word, *rest)

    def _account_row(self, address: Value) -> Value:
        return self._row(at.ACCOUNT_ROWS, at.ACCOUNT_ROW_BITS, _folded(address))

    def _pay_for_access(self, row: Value, address: Value) -> None:
        with self.when(
            address.equals(self.shared_word(at.ORIGIN))
            | address.equals(self.shared_word(at.TARGET))
            | address.equals(self.shared_word(at.COINBASE))
        ):
            (row + at.ROW_WARM_IN).store(self._shared(at.TRANSACTION))
        self._pay(
            self._access_gas(self._make_warm(row), calls.COLD_ACCOUNT_GAS, calls.WARM_ACCESS_GAS)
        )

    # --- calls

    def begin_call(
        self, opcode: int, gas: Value, to: Value, value: Value | None, *ranges: Value
    ) -> None:
        """Pay for the memory, and write the callee's message. Begin a call of a cached code that pays nothing, and
        leave any other to the host."""
        value = self.constant(0, 256) if value is None else value
        to, wanted = to & _ADDRESS_MASK, gas.at_most(2**63 - 1).to(64)
        callee = self._write_message(opcode, to, value, *ranges)
        row = self._account_row(to)
        # The host has to know when the arena grows beyond what it keeps.
        is_shallow = (self.register(at.DEPTH) < CALL_DEPTH_MAX) & (
            callee <= at.FRAMES + at.KEPT_BYTES
        )
        is_ordinary = value.equals(0)
        if opcode == op.CALL:  # only the host knows whether a mint of nothing runs code
            is_ordinary &= self.word(at.ADDRESS).differs(int.from_bytes(MINTER))
        with self.when(self._holds(row, to) & is_ordinary & is_shallow):
            self._pay_for_access(row, to)
            self._note_callee(row)
            self._enter(self._arena + callee, row, wanted.at_most(self.gas() - (self.gas() >> 6)))
        (self._arena + at.CALLEE).store(callee)
        (self._arena + at.WANTED_GAS).store(wanted)
        self._ask_to_fill(row, opcode, to, value)

    def _note_callee(self, row: Value) -> None:
        with self.when((row + at.ROW_CALLED_IN).load().differs(self._shared(at.TRANSACTION))):
            (row + at.ROW_CALLED_IN).store(self._shared(at.TRANSACTION))
            self._append(at.CALLED_END, REGISTER).store(row - self._arena)

    def _write_message(self, opcode: int, to: Value, value: Value, *ranges: Value) -> Value:
        """Write the callee's message. Returns where its frame is in the arena."""
        is_static = self.register(at.IS_STATIC)
        if opcode == op.CALL:
            self._leave_if(is_static.differs(0) & value.differs(0), at.WRITE_PROTECTION)
        data, output = self.memory(*ranges[:2]), self.memory(*ranges[2:])
        self._set(at.OUTPUT, output.start - self._arena)
        self._set(at.OUTPUT_BYTES, output.size)
        self._set(at.HAS_BALANCE, 0)
        own = self.word(at.ADDRESS)
        address, caller, told = {
            op.CALL: (to, own, value),
            op.STATICCALL: (to, own, value),
            op.CALLCODE: (own, own, value),
            op.DELEGATECALL: (own, self.word(at.CALLER), self.word(at.VALUE)),
        }[opcode]
        callee = self.register(at.MEMORY) + self.register(at.MEMORY_BYTES)
        message: dict[int, Value | int] = {
            at.PARENT: self._frame() - self._arena,
            at.DATA: data.start - self._arena,
            at.DATA_BYTES: data.size,
            at.DEPTH: self.register(at.DEPTH) + 1,
            at.IS_STATIC: 1 if opcode == op.STATICCALL else is_static,
            at.ADDRESS: address.swapped(),
            at.CALLER: caller.swapped(),
            at.VALUE: told.swapped(),
        }
        for place, field in message.items():
            (self._arena + callee + place).store(field)
        return callee

    def _enter(self, callee: Value, row: Value, gas: Value) -> None:
        """Give some of the frame's gas to a callee, and go on there with the code of a row."""
        self.gas.set(self.gas() - gas)
        self._save_frame()
        self._frame.set(callee)
        self._set(at.GAS, gas)
        self._set(at.CODE, (row + at.ROW_CODE).load())
        self._set(at.MARKS, (row + at.ROW_MARKS).load())
        self._set(at.CODE_BYTES, (row + at.ROW_CODE_BYTES).load())
        self._begin_frame()
        self._set(at.LACKS_CHECKPOINT, 1)
        self._set(at.ENDS_BEFORE, (self._arena + at.ENDS).load(256))
        (self._arena + at.IS_BUFFERING).store(1)
        self._load_frame()
        self.go_to(self._next)

    # --- the cache and the write buffer

    def _shared(self, place: int) -> Value:
        """A register of the mailbox."""
        return (self._arena + place).load()

    def _row(self, rows: int, bits: int, key: Value) -> Value:
        return self._arena + rows + (key * _GOLDEN_RATIO >> 64 - bits) * at.ROW_BYTES

    def _holds(self, row: Value, address: Value) -> Value:
        """Whether a row is valid, and about this account."""
        is_current = (row + at.ROW_GENERATION).load().equals(self._shared(at.GENERATION))
        is_usable = (row + at.ROW_LASTS).load().differs(0) | self._is_warm(row)
        return is_current & is_usable & _word_at(row + at.ROW_ADDRESS).equals(address)

    def _is_warm(self, row: Value) -> Value:
        return (row + at.ROW_WARM_IN).load().equals(self._shared(at.TRANSACTION))

    def _make_warm(self, row: Value) -> Value:
        """Make a row of the cache warm, and return whether it was cold. Its word is the original one then."""
        was_cold = self._is_warm(row).equals(0)
        with self.when(was_cold):
            (row + at.ROW_WARM_IN).store(self._shared(at.TRANSACTION))
            (row + at.ROW_ORIGINAL).store((row + at.ROW_WORD).load(256))
            self._append(at.WARMED_END, REGISTER).store(row - self._arena)
        return was_cold

    def _access_gas(self, was_cold: Value, cold_gas: int, warm_gas: int) -> Value:
        return was_cold.choose(self.constant(cold_gas), warm_gas)

    def _append(self, end: int, size: Value | int) -> Value:
        """The address of room in the part of the write buffer that has this end."""
        start = self._shared(end)
        (self._arena + end).store(start + size)
        (self._arena + at.IS_BUFFERING).store(1)
        return self._arena + start

    def _ask_to_fill(self, row: Value, opcode: int, *words: Value) -> None:
        """Leave an instruction to the host, which may fill the row. It is emptied, because its key becomes warm."""
        (row + at.ROW_GENERATION).store(0)
        (self._arena + at.ROW).store(row - self._arena)
        self._ask(opcode, *words)
