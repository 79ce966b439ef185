"""Runs frames in machine code, and does for the machine whatever needs the state.

The machine comes here when its cache lacks a slot or a code (`state_cache`), and for what it never does alone:
balances, payments, precompiled contracts, and undoing a callee that has failed. Any other instruction is the plain
interpreter's own, on a frame whose memory is in the arena. Creations and other machines run through Python, and may
come back here with a new frame on top of the others.
"""

from __future__ import annotations

from collections.abc import Callable
from ctypes import string_at
from struct import Struct
from typing import Any, Final, NamedTuple

from quarkparsec.chain.fork import FEATURES
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import BLOCK_HASH_WINDOW, CALL_DEPTH_MAX
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.call_data import call_data
from quarkparsec.runners.evm.faults import (
    Halt,
    InvalidJumpDestination,
    OutOfBoundsRead,
    OutOfGas,
    Revert,
    VMError,
    WriteProtection,
)
from quarkparsec.runners.evm.frame import Frame, Message
from quarkparsec.runners.evm.instructions import calls, storage
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions.codes import code_hash, code_of, code_size
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.analyses import Analyses, Analysis, address_of
from quarkparsec.runners.evm.native.arena import Arena
from quarkparsec.runners.evm.native.layout import KEPT_BYTES, REGISTER, WORD
from quarkparsec.runners.evm.native.state_cache import StateCache
from quarkparsec.runners.evm.rules import Precompile
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.machines import CALL_GAS_MIN
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.types import Recipient

GAS_MAX: Final = 2**62
"""A frame with more gas than a register holds is left to the plain interpreter. Only test vectors have such."""

_LARGE_GAS: Final = KEPT_BYTES // 2
"""The gas below which a transaction can't touch much more of the arena than is kept, unless it nests calls deeply."""

_KEPT_END: Final = at.FRAMES + KEPT_BYTES

_BASE_MAX: Final = at.ARENA_BYTES - at.MEMORY_BYTES_MAX - 3 * at.FRAME_BYTES
"""A later frame might not have room for its memory, so it is left to the plain interpreter. No block can pay for
one."""

# Indexes into `Arena.registers`. A frame's are counted from that of its gas.
_FRAME, _RESUME, _RETURNED_BYTES, _HAS_CLZ = (
    each // REGISTER for each in (at.FRAME, at.RESUME, at.RETURNED_BYTES, at.HAS_CLZ)
)
_IS_BUFFERING: Final = at.IS_BUFFERING // REGISTER
_OTHER_CODE, _OTHER_CODE_BYTES = at.OTHER_CODE // REGISTER, at.OTHER_CODE_BYTES // REGISTER
_CODE_BYTES, _PARENT, _DEPTH, _PC, _HEIGHT = (
    each // REGISTER for each in (at.CODE_BYTES, at.PARENT, at.DEPTH, at.PC, at.HEIGHT)
)
_DATA, _DATA_BYTES, _CODE, _MARKS = (
    each // REGISTER for each in (at.DATA, at.DATA_BYTES, at.CODE, at.MARKS)
)
_MEMORY, _MEMORY_BYTES, _HAS_BALANCE = (
    each // REGISTER for each in (at.MEMORY, at.MEMORY_BYTES, at.HAS_BALANCE)
)

