"""Translates the sources of contracts. The parts in translation/ do the work.

A translator has a Lua runtime of its own, in which no program ever runs.
"""

from __future__ import annotations

from functools import partial
from typing import Final, NamedTuple

from quarkparsec.runners.lua.bridge import Bridge
from quarkparsec.runners.lua.parts import EXECUTION, TRANSLATION, Lua
from quarkparsec.runners.lua.prices import FIRST_PRICES, PRICES, Prices
from quarkparsec.runners.lua.spares import Spares


class Translation(NamedTuple):
    """A source that has become a program."""

    tokens: int
    """How many the source has: the measure of its translation."""
    program: bytes
    """In the Lua that the runtimes run."""
    lines: tuple[str, ...]
    """What the contract says about itself."""
    functions: frozenset[str]
    """The names of the contract's functions."""
    hidden: frozenset[str]
    """Those of them that the contract can't call itself, because the library has the same names."""


class Refusal(NamedTuple):
    """A source that isn't a program."""

    tokens: int
    """How many were read."""
    reason: str


class Translator:
    """One Lua runtime that translates. It writes its prices into the programs."""

    def __init__(self, prices: Prices = PRICES) -> None:
        self._lua: Final = Lua(Bridge().host(prices), EXECUTION + TRANSLATION)
        self._translate: Final = self._lua.parts[b"statements"]
        self._compile: Final = self._lua.parts[b"program"][b"compile"]

    @property
    def bytes_used(self) -> int:
        """What Lua has allocated."""
        return self._lua.bytes_used

    def translate(self, source: bytes, tokens_max: int) -> Translation | Refusal | None:
        """Translate a source. None if it has too many tokens."""
        tokens, program, lines, functions, hidden = self._translate(source, tokens_max)
        if program is None:
            return None
        if program is False:
            reason, line = lines, functions
            return Refusal(tokens, f"line {line}: {reason.decode('latin-1')}")
        if self._compile(program) is None:
            return Refusal(tokens, "a function has too many values at once")
        return Translation(
            tokens,
            program,
            tuple(lines.decode("latin-1").split("\n")) if lines else (),
            frozenset(functions.decode().split()),
            frozenset(hidden.decode().split()),
        )


TRANSLATORS: Final = {
    prices: Spares(partial(Translator, prices)) for prices in (FIRST_PRICES, PRICES)
}
