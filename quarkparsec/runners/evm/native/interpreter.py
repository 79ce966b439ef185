"""Runs the frames that Python has made in a host (`host`), and gives each running transaction a host of its own."""

import ctypes
import mmap
from collections.abc import Callable, Sequence
from ctypes import string_at
from functools import partial
from struct import Struct
from typing import Any, Final, NamedTuple, cast

from msgspec import msgpack

from quarkparsec.chain.fork import FEATURES, PRECOMPILES
from quarkparsec.kernels.running import new_instance
from quarkparsec.kernels.subset import address_of
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm import interpreter as plain
from quarkparsec.runners.evm.faults import (
    Halt,
    InvalidJumpDestination,
    OutOfBoundsRead,
    OutOfGas,
    Revert,
    VMError,
    WriteProtection,
)
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.analyses import Analyses
from quarkparsec.runners.evm.native.flushing import Flusher
from quarkparsec.runners.evm.native.host import CACHEABLE, END, PAY, READ_ACCOUNT, READ_WORD
from quarkparsec.runners.evm.native.layout import (
    BOX,
    FRAME,
    FRAMES,
    KEPT_BYTES,
    RETURNED,
    WORD,
    Mailbox,
    Registers,
)
from quarkparsec.runners.evm.native.requests import Requests
from quarkparsec.runners.evm.native.trial_host import TrialHost
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.outcome import BatchCall, BatchResult, ReadWord
from quarkparsec.state.missing import KeysNeeded

GAS_MAX: Final = 2**62
"""A frame with more gas than a register holds is left to the plain interpreter. Only test vectors have such."""

_LARGE_GAS: Final = at.KEPT_BYTES // 2
"""Below this much gas, a transaction can't touch much more of the arena than KEPT_BYTES, unless it nests calls
deeply."""

write_frame: Final = Struct("<q2Q7q12x20s12x20s32s").pack_into
"""Writes `Registers` from `gas` to `value`."""
write_transaction: Final = Struct("<12x20s32s12x20s").pack_into
"""Writes the mailbox from `origin` to `target`."""
_pack_call: Final = Struct("<q2Q2q12x20s12x20s32s").pack
"""Makes a `batches.Call`."""
read_slot: Final = Struct(f"<{BOX.key}x20s32s").unpack_from
_decode_results: Final = msgpack.Decoder(list[BatchResult]).decode
_RESULT: Final = slice(BOX.result, BOX.result + WORD)
_CODE_BYTES, _PC = FRAME.code_bytes // 8, FRAME.pc // 8
_read_gas: Final = Struct("<q").unpack_from
_FRAME, _RESUME, _RETURNED_BYTES, _ANSWER = (
    offset // 8 for offset in (BOX.frame, BOX.resume, BOX.returned_bytes, BOX.answer)
)
_FAULTS: Final[dict[int, type[Exception]]] = {
    at.REVERTED: Revert,
    at.NO_ROOM: MemoryError,
    at.OUT_OF_GAS: OutOfGas,
    at.BAD_JUMP: InvalidJumpDestination,
    at.OUT_OF_BOUNDS: OutOfBoundsRead,
    at.WRITE_PROTECTION: WriteProtection,
}

_NO_ACCESS: Final = 0
_libc: Final = ctypes.CDLL(None, use_errno=True)


class MachineCode(NamedTuple):
    """The compiled machine."""

    step_address: int
    analyse: Callable[[int, int, int], object]
    library: object
    """What holds the machine code in memory. The functions are valid as long as this lives."""


