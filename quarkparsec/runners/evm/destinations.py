"""Where the jumps of a code may lead, for the plain interpreter.

A jump must lead to a JUMPDEST that isn't the data of a PUSH. Only reading the code from its start tells them apart.
Init code can be different each time, with up to 48 KB for 36,000 gas, so it isn't analysed in advance. Instead, a
regular expression reads it up to the jump's destination, from the nearest instruction that is already known.
"""

import re
from typing import Final

from quarkparsec.runners.evm.instructions import opcodes as op

KNOWN_MAX: Final = 1_024
"""Destinations of one code that are remembered. The largest contracts use a few hundred."""

_PAGE_BITS: Final = 6
_INSTRUCTIONS: Final = re.compile(
    b"(?s)(?:[^\\x60-\\x7f]++|"
    + b"|".join(re.escape(bytes((0x5F + size,))) + b".{%d}" % size for size in range(1, 33))
    + b")*+"
)
"""Matches as many whole instructions as possible, each PUSH with its data."""


class Destinations:
    """The positions in one code to which a jump may lead."""

    __slots__ = ("_code", "_known", "_starts")

    def __init__(self, code: bytes) -> None:
        self._code: Final = code
        self._known: Final[set[int]] = set()
        self._starts: Final = [0]
        """For each page of 64 bytes, the position of the first instruction in it or after it."""

    def __contains__(self, position: int) -> bool:
        if position in self._known:
            return True
        code, starts = self._code, self._starts
        if position >= len(code) or code[position] != op.JUMPDEST:
            return False
        page = position >> _PAGE_BITS
        while len(starts) <= page:
            starts.append(self._instruction_from(starts[-1], len(starts) << _PAGE_BITS))
        if starts[page] > position or self._instruction_from(starts[page], position) != position:
            return False
        if len(self._known) < KNOWN_MAX:
            self._known.add(position)
        return True

    def _instruction_from(self, start: int, position: int) -> int:
        """Return the position of the first instruction that begins at `position` or later, by scanning the code from
        `start`, which must begin an instruction."""
        if start >= position:
            return start
        found = _INSTRUCTIONS.match(self._code, start, position)
        end = found.end() if found else start
        return end if end == position else end + self._code[end] - 0x5F + 1
