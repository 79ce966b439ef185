"""The code of a contract and what is known about it: jump destinations, frequent entries, and compiled blocks.

*Destinations.* A jump must lead to a JUMPDEST that isn't the data of a PUSH. Only reading the code from its start
tells them apart. Init code can be different each time, with up to 48 KB for 36,000 gas, so it isn't analysed in
advance. Instead, a regular expression reads it up to the jump's destination, from the nearest instruction that is
already known.

*Heat.* An entry is a position where a block can begin: 0, or the destination of a jump. Compiling an instruction
takes as long as interpreting it about 60 times. A block has up to 128 instructions, but a jump may lead out of it
early. So an entry must have been used 64 times, and more often the fewer instructions have run each time.

*Habits.* Most conditional jumps are checks that always end the same way. A block follows such a jump where it has
always led, so that the code for errors is never compiled. If it leads elsewhere after all, the block ends there.

*Credit.* Heat only predicts what is worth compiling, and a contract can fake it: with calls that fail at once, or
with instructions whose source is very long. So compiling is paid for with instructions that were really interpreted,
in any code, and so is looking ahead from an entry. While that account is overdrawn, hot entries wait.

Several threads may use a program at once. If they overwrite each other's findings, these are found again.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, Final

from quarkparsec.cache import Cache
from quarkparsec.limits import BLOCK_INSTRUCTIONS_MAX
from quarkparsec.runners.evm.jit.operations import SCOPE, Instruction
from quarkparsec.runners.evm.jit.source import JUMPDEST, BlockWriter, usual_run
from quarkparsec.runners.py_evm import InvalidJumpDestination

PROGRAMS_MAX: Final = 512
"""Contract codes whose analysis is cached. One takes at most 48 KiB and 160 KB more, so all take 110 MB."""

ENTRIES_MAX: Final = 1_024
"""Places in one code where frames start or jumps lead. The largest contracts use a few hundred."""

CACHED_SOURCE_MAX: Final = 20_000_000
"""Characters in the sources of all cached blocks. One takes up to 3 bytes when compiled, so 60 MB; a hundred busy
contracts use less."""

COMPILING_CREDIT_MAX: Final = 1_000_000
"""Interpreted instructions that can be saved up for compiling. They pay for about 40 ms of it, so no transaction is
held up for long by what earlier ones have saved."""

HOT_TURNS: Final = 64
"""An entry is used at least this often before its block is compiled."""

THRIFT: Final = 4
"""The interpreter must run about this many times as long as the compiler."""

_CHARACTER_COST: Final = 4
_INSTRUCTION_COST: Final = 12
"""How many cheap instructions could be interpreted in the time that a block takes to compile: for each character of
its source, and for each of its instructions."""

Block = Callable[[Any, list[int], bytearray, int], int]
"""Runs a frame from the beginning of the block: (frame, stack, memory, floor). Returns the position of the next
entry, or ~position if the interpreter has to continue there. `floor` is how much gas must be left."""

_BLOCK_OVERHEAD: Final = 300
"""Even the shortest block takes as much memory as this many characters."""

_MARK_BITS: Final = 2
"""Four bytes of code share a mark: a JUMPI and the PUSH of its destination are that long."""

_PAGE_BITS: Final = 6
_INSTRUCTIONS: Final = re.compile(
    b"(?s)(?:[^\\x60-\\x7f]++|"
    + b"|".join(re.escape(bytes((0x5F + size,))) + b".{%d}" % size for size in range(1, 33))
    + b")*+"
)
"""As many whole instructions as possible."""


class Program:
    """One code under one table of instructions."""

    __slots__ = (
        "_destinations",
        "_passed",
        "_programs",
        "_starts",
        "_turns_left",
        "_weighed",
        "blocks",
        "code",
    )

    def __init__(self, code: bytes, programs: Programs) -> None:
        self.code: Final = code
        self.blocks: Final[dict[int, Block]] = {}
        """Compiled blocks, by entry."""
        self._programs: Final = programs
        self._destinations: Final[set[int]] = set()
        self._starts: Final = [0]
        """For each page of 64 bytes, the position of the first instruction in it or after it."""
        self._turns_left: Final[dict[int, int]] = {}
        self._weighed: Final[set[int]] = set()
        self._passed: Final = bytearray((len(code) >> _MARK_BITS) + 1)
        """Marks the places where the interpreter went on after a JUMPI."""

    def land(self, position: int) -> int:
        """Check the destination of a jump, and return it. Raises InvalidJumpDestination."""
        if position not in self._destinations:
            if not self.is_destination(position):
                raise InvalidJumpDestination
            if len(self._destinations) >= ENTRIES_MAX:
                self._destinations.clear()
            self._destinations.add(position)
        return position

    def is_destination(self, position: int) -> bool:
        """Whether there is a JUMPDEST that isn't the data of a PUSH."""
        code, starts = self.code, self._starts
        if position >= len(code) or code[position] != JUMPDEST:
            return False
        page = position >> _PAGE_BITS
        while len(starts) <= page:
            starts.append(self._instruction_from(starts[-1], len(starts) << _PAGE_BITS))
        start = starts[page]
        return start <= position and self._instruction_from(start, position) == position

    def _instruction_from(self, start: int, position: int) -> int:
        """The first instruction at `position` or later. `start` must be the position of an instruction."""
        if start >= position:
            return start
        found = _INSTRUCTIONS.match(self.code, start, position)
        end = found.end() if found else start
        return end if end == position else end + self.code[end] - 0x5F + 1

    def note_passed(self, position: int) -> None:
        """Remember that the JUMPI before this position didn't jump."""
        self._passed[position >> _MARK_BITS] = 1

    def was_passed(self, position: int) -> bool:
        """Whether the JUMPI before this position is known not to jump at times."""
        return bool(self._passed[position >> _MARK_BITS])

    def was_entered(self, position: int) -> bool:
        """Whether a position is known to be used as an entry."""
        return position in self._turns_left

    def heat(self, entry: int) -> Block | None:
        """Count the use of an entry without a block. Returns its block if it is compiled now."""
        turns_left = self._turns_left
        left = turns_left.get(entry)
        if left:
            turns_left[entry] = left - 1
            return None
        if left is None and HOT_TURNS:
            if len(turns_left) >= ENTRIES_MAX:
                turns_left.clear()
                self._weighed.clear()
            turns_left[entry] = HOT_TURNS - 1
            return None
        if self._programs.credit < 0:
            return None
        if entry not in self._weighed:
            self._weigh(entry)
            if turns_left.get(entry):
                return None
        return self._compile(entry)

    def _weigh(self, entry: int) -> None:
        """Decide how many more turns an entry needs."""
        self._weighed.add(entry)
        run = usual_run(self, self._programs.instructions, entry)
        self._turns_left[entry] = HOT_TURNS * (BLOCK_INSTRUCTIONS_MAX // run.length - 1)
        self._programs.pay(_INSTRUCTION_COST * run.behind_jumps)

    def _compile(self, entry: int) -> Block:
        programs = self._programs
        writer = BlockWriter(self, programs.instructions, entry)
        source = writer.write()
        if writer.straight_on is not None:  # as hot as this one
            self._turns_left[writer.straight_on] = 0
            self._weighed.add(writer.straight_on)
        defined: dict[str, Block] = {}
        exec(compile(source, f"<block at {entry}>", "exec"), programs.scope, defined)  # noqa: S102
        block = self.blocks[entry] = defined["block"]
        programs.pay(_CHARACTER_COST * len(source) + _INSTRUCTION_COST * writer.written)
        programs.count_block(len(source))
        return block


class Programs:
    """The programs of recently used code, for one instruction table."""

    def __init__(self, instructions: tuple[Instruction, ...]) -> None:
        self.instructions: Final = instructions
        self.scope: Final = SCOPE | {
            f"I{number}": each[0] for number, each in enumerate(instructions)
        }
        """The names that a block's source uses."""
        self.credit = 0
        """Interpreted instructions that haven't paid for a block yet. The last block may have overdrawn it."""
        self._programs: Cache[bytes, Program] = Cache(PROGRAMS_MAX)
        self._characters = 0

    def of(self, code: bytes) -> Program:
        program = self._programs.get(code)
        if program is None:
            program = Program(code, self)
            self._programs.put(code, program)
        return program

    def pay(self, cost: int) -> None:
        """Pay for compiling that took as long as interpreting `cost` instructions."""
        self.credit = min(self.credit, COMPILING_CREDIT_MAX) - THRIFT * cost

    def count_block(self, characters: int) -> None:
        """Count a block by its source. If there is too much, drop all: frequent ones are soon compiled again."""
        self._characters += characters + _BLOCK_OVERHEAD
        if self._characters >= CACHED_SOURCE_MAX:
            self._characters = 0
            self._programs = Cache(PROGRAMS_MAX)