class NativeInterpreter:
    """Runs EVM frames in machine code. It is thread-safe, because each running transaction gets a host of its own
    from a pool."""

    def __init__(
        self, machine: MachineCode, secret: bytes, memory_bytes_max: int = at.MEMORY_BYTES_MAX
    ) -> None:
        """Make the first host. `secret` seeds the tables (`table`). A frame with more memory than `memory_bytes_max`
        raises MemoryError. Raises OSError if there is no room for a host."""
        self.machine: Final = machine
        self._new_runner: Final = partial(HostRunner, machine, secret, memory_bytes_max)
        self._idle: Final = [self._new_runner()]

    def run(self, frame: Frame) -> None:
        """Execute the frame's code until it halts. Raises VMError; and OSError, before anything has happened, if all
        hosts are in use and there is no room for another."""
        runner, world, gas = self._take(), frame.state, frame.gas
        world.run = runner.run_on_top
        try:
            runner.run_first(frame)
        finally:
            world.run = self.run
            runner.release(gas - frame.gas)
            self._idle.append(runner)

    def run_batch(
        self, world: World, calls: Sequence[BatchCall], read_word: ReadWord, reports_accesses: bool
    ) -> tuple[list[BatchResult], object]:
        """Run `calls` in order, and stop before the first call that the host aborts (`batches`). The journal doesn't
        change.

        Return the results, and the value for `journal.version` once the caller has written their changed words.
        """
        runner = self._take()
        try:
            return runner.run_batch(world, calls, read_word, reports_accesses)
        finally:
            runner.release(0)
            self._idle.append(runner)

    def _take(self) -> HostRunner:
        try:
            return self._idle.pop()
        except IndexError:
            return self._new_runner()


