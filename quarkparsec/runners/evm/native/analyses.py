"""Codes as the machine needs them: where each is, and where its jumps may lead.

The machine reads a code in Python's own `bytes`, which never move and always have a zero behind them: a STOP.
"""

import ctypes
from collections.abc import Callable
from typing import Final, NamedTuple

from quarkparsec.chain.rules import CODE_SIZE_LIMIT_MAX
from quarkparsec.primitives.cache import Cache

ANALYSES_MAX: Final = 512
"""Contracts whose analyses are cached. With their codes, they take 14 MB if all have Ethereum's largest size, and
71 MB with the largest that any rules allow. Longer codes, from a genesis file or an override, aren't kept."""


def address_of(code: bytes) -> int:
    """Return the memory address of the contents of `code`. It is valid for as long as that object lives."""
    return ctypes.c_void_p.from_buffer(ctypes.c_char_p(code)).value or 0


class Analysis(NamedTuple):
    """A code and its bitmap of PUSH data (`marks`), with their memory addresses for a frame's registers. The
    addresses are valid for as long as this tuple lives."""

    code_address: int
    marks_address: int
    code: bytes
    marks: bytearray


class Analyses:
    """A cache of the JUMPDEST analyses of one host's codes."""

    def __init__(self, analyse: Callable[[int, int, int], object]) -> None:
        self._analyse: Final = analyse
        self._cached: Final[Cache[bytes, Analysis]] = Cache(ANALYSES_MAX)
        self._has_long_code = False
        self._in_use: Final[dict[bytes, Analysis]] = {}
        """The analyses that are pinned, because the host may hold their addresses. A transaction can call more
        contracts than the cache holds, each again for 100 gas."""

    @property
    def are_too_many(self) -> bool:
        """Whether the pinned analyses take so much memory that they should be released after the transaction."""
        return len(self._in_use) > ANALYSES_MAX or self._has_long_code

    def of_contract(self, code: bytes) -> Analysis:
        """Return the cached analysis of a deployed `code`, or make one. It is pinned in memory until `release`."""
        analysis = self._in_use.get(code)
        if analysis is None:
            analysis = self._cached.get(code)
            if analysis is None:
                analysis = self.fresh(code)
                if len(code) <= CODE_SIZE_LIMIT_MAX:
                    self._cached.put(code, analysis)
                else:
                    self._has_long_code = True
            self._in_use[code] = analysis
        return analysis

    def fresh(self, code: bytes) -> Analysis:
        """Analyse `code` without caching the result. That suits init code, which can differ for each creation."""
        marks = bytearray(len(code) // 8 + 1)
        code_address = address_of(code)
        marks_address = ctypes.addressof(ctypes.c_char.from_buffer(marks))
        self._analyse(code_address, len(code), marks_address)
        return Analysis(code_address, marks_address, code, marks)

    def release(self) -> None:
        """Unpin all analyses. The host must have dropped all codes, and no frame may be running."""
        self._in_use.clear()
        self._has_long_code = False
