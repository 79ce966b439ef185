"""The functions through which Lua calls Python.

They are made once for each runtime, and serve whichever program runs there. No exception passes through Lua, which
would keep it, and all that it refers to. It is noted here instead: Lua gets None and ends the program, and the
runtime raises the exception again.
"""

from collections.abc import Callable
from functools import cache
from inspect import Parameter, signature
from typing import Any

from quarkparsec.limits import PROGRAM_DEPTH_MAX, SENT_BYTES_MAX
from quarkparsec.runners.lua.arithmetic import ARITHMETIC
from quarkparsec.runners.lua.failures import ProgramError
from quarkparsec.runners.lua.library import FACTS, SERVICES
from quarkparsec.runners.lua.prices import Prices
from quarkparsec.runners.lua.running import Running
from quarkparsec.runners.lua.values import MARK, LuaValue, is_big

LuaCallable = Callable[..., Any]


class Bridge:
    """The connection between one Lua runtime and the program that runs in it."""

    running: Running | None
    arguments: tuple[LuaValue, ...]
    """The arguments for the Lua code that starts a program."""
    results: tuple[LuaValue, ...]
    """The values that the program has returned."""
    error: BaseException | None
    """Why the program has to end. The first reason counts, because later ones may follow from it."""

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        """Forget the program."""
        self.running = self.error = None
        self.arguments = self.results = ()

    def begun(self) -> tuple[LuaValue, ...]:
        """Return the program's arguments. Lua calls this when the program starts."""
        return self.arguments

    def ended(self, *results: LuaValue) -> None:
        """Store the program's `results`. Lua calls this when the program ends."""
        self.results = results

    def plain(self, function: LuaCallable) -> LuaCallable:
        """Wrap `function`, which needs only its arguments, so that no exception passes through Lua."""

        def call(*arguments: LuaValue) -> LuaValue:
            try:
                return function(*arguments)
            except BaseException as error:  # noqa: BLE001 - raised again outside of Lua
                self.error = self.error or error
                return None

        return call

    def service(self, function: LuaCallable) -> LuaCallable:
        """Wrap `function`, which uses the host, for calls from Lua. The wrapper first charges the gas that the
        program has used, given what is `left` of its allowance. It returns a new allowance, followed by the results.

        Surplus arguments are dropped, as in Lua. An exception is stored in `error`, and Lua gets None.
        """
        count = _parameters_of(function)

        def call(left: int, *arguments: LuaValue) -> LuaValue:
            running: Any = self.running
            try:
                running.settle(left)
                result = function(running, *arguments[:count])
                if type(result) is tuple:
                    return running.allow(), *result
                return running.allow(), result
            except BaseException as error:  # noqa: BLE001 - raised again outside of Lua
                self.error = self.error or error
                return None

        return call

    def host(self, prices: Prices) -> dict[str, Any]:
        """Return the functions and constants that Python exposes to Lua."""
        services: dict[str, LuaCallable] = {
            "refill": _refill,
            "fail": _fail,
            "fact": _fact,
            "sort": _sort,
        }
        return {
            **{name: self.plain(function) for name, function in ARITHMETIC.items()},
            **{name: self.service(function) for name, function in services.items()},
            "begun": self.begun,
            "ended": self.ended,
            "services": {name: self.service(function) for name, function in SERVICES.items()},
            "facts": dict.fromkeys(FACTS, True),
            "prices": prices.language,
            "library_prices": prices.library,
            "call_depth_max": PROGRAM_DEPTH_MAX,
            "sent_bytes_max": SENT_BYTES_MAX,
            "mark": MARK,
        }


@cache  # there are few functions, and many runtimes
def _parameters_of(function: LuaCallable) -> int | None:
    """Return how many values a function takes from Lua, besides the running program. None if it takes any number."""
    parameters = signature(function).parameters.values()
    if any(parameter.kind is Parameter.VAR_POSITIONAL for parameter in parameters):
        return None
    return len(parameters) - 1


def _refill(_: Running) -> tuple[()]:
    """Do nothing: calling any service renews the gas allowance."""
    return ()


def _fail(_: Running, reason: bytes) -> None:
    """End the program with a runtime error."""
    raise ProgramError(reason.decode())


def _fact(running: Running, name: bytes) -> LuaValue:
    """Return the value of the context variable `name`, such as `msg.sender`."""
    return FACTS[name.decode()](running)


def _sort(running: Running, keys: LuaValue) -> LuaValue:
    """Sort the Lua list `keys` of a table's keys, which are all Lua strings: big numbers first, then real strings.
    Return their 1-based indexes in that order.

    Returning the keys themselves would allocate new strings in Lua, which nobody has paid for.
    """
    found = [(not is_big(key), key) for key in keys.values()]
    return running.make_table(sorted(range(1, len(found) + 1), key=lambda place: found[place - 1]))
