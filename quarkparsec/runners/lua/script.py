"""A contract's source, translated once.

Creating a contract pays 200 gas for each byte, but later it is called in processes that don't know it. So every call
pays for the translation, whether or not it takes place: the price must not depend on what a process remembers.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.cache import Cache
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SCRIPTS_MAX
from quarkparsec.runners.host import Host
from quarkparsec.runners.lua.failures import ProgramReverted, error_data
from quarkparsec.runners.lua.interface import NAMELESS, Interface, interface_of
from quarkparsec.runners.lua.prices import TOKEN
from quarkparsec.runners.lua.translator import TRANSLATORS, Refusal, Translation
from quarkparsec.runners.py_evm import OutOfGas


class Script(NamedTuple):
    """A program and what it says about itself."""

    interface: Interface
    program: bytes
    """In the Lua that the runtimes run."""
    price: int
    """The gas for the translation."""


_SCRIPTS: Final[Cache[bytes, Script]] = Cache(SCRIPTS_MAX)


def script_of(source: bytes, host: Host) -> Script:
    """Translate a source, and pay for it. Raises ProgramReverted with the reason if it isn't a program."""
    script = _SCRIPTS.get(source)
    if script is None:
        script = _pay_and_translate(source, host)
        _SCRIPTS.put(source, script)
    else:
        host.consume_gas(script.price)
    return script


def _pay_and_translate(source: bytes, host: Host) -> Script:
    translation = translate(source, host.gas // TOKEN)
    if translation is None:
        raise OutOfGas
    host.consume_gas(translation.tokens * TOKEN)
    try:
        return script_from(translation)
    except InvalidInput as error:
        raise ProgramReverted(error_data(str(error).encode())) from None


def translate(source: bytes, tokens_max: int) -> Translation | Refusal | None:
    """Translate a source. None if it has too many tokens."""
    translator = TRANSLATORS.take()
    try:
        return translator.translate(source, tokens_max)
    finally:
        TRANSLATORS.give_back(translator)


def script_from(translation: Translation | Refusal) -> Script:
    """The script of a translated source. Raises InvalidInput if it isn't a program."""
    if isinstance(translation, Refusal):
        raise InvalidInput(translation.reason)
    interface = interface_of(translation.lines)
    _check_names(interface, translation)
    return Script(interface, translation.program, translation.tokens * TOKEN)


def _check_names(interface: Interface, translation: Translation) -> None:
    """Whether there is a function for each line of the interface, and every function can be called."""
    announced = {
        each.name for each in (*interface.functions.values(), *interface.special.values())
    }
    for name in sorted(announced - translation.functions):
        raise InvalidInput(f"function {name} is missing")
    for name in sorted(translation.functions & NAMELESS - announced):
        raise InvalidInput(f"the interface has no line for the {name}")
    for name in sorted(translation.hidden - announced):
        raise InvalidInput(f"the library has a function {name}, too; choose another name")