_RESULT: Final = slice(at.RESULT, at.RESULT + WORD)
_read_slot: Final = Struct(f"<{at.ACCOUNT + 12}x20s32x32s32s").unpack_from
_read_account: Final = Struct(f"<{at.ARGUMENTS + 12}x20s").unpack_from
_read_call: Final = Struct(f"<{at.CALLEE}x2q12x20s32x12x20s32s").unpack_from
_read_arguments: Final = [Struct(f"<{at.ARGUMENTS}x" + "32s" * n).unpack_from for n in range(8)]
_MESSAGE: Final = Struct("<5q20x20s12x20s32s")
"""The part of a frame from PARENT to VALUE."""
_TRANSACTION: Final = Struct("<12x20s32s")
_TARGET: Final = slice(at.TARGET + 12, at.TARGET + WORD)
_NO_HASHES: Final = bytes(BLOCK_HASH_WINDOW)
_CALLS: Final = frozenset((op.CALL, op.CALLCODE, op.DELEGATECALL, op.STATICCALL))
_OF_ACCOUNTS: Final[dict[int, Callable[[Frame, Recipient], int]]] = {
    op.BALANCE: calls.balance_of,
    op.EXTCODESIZE: code_size,
    op.EXTCODEHASH: code_hash,
}
_ACCESSES: Final = frozenset((*_CALLS, *_OF_ACCOUNTS, op.EXTCODECOPY, op.SLOAD, op.SSTORE))
_ACCESS_GAS_MIN: Final = min(calls.WARM_ACCESS_GAS, storage.WARM_SLOT_GAS)
_FAULTS: Final[dict[int, type[Exception]]] = {
    at.REVERTED: Revert,
    at.NO_ROOM: MemoryError,
    at.OUT_OF_GAS: OutOfGas,
    at.BAD_JUMP: InvalidJumpDestination,
    at.OUT_OF_BOUNDS: OutOfBoundsRead,
    at.WRITE_PROTECTION: WriteProtection,
}
_SLOAD, _SSTORE, _CALL = op.SLOAD, op.SSTORE, op.CALL
_STATICCALL, _BLOCKHASH = op.STATICCALL, op.BLOCKHASH
_number: Final = int.from_bytes


class MachineCode(NamedTuple):
    """The compiled functions."""

    step: Callable[[int], int]
    analyse: Callable[[int, int, int], object]
    engine: object
    """What holds the machine code in memory. The functions are valid as long as this lives."""


class NativeInterpreter:
    """Runs frames for any number of threads. Each running transaction has a host and an arena of its own."""

    def __init__(self, machine: MachineCode) -> None:
        """Make the first host. Raises OSError if there is no room for its arena."""
        self._machine: Final = machine
        self._idle: Final = [_Host(machine)]

    def run(self, frame: Frame) -> None:
        """Execute the frame's code until it halts. Raises VMError; and OSError, before anything has happened, if all
        arenas are in use and there is no room for another."""
        try:
            host = self._idle.pop()
        except IndexError:
            host = _Host(self._machine)
        world, gas = frame.state, frame.gas
        host.prepare(frame)
        world.run = host.run_on_top
        try:
            host.run(frame)
        finally:
            world.run = self.run
            host.release(gas - frame.gas)
            self._idle.append(host)