class HostRunner:
    """The Python side of one host."""

    def __init__(self, machine: MachineCode, secret: bytes, memory_bytes_max: int) -> None:
        self._host: Final = guarded_host()
        self._host.step.link(machine.step_address)
        self._host.seed(secret)
        self._arena: Final[Any] = self._host.arena
        self._box: Final = Mailbox(self._arena)
        self._box.memory_bytes_max = memory_bytes_max
        self._numbers: Final = self._arena.cast("q")
        self._analyses: Final = Analyses(machine.analyse)
        self._flusher: Final = Flusher(self._host)
        self._requests: Final = Requests(self._host, self._flusher, self._analyses)
        self._block: BlockContext | None = None
        """The block that the mailbox describes."""
        self._is_watched = False
        self._may_have_spread_words = False
        """Whether the table may have cached words of spread contracts. A batch must not use those, because its reads
        of them have to be recorded."""

    def run_first(self, frame: Frame) -> None:
        """Execute `frame`, the first one of its transaction to run in this host, after preparing the table and the
        mailbox. Raises VMError."""
        world, message = frame.state, frame.msg
        journal, is_watched = world.journal, world.rules.run_watched_call is not None
        # A key that an access list has warmed is never recorded as accessed. So the cache is emptied, and the journal
        # sees the key being read.
        is_outdated = bool(journal.originals) or world.has_access_list
        self._prepare(world, is_watched=is_watched, is_outdated=is_outdated)
        self._may_have_spread_words = not journal.notes_all_spread_slots
        price = world.gas_price.to_bytes(WORD)
        write_transaction(self._arena, BOX.origin, world.origin, price, message.storage_address)
        # With a watcher, the host has to ask Python about each key's warmth, so that the watcher sees each access.
        has_more = journal.accessed or journal.transient or world.has_access_list or message.depth
        self._numbers[_ANSWER] = not (has_more or is_watched)
        self._run(frame, at.FRAMES, self._host.begin)

    def run_batch(
        self, world: World, calls: Sequence[BatchCall], read_word: ReadWord, reports_accesses: bool
    ) -> tuple[list[BatchResult], object]:
        """See `NativeInterpreter.run_batch`."""
        host, arena, numbers, parts = self._host, self._arena, self._numbers, list[bytes]()
        self._prepare(world, is_watched=False, is_outdated=self._may_have_spread_words)
        self._may_have_spread_words, self._flusher.version = False, None
        for call, gas, price, code in calls:
            address, marks, _, _ = self._analyses.of_contract(code)
            sizes, data = (len(code), len(call.data)), call.data
            parts += (
                _pack_call(
                    gas, address, marks, *sizes, call.sender, call.to, price.to_bytes(WORD)
                ),
                data,
            )
        request, resume = host.begin_batch(b"".join(parts), reports_accesses), host.resume_batch
        try:
            while request != END:
                if request != READ_WORD:
                    if request == READ_ACCOUNT and not self._requests.may_read_in_batch(world):
                        break
                    self._requests.answers[request](world)
                elif (word := read_word(*read_slot(arena))) is not None:
                    arena[_RESULT], numbers[_ANSWER] = word.to_bytes(WORD), CACHEABLE
                else:
                    break
                request = resume()
        except KeysNeeded:
            pass
        if request != END:
            host.give_up()
        self._flusher.version = version = object()
        return _decode_results(host.results.packed_list()), version

    def run_on_top(self, frame: Frame) -> None:
        """Execute `frame`, a nested call or creation that Python has started while this host is running, above the
        current frames in the arena."""
        below = self._requests.running_frame()
        self._flusher.catch_up(frame.state)
        self._run(frame, below.memory_start + below.memory_bytes, self._host.resume)

    def release(self, gas_used: int) -> None:
        """Free memory after a transaction that has used `gas_used`: the pinned analyses if there are too many, and
        the arena's pages after much gas or deep calls."""
        host = self._host
        if self._analyses.are_too_many:
            self._flusher.version = None
            self._analyses.release()
        if gas_used >= _LARGE_GAS or host.has_grown:
            host.has_grown = False
            shrink(host)

    def _prepare(self, world: World, *, is_watched: bool, is_outdated: bool) -> None:
        """Write the block of `world` to the mailbox if it has changed. Empty the host's table of cached words and
        codes if it `is_outdated`, or the block or the journal has changed since it was filled."""
        world.journal.instruction = self._instruction
        if world.block is not self._block or is_watched or self._is_watched:
            self._describe(world.block, is_watched=is_watched)
        if is_outdated or world.journal.version is not self._flusher.version:
            self._host.forget(True)
            self._analyses.release()

    def _instruction(self) -> int:
        """Return a number for the running instruction, from its position and the size of its code."""
        frame = self._numbers[_FRAME] >> 3
        return self._numbers[frame + _CODE_BYTES] << 32 | self._numbers[frame + _PC]  # type: ignore[no-any-return]

    def _describe(self, block: BlockContext, *, is_watched: bool) -> None:
        """Write `block`'s fields to the mailbox, and mark the table as outdated."""
        box, self._block, self._flusher.version = self._box, None, None
        box.has_clz = FEATURES[block.fork].has_clz
        box.precompiles[:] = bytes(len(box.precompiles))
        for recipient in PRECOMPILES[block.fork]:
            box.precompiles[int.from_bytes(recipient)] = 1
        box.coinbase[at.PADDING :], box.prevrandao[:] = (
            block.coinbase,
            block.prevrandao.rjust(WORD, b"\0"),
        )
        box.timestamp[:], box.number[:] = (
            block.timestamp.to_bytes(WORD),
            block.number.to_bytes(WORD),
        )
        box.gas_limit[:] = block.header_gas_limit.to_bytes(WORD)
        box.chain_id[:], box.base_fee[:] = (
            block.chain_id.to_bytes(WORD),
            block.base_fee.to_bytes(WORD),
        )
        box.blob_base_fee[:] = block.blob_base_fee.to_bytes(WORD)
        self._host.delegates_calls = is_watched or block.precompiles is not None
        self._block, self._is_watched = block, is_watched

    def _run(self, frame: Frame, start: int, begin: Callable[[], int]) -> None:
        """Copy the input and registers of `frame` into the arena at the offset `start`, above the running frames, and
        execute it by calling `begin`. Raises VMError."""
        numbers, arena, message, size = self._numbers, self._arena, frame.msg, len(frame.msg.data)
        base = start + -size % WORD + size
        if frame.gas > GAS_MAX or base > at.BASE_MAX:
            self._run_plainly(frame, is_first=start == at.FRAMES)
            return
        if base > at.FRAMES + at.KEPT_BYTES:
            self._host.has_grown = True
        analyses = self._analyses
        analysis = (analyses.fresh if frame.is_creation else analyses.of_contract)(frame.code)
        arena[start : start + size] = message.data[:]
        write_frame(
            arena,
            base,
            *(frame.gas, analysis.code_address, analysis.marks_address, len(frame.code), False),
            *(0, start, size, message.depth, message.is_static),
            *(message.storage_address, message.sender, message.value.to_bytes(WORD)),
        )
        below, numbers[_FRAME], numbers[_RESUME] = numbers[_FRAME], base, at.BEGIN
        try:
            self._serve(frame, base, begin())
        except KeysNeeded:
            self._abandon(frame)
            raise
        finally:
            numbers[_FRAME] = below

    def _run_plainly(self, frame: Frame, *, is_first: bool) -> None:
        """Run `frame` in the plain interpreter, because it exceeds the machine's limits. If it `is_first`, its
        callees run there too, since the arena has no frame to stack them on.
        """
        if is_first:
            frame.state.run = plain.run
        plain.run(frame)

    def _serve(self, frame: Frame, base: int, request: int) -> None:
        """Answer the host's requests, starting with `request`, until the frame at the offset `base` has ended. Copy
        its gas and output to `frame`, and raise its fault if it has failed."""
        host, world = self._host, frame.state
        answers, resume, flusher = self._requests.answers, host.resume, self._flusher
        while request != END:
            flusher.version = None  # after an error, the table may be ahead of the journal
            if request < PAY:
                answers[request](world)
                request = resume()
                continue
            flusher.apply(world)
            try:
                answers[request](world)
            except (Halt, VMError) as ending:
                if self._numbers[_FRAME] == base:
                    (frame.gas,) = _read_gas(self._arena, base)
                    if isinstance(ending, Halt):
                        return
                    raise
                request = host.end_frame(at.HALTED if isinstance(ending, Halt) else at.UNDEFINED)
            else:
                request = resume()
        flusher.apply(world)
        (frame.gas,), status = _read_gas(self._arena, base), host.status
        if status <= at.REVERTED:
            frame.output = bytes(
                self._arena[at.RETURNED : at.RETURNED + self._numbers[_RETURNED_BYTES]]
            )
        if status != at.HALTED:
            self._raise_fault(frame, status)

    def _raise_fault(self, frame: Frame, status: int) -> None:
        """Raise what the plain interpreter would have, with the same message."""
        if status in (at.BAD_STACK, at.UNDEFINED):
            registers = self._requests.running_frame()
            (opcode,) = string_at(registers.code + registers.pc - 1, 1)
            execute, _, least, most = frame.state.rules.instructions[opcode]
            plain.check_stack(registers.height // WORD, least, most)
            execute(frame)
        raise _FAULTS[status]

    def _abandon(self, frame: Frame) -> None:
        """Wind up a run that has raised KeysNeeded: flush its accesses, which must be locked, and set `frame.gas`
        to the gas left in all its frames.
        """
        self._host.flush()
        self._flusher.apply(frame.state)
        registers = self._requests.running_frame()
        frame.gas = registers.gas
        while registers.parent:
            registers = Registers(self._arena[registers.parent :])
            frame.gas += registers.gas


def guarded_host() -> TrialHost:
    """Allocate a host. Raises OSError if the system refuses the memory.

    Its arena (`layout`) lies between inaccessible guard pages, so a bug in the machine ends the process instead of
    corrupting other memory.
    """
    host = new_instance(TrialHost)
    for guard in (host.guard_before, host.guard_behind):
        start, size = ctypes.c_void_p(address_of(guard)), ctypes.c_size_t(len(guard))
        if _libc.mprotect(start, size, _NO_ACCESS):
            raise OSError(ctypes.get_errno(), "can't protect the guard pages")
    return host


def shrink(host: TrialHost) -> None:
    """Return to the operating system the pages that deep calls, a large memory or large logs have touched in
    `host`.
    """
    mapped, events = cast("mmap.mmap", host.memory.obj), host.events
    buffers = events.logs, events.flushed, host.results
    parts = host.arena[RETURNED:FRAMES], host.arena[FRAMES:], *[buffer.data for buffer in buffers]
    for part in parts:
        start = address_of(part) - address_of(host.memory)
        first, last = (
            end - end % mmap.PAGESIZE for end in (start + KEPT_BYTES, start + len(part))
        )
        mapped.madvise(mmap.MADV_DONTNEED, first, last - first)
