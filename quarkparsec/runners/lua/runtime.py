"""A Lua runtime, in which one program runs at a time.

A program that calls another contract waits in its runtime, and the called one gets a runtime of its own. Nothing of a
program remains when it ends, except garbage.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from quarkparsec.limits import PROGRAMS_LOADED_MAX
from quarkparsec.runners.lua.bridge import Bridge
from quarkparsec.runners.lua.failures import Mistake, ProgramReverted, error_data
from quarkparsec.runners.lua.parts import EXECUTION, Lua
from quarkparsec.runners.lua.prices import FIRST_PRICES, PRICES, Prices
from quarkparsec.runners.lua.running import Running
from quarkparsec.runners.lua.spares import Spares
from quarkparsec.runners.lua.values import LuaValue
from quarkparsec.structures.cache import Cache


class Runtime:
    """One Lua runtime, for programs with certain prices."""

    def __init__(self, prices: Prices = PRICES) -> None:
        self._bridge: Final = Bridge()
        self._lua: Final = Lua(self._bridge.host(prices), EXECUTION)
        self._runner: Final = self._lua.parts[b"program"][b"runner"]
        self._compile: Final = self._lua.parts[b"program"][b"compile"]
        self._functions: Final[Cache[bytes, LuaValue]] = Cache(PROGRAMS_LOADED_MAX)
        """Programs that Lua has loaded."""

    @property
    def bytes_used(self) -> int:
        """What Lua has allocated."""
        return self._lua.bytes_used

    def make_table(self, items: list[Any]) -> LuaValue:
        """A list for this runtime."""
        return self._lua.table(items)

    def run(
        self, running: Running, program: bytes, name: str, words: int, arguments: list[LuaValue]
    ) -> list[LuaValue]:
        """Run a function of a program, whose arguments take `words` of memory. Raises what ends it.

        `str` is lupa's only way into Lua that keeps Python's global lock. With the others, each visit to the host
        would wait for the lock. While three other shards compute, that makes a payment take three times as long.
        """
        bridge = self._bridge
        bridge.running = running
        bridge.arguments = (
            running.allow(),
            self._function(program),
            name.encode(),
            words,
            *arguments,
        )
        try:
            str(self._runner)
            left, has_returned, *results = bridge.results
            if not has_returned:
                raise self._failure(running, left, results[0])
            if bridge.error is not None:  # the program has gone on with a wrong value
                raise bridge.error
            running.settle(left)
            return results
        finally:
            bridge.clear()

    def _function(self, program: bytes) -> LuaValue:
        function = self._functions.get(program)
        if function is None:
            function = self._compile(program)
            self._functions.put(program, function)
        return function

    def _failure(self, running: Running, left: int, line: LuaValue) -> BaseException:
        """What has ended the program at `line`, or after it. The program pays for what it has used."""
        if isinstance(line, BaseException):
            return line
        if type(line) is not int:
            return MemoryError(f"Lua: {line}")
        error = self._bridge.error or Mistake("only functions can be called")
        if isinstance(error, Mistake) and line:
            error = ProgramReverted(error_data(f"line {line}: {error}".encode()))
        if isinstance(error, Mistake | ProgramReverted):
            running.settle(left)
        return error


RUNTIMES: Final = {prices: Spares(partial(Runtime, prices)) for prices in (FIRST_PRICES, PRICES)}