class _Host:
    """The Python side of one arena."""

    def __init__(self, machine: MachineCode) -> None:
        self._has_grown = False
        self._step: Final = machine.step
        self._arena: Final = Arena()
        self._memory: Final[Any] = self._arena.bytes
        self._registers: Final = self._arena.registers
        self._block: BlockContext | None = None
        """The block that the mailbox describes."""
        self._analyses: Final = Analyses(machine.analyse)
        self._cache: Final = StateCache(self._arena)
        self._other_code = b""
        """What the machine copies from. It must live until then."""

    def prepare(self, frame: Frame) -> None:
        """Tell the machine about a transaction and its block. `frame` is the first that it runs."""
        memory, world, block = self._memory, frame.state, frame.state.block
        self._cache.begin(world)
        memory[_TARGET] = frame.msg.storage_address
        _TRANSACTION.pack_into(memory, at.ORIGIN, world.origin, world.gas_price.to_bytes(WORD))
        memory[at.HAS_HASH : at.HASHES] = _NO_HASHES
        if block is not self._block:
            self._registers[_HAS_CLZ] = FEATURES[block.fork].has_clz
            words = {
                at.COINBASE: _number(block.coinbase),
                at.TIMESTAMP: block.timestamp,
                at.NUMBER: block.number,
                at.PREVRANDAO: _number(block.prevrandao),
                at.GAS_LIMIT: block.header_gas_limit,
                at.CHAIN_ID: block.chain_id,
                at.BASE_FEE: block.base_fee,
                at.BLOB_BASE_FEE: block.blob_base_fee,
            }
            self._block = None
            for place, word in words.items():
                memory[place : place + WORD] = word.to_bytes(WORD)
            self._block = block

    def release(self, gas_used: int) -> None:
        """Forget a transaction."""
        self._analyses.release()
        self._other_code = b""
        if self._has_grown or gas_used >= _LARGE_GAS:
            self._has_grown = False
            self._arena.shrink()

    # --- frames that Python has made

    def run_on_top(self, frame: Frame) -> None:
        """Execute a frame that an instruction of the plain interpreter or another machine has made."""
        self._cache.drop()
        self.run(frame)

    def run(self, frame: Frame) -> None:
        """Execute a frame on top of those that are running. Raises VMError."""
        registers, message, size = self._registers, frame.msg, len(frame.msg.data)
        below = registers[_FRAME]
        index = below // REGISTER
        start = (
            registers[index + _MEMORY] + registers[index + _MEMORY_BYTES] if below else at.FRAMES
        )
        base = start + -size % WORD + size
        if frame.gas > GAS_MAX or base > _BASE_MAX:
            interpreter.run(frame)
            self._cache.drop()
            return
        self._memory[start : start + size] = message.data[:]
        _MESSAGE.pack_into(
            self._memory,
            base + at.PARENT,
            0,
            start,
            size,
            message.depth,
            message.is_static,
            message.storage_address,
            message.sender,
            message.value.to_bytes(WORD),
        )
        analyses = self._analyses
        analysis = (analyses.fresh if frame.is_creation else analyses.of_contract)(frame.code)
        self._begin(base, analysis, frame.gas)
        try:
            self._finish(frame, base)
            if not below:
                self._cache.end(frame.state)
        except KeysNeeded:
            self._add_gas_of_callers(frame)
            raise
        finally:
            registers[_FRAME] = below

    def _begin(self, base: int, analysis: Analysis, gas: int) -> None:
        """Give a frame its code and its gas, and make it the running one."""
        if base > _KEPT_END:
            self._has_grown = True
        registers, index = self._registers, base // REGISTER
        registers[index + _CODE], registers[index + _MARKS], code, _ = analysis
        registers[index], registers[index + _CODE_BYTES] = gas, len(code)
        registers[_FRAME], registers[_RESUME] = base, at.BEGIN

    def _finish(self, frame: Frame, base: int) -> None:
        """Run the frame at `base` to its end. Meanwhile, `frame.gas` is the gas of whichever frame is running."""
        registers = self._registers
        while True:
            try:
                self._serve(frame)
            except Halt:
                registers[_RETURNED_BYTES] = 0
                if registers[_FRAME] != base:
                    self._return_to_caller(frame, frame.gas, has_failed=False)
                    continue
            except VMError as fault:
                if registers[_FRAME] == base:
                    frame.output = self._output() if isinstance(fault, Revert) else b""
                    raise
                registers[_RETURNED_BYTES] = 0
                self._return_to_caller(frame, 0, has_failed=True)
                continue
            frame.output = self._output()
            return

    def _output(self) -> bytes:
        return bytes(self._memory[at.RETURNED : at.RETURNED + self._registers[_RETURNED_BYTES]])

    def _set_return_data(self, output: bytes) -> None:
        size = self._registers[_RETURNED_BYTES] = len(output)
        if size > at.MEMORY_BYTES_MAX:
            raise MemoryError
        if size:
            self._memory[at.RETURNED : at.RETURNED + size] = output

    def _add_gas_of_callers(self, frame: Frame) -> None:
        """An abandoned run is charged what all its frames have used."""
        registers = self._registers
        base = registers[_FRAME]
        while base := registers[base // REGISTER + _PARENT]:
            frame.gas += registers[base // REGISTER]

    # --- what the machine asks for

    def _serve(self, frame: Frame) -> None:
        """Let the machine run until the frame that Python has made halts. Raises the fault of any frame."""
        step, address = self._step, self._arena.address
        memory, registers, cache, world = self._memory, self._registers, self._cache, frame.state
        call = self._call if world.rules.run_watched_call is None else self._call_watched
        while True:
            status = step(address)
            if registers[_IS_BUFFERING]:
                cache.flush(world)
            gas = registers[_FRAME] // REGISTER
            frame.gas = registers[gas]
            if frame.gas < _ACCESS_GAS_MIN and status in _ACCESSES and registers[gas + _PARENT]:
                self._starve(frame, status)
            elif status == _SLOAD:
                account, slot, _ = _read_slot(memory)
                memory[_RESULT] = word = storage.load(frame, account, slot).to_bytes(WORD)
                registers[_RESUME] = at.PUSH_RESULT
                cache.put_word(world.journal, account, slot, word)
            elif status == _SSTORE:
                account, slot, word = _read_slot(memory)
                storage.store(frame, account, slot, _number(word))
                cache.put_word(world.journal, account, slot, word)
            elif status in _CALLS:
                call(frame, status)
            elif status == at.HALTED:
                return
            elif status > at.HALTED:
                self._interrupt(frame, status, gas)
            elif status in _OF_ACCOUNTS:
                answer = _OF_ACCOUNTS[status](frame, _read_account(memory)[0])
                memory[_RESULT], registers[_RESUME] = answer.to_bytes(WORD), at.PUSH_RESULT
            else:
                self._serve_rarely(frame, status, gas)
            registers[gas] = frame.gas

    def _interrupt(self, frame: Frame, status: int, index: int) -> None:
        """The machine has paused, or the running frame has failed. Raises the fault."""
        if status == at.PAUSED:
            frame.state.check_time()
            return
        registers = self._registers
        if status != at.NO_ROOM and registers[index + _PARENT]:
            # Nobody sees a callee's fault, and an exception would take longer than the call.
            if status != at.REVERTED:
                frame.gas = registers[_RETURNED_BYTES] = 0
            self._return_to_caller(frame, frame.gas, has_failed=True)
            return
        if status in (at.BAD_STACK, at.UNDEFINED):
            (opcode,) = string_at(registers[index + _CODE] + registers[index + _PC] - 1, 1)
            execute, _, least, most = frame.state.rules.instructions[opcode]
            interpreter.check_stack(registers[index + _HEIGHT] // WORD, least, most)
            execute(frame)  # one of the two raises the plain interpreter's own fault
        raise _FAULTS[status]

    def _starve(self, frame: Frame, opcode: int) -> None:
        """Fail a callee that can't even pay for a warm access, without the time of an exception. As in the plain
        interpreter, the journal learns what it has tried to access."""
        memory, journal = self._memory, frame.state.journal
        if opcode == _SLOAD:
            account, slot, _ = _read_slot(memory)
            journal.note_access(account + slot)
        elif opcode != _SSTORE:
            journal.note_access(_read_account(memory)[0])
        self._registers[_RETURNED_BYTES] = 0
        self._return_to_caller(frame, 0, has_failed=True)

    def _serve_rarely(self, frame: Frame, opcode: int, index: int) -> None:
        """Do one of the instructions that ordinary contracts hardly use."""
        memory, registers, world = self._memory, self._registers, frame.state
        if opcode == op.TLOAD:
            account, slot, _ = _read_slot(memory)
            memory[_RESULT] = world.journal.transient_storage(account, slot).to_bytes(WORD)
            registers[_RESUME] = at.PUSH_RESULT
        elif opcode == op.TSTORE:
            account, slot, word = _read_slot(memory)
            world.journal.set_transient_storage(account, slot, _number(word))
        elif opcode == op.SELFBALANCE:
            start, balance = (
                index * REGISTER + at.BALANCE,
                world.get_balance(_read_slot(memory)[0]),
            )
            memory[_RESULT] = memory[start : start + WORD] = balance.to_bytes(WORD)
            registers[index + _HAS_BALANCE], registers[_RESUME] = 1, at.PUSH_RESULT
        elif opcode == op.EXTCODECOPY:
            code = self._other_code = code_of(frame, _read_account(memory)[0])
            registers[_OTHER_CODE], registers[_OTHER_CODE_BYTES] = address_of(code), len(code)
            registers[_RESUME] = at.COPY_CODE
        else:
            self._run_plainly(frame, opcode, index)

    def _run_plainly(self, frame: Frame, opcode: int, index: int) -> None:
        """Run an instruction of the plain interpreter. The machine has paid its constant price."""
        memory, registers = self._memory, self._registers
        hosted = _HostedFrame(frame.state, self._message(index * REGISTER), self._arena, index)
        execute, _, pops, _ = frame.state.rules.instructions[opcode]
        hosted.gas, hosted.stack = frame.gas, [*map(_number, _read_arguments[pops](memory)[::-1])]
        place = hosted.stack[0] % BLOCK_HASH_WINDOW if opcode == _BLOCKHASH else 0
        try:
            execute(hosted)
        finally:
            frame.gas = hosted.gas
            if opcode != _BLOCKHASH:
                self._cache.drop()
        if not hosted.stack:
            return
        memory[_RESULT] = result = hosted.stack[0].to_bytes(WORD)
        registers[_RESUME] = at.PUSH_RESULT
        if opcode == _BLOCKHASH:
            start = at.HASHES + WORD * place
            memory[start : start + WORD], memory[at.HAS_HASH + place] = result, 1
        else:  # a creation
            registers[index + _HAS_BALANCE] = 0
            self._set_return_data(hosted.return_data)

    def _message(self, base: int) -> Message:
        _, start, size, depth, is_static, own, sender, value = _MESSAGE.unpack_from(
            self._memory, base + at.PARENT
        )
        data = call_data(self._memory, start, size)
        return Message(sender, own, _number(value), data, depth, bool(is_static))

    # --- calls

    def _call(self, frame: Frame, opcode: int) -> None:
        """Begin the call whose message the machine has written, as `instructions.calls` does."""
        base, wanted, own, to, value_word = _read_call(self._memory)
        world, registers, value = frame.state, self._registers, _number(value_word)
        code, precompile = calls.load_own_code(frame, own, to)
        is_plain = not code or code[0] != RESERVED_BYTE
        if not is_plain:
            self._cache.drop()  # a delegate becomes warm
            code = calls.follow_delegation(frame, to, code)
        extra = calls.value_gas(frame, to, may_create=opcode == _CALL) if value else 0
        gas = calls.pay_for_call(frame, to, wanted, extra) + (
            calls.CALL_STIPEND_GAS if value else 0
        )
        depth, pays = registers[base // REGISTER + _DEPTH], opcode in (_CALL, _STATICCALL)
        if depth > CALL_DEPTH_MAX or (value and world.journal.entry(own).balance < value):
            self._end_call(frame, gas, b"", has_failed=True)
            return
        if world.out_of_time is not None:
            world.check_time()
        is_foreign = not is_plain and code and code[0] == RESERVED_BYTE
        if precompile is not None and not value and to in world.rules.precompiles:
            self._compute(frame, precompile, base // REGISTER, gas)
        elif is_foreign and gas < CALL_GAS_MIN:
            # finding that out would take longer than the call pays for
            self._end_call(frame, 0, b"", has_failed=True)
        elif is_foreign or precompile is not None or base > _BASE_MAX:
            callee = Frame(world, self._message(base), code, gas)
            fault = world.run_call(callee, precompile, pays=pays)
            self._cache.drop()
            self._end_call(frame, callee.gas, callee.output, has_failed=fault is not None)
        else:
            self._cache.checkpoints[depth] = world.checkpoint()
            if pays and (value or not code):
                frame.gas += gas  # in case that something is missing
                interpreter.pay(world, own, to, value)
                frame.gas -= gas
            if code:
                analysis = self._analyses.of_contract(code)
                if is_plain:
                    self._cache.put_code(world, to, analysis)
                self._begin(base, analysis, gas)
            else:
                self._end_call(frame, gas, b"", has_failed=False)

    def _call_watched(self, frame: Frame, opcode: int) -> None:
        """Make a call through Python, so that a watcher sees it. No code is cached, so the machine asks for each."""
        base, wanted, own, to, value_word = _read_call(self._memory)
        world, value = frame.state, _number(value_word)
        code, precompile = calls.load_code(frame, own, to)
        extra = calls.value_gas(frame, to, may_create=opcode == _CALL) if value else 0
        gas = calls.pay_for_call(frame, to, wanted, extra) + (
            calls.CALL_STIPEND_GAS if value else 0
        )
        callee, run = Frame(world, self._message(base), code, gas), world.rules.run_watched_call
        fault = run and run(opcode, own, to, callee, precompile)
        self._cache.drop()
        self._end_call(frame, callee.gas, callee.output, has_failed=fault is not None)

    def _compute(self, frame: Frame, precompile: Precompile, index: int, gas: int) -> None:
        """Call a precompiled contract without a value. That changes no state, so it needs no frame or checkpoint."""
        registers = self._registers
        data = call_data(self._memory, registers[index + _DATA], registers[index + _DATA_BYTES])
        gas -= precompile.gas(data)
        try:
            output = precompile.run(data) if gas >= 0 else None
        except InvalidInput:
            output = None
        if output is None:
            self._end_call(frame, 0, b"", has_failed=True)
        else:
            self._end_call(frame, gas, output, has_failed=False)

    def _end_call(self, frame: Frame, gas: int, output: bytes, *, has_failed: bool) -> None:
        """Tell the running frame the result of a call that the machine hasn't run."""
        frame.gas += gas
        self._set_return_data(output)
        self._registers[_RESUME] = at.CALL_FAILED if has_failed else at.CALL_SUCCEEDED

    def _return_to_caller(self, frame: Frame, gas: int, *, has_failed: bool) -> None:
        """End the running frame, which the machine has begun, and give its caller so much gas back."""
        registers = self._registers
        index = registers[_FRAME] // REGISTER
        if has_failed:
            undo = frame.state.journal.undo
            changes = len(undo)
            frame.state.rollback(self._cache.checkpoints[registers[index + _DEPTH]])
            if len(undo) != changes:
                self._cache.drop()
        caller = registers[_FRAME] = registers[index + _PARENT]
        registers[caller // REGISTER] += gas
        registers[_RESUME] = at.CALL_FAILED if has_failed else at.CALL_SUCCEEDED


class _HostedFrame(Frame):
    """A frame of the machine, as the plain interpreter's instructions see it."""

    __slots__ = ("_arena", "_index")

    def __init__(self, world: World, message: Message, arena: Arena, index: int) -> None:
        super().__init__(world, message, b"", 0)
        self._arena: Final = arena
        self._index: Final = index

    def extend_memory(self, start: int, size: int) -> None:
        """Every instruction calls this before it uses the memory."""
        registers, memory = self._arena.registers, self._arena.bytes
        first, had = registers[self._index + _MEMORY], registers[self._index + _MEMORY_BYTES]
        has = self.pay_for_memory(had, start, size)
        if has > min(at.MEMORY_BYTES_MAX, at.ARENA_BYTES - 2 * at.FRAME_BYTES - first):
            raise MemoryError
        if has > had:
            memory[first + had : first + has] = bytes(has - had)
            registers[self._index + _MEMORY_BYTES] = has
        self.memory = memory[first : first + has]  # type: ignore[assignment]
