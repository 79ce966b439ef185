"""Runs a call or a creation whose code is Lua.

A contract's code is `PREFIX` and its source. Init code has a zero byte and the length of the source between them,
because tools append the constructor's arguments to it; no source begins with a zero byte. The deployed code is made
of the same source.
"""

from functools import partial
from typing import Any, Final

from quarkparsec.errors import InvalidInput
from quarkparsec.limits import CODE_BYTES_MAX, PROGRAMS_LOADED_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.evm.faults import OutOfGas, Revert
from quarkparsec.runners.host import Host
from quarkparsec.runners.lua import abi
from quarkparsec.runners.lua.bridge import Bridge
from quarkparsec.runners.lua.conversion import encode, to_program
from quarkparsec.runners.lua.failures import ProgramError, ProgramReverted, error_data
from quarkparsec.runners.lua.interface import Interface, Signature
from quarkparsec.runners.lua.parts import EXECUTION, Lua
from quarkparsec.runners.lua.prices import FIRST_PRICES, PRICES, Prices
from quarkparsec.runners.lua.running import Running
from quarkparsec.runners.lua.script import Script, script_from, script_of, translate
from quarkparsec.runners.lua.spares import RuntimePool
from quarkparsec.runners.lua.values import LuaValue

PREFIX: Final = b"\xefLua"
"""No EVM bytecode begins with 0xEF (EIP-3541)."""

_SIZE_BYTES: Final = 3
_TOKENS_MAX: Final = 8 * CODE_BYTES_MAX
"""More than there are in any program."""
_SOURCE_BYTES_PER_GAS: Final = 4
"""Every source costs more than one gas for so many bytes, because 32 bytes count as a token. So a call with less gas
can fail before it copies and hashes the source, which would take longer than its gas pays for."""


def deployable(source: bytes) -> bytes:
    """Return the init code for `source`. A creation transaction sends it, followed by the constructor's arguments."""
    return PREFIX + b"\x00" + len(source).to_bytes(_SIZE_BYTES, "big") + source


def check(source: bytes) -> Interface:
    """Return the interface that `source` declares. Raises InvalidInput if no contract can be created from it."""
    translation = translate(source, _TOKENS_MAX)
    if translation is None or len(PREFIX) + len(source) > CODE_BYTES_MAX:
        raise InvalidInput("the program is too long")
    return script_from(translation).interface


def run(host: Host) -> None:
    """Run the call. Raises VMError as the EVM does; Revert if the program has failed, with its reason as output."""
    revert_data = _attempt(host)
    if revert_data is not None:
        host.output = revert_data
        # Raised outside the handler, so that no other exception keeps the program's frames alive.
        raise Revert(revert_data)


def _attempt(host: Host) -> bytes | None:
    """Run the call. Returns the revert data, or None if it succeeds."""
    code, start = host.code, len(PREFIX)
    try:
        if code.startswith(b"\x00", start):
            _create(host, code[start + 1 :])
        elif host.gas < len(code) // _SOURCE_BYTES_PER_GAS:
            raise OutOfGas
        else:
            _call(host, script_of(code[start:], host))
    except ProgramReverted as failure:
        return failure.output
    return None


def _create(host: Host, code: bytes) -> None:
    end = _SIZE_BYTES + int.from_bytes(code[:_SIZE_BYTES], "big")
    source = code[_SIZE_BYTES:end]
    if len(code) < end or len(PREFIX) + len(source) > CODE_BYTES_MAX:
        raise ProgramReverted(error_data(b"the program is too long, or its length is wrong"))
    script = script_of(source, host)
    constructor = script.interface.special.get("constructor")
    if constructor is not None:
        _run(host, script, constructor, code[end:])
    elif host.value:
        raise ProgramReverted
    host.output = PREFIX + source


def _call(host: Host, script: Script) -> None:
    data = host.data
    functions, special = script.interface.functions, script.interface.special
    function = functions.get(data[:4]) if len(data) >= 4 else None
    if function is not None:
        host.output = _run(host, script, function, data[4:])
        return
    other = special.get("fallback") if data else special.get("receive", special.get("fallback"))
    if other is None:
        raise ProgramReverted
    _run(host, script, other, b"")


def _run(host: Host, script: Script, function: Signature, data: bytes) -> bytes:
    """Run one function with encoded arguments. Returns its encoded results."""
    if host.value and not function.is_payable:
        raise ProgramReverted
    words = len(data) // abi.WORD_BYTES
    host.consume_gas(script.prices.frame + words * script.prices.data_word)
    try:
        values = abi.decode(function.inputs, data)
    except InvalidInput:
        raise ProgramReverted from None
    spares = RUNTIMES[script.prices]
    runtime = spares.take()
    try:
        running = Running(
            host, script.interface, script.prices, runtime.make_table, is_view=function.is_view
        )
        arguments = [to_program(running, value) for value in values]
        results = runtime.run(running, script.program, function.name, 4 * words, arguments)
        expected = len(function.outputs)
        return encode(running, function.outputs, tuple(results[:expected]))
    except ProgramError as mistake:
        raise ProgramReverted(error_data(f"{function.name}: {mistake}".encode())) from None
    finally:
        spares.give_back(runtime)


class Runtime:
    """A Lua runtime for programs with one price table, in which one program runs at a time.

    A program that calls another contract waits in its runtime, and the callee gets a runtime of its own. Nothing
    of a program remains when it ends, except garbage.
    """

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
        """Return a list for this runtime."""
        return self._lua.table(items)

    def run(
        self, running: Running, program: bytes, name: str, words: int, arguments: list[LuaValue]
    ) -> list[LuaValue]:
        """Run the function `name` of `program` with `arguments`, which take `words` of memory, and return its
        results. Raises the error that ends it.

        Lua is entered through `str`, because that is lupa's only way in that keeps the GIL. With the others, each
        call of the host would wait for the GIL. While three other shards compute, that makes a payment take three
        times as long.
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
            # the program has continued with a wrong value after an error
            if bridge.error is not None:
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
        """Return the exception for a program that has failed at `line` or after it, and charge its gas, of which
        `left` remains. If Lua itself has failed, `line` is instead an exception or a message."""
        if isinstance(line, BaseException):
            return line
        if type(line) is not int:
            return MemoryError(f"Lua: {line}")
        error = self._bridge.error or ProgramError("only functions can be called")
        if isinstance(error, ProgramError) and line:
            error = ProgramReverted(error_data(f"line {line}: {error}".encode()))
        if isinstance(error, ProgramError | ProgramReverted):
            running.settle(left)
        return error


RUNTIMES: Final = {
    prices: RuntimePool(partial(Runtime, prices)) for prices in (FIRST_PRICES, PRICES)
}
