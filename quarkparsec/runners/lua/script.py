"""A contract's source, translated once.

Creating a contract pays 200 gas for each byte, but later it is called in processes that don't know it. So every
transaction pays for the translation, whether or not it takes place: the price must not depend on what a process
remembers. The transaction then keeps the script, so its further calls cost less.

The parts in translation/ do the work, in a Lua runtime of their own in which no program ever runs.
"""

from functools import partial
from typing import Final, NamedTuple

from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SCRIPTS_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.evm.faults import OutOfGas
from quarkparsec.runners.host import Host
from quarkparsec.runners.lua.bridge import Bridge
from quarkparsec.runners.lua.failures import ProgramReverted, error_data
from quarkparsec.runners.lua.interface import NAMELESS, Interface, interface_of
from quarkparsec.runners.lua.parts import EXECUTION, TRANSLATION, Lua
from quarkparsec.runners.lua.prices import (
    FIRST_PRICES,
    INCLUDED_TOKENS,
    PRICES,
    TOKEN,
    Prices,
    prices_in,
)
from quarkparsec.runners.lua.spares import RuntimePool


class Script(NamedTuple):
    """A translated program with its interface."""

    interface: Interface
    program: bytes
    """The translated source, in the Lua that the runtimes run."""
    tokens: int
    """The number of tokens in the source, which determines the price of translating it."""
    prices: Prices
    """The prices that are written into the program."""


_SCRIPTS: Final[Cache[bytes, Script]] = Cache(SCRIPTS_MAX)


def script_of(source: bytes, host: Host) -> Script:
    """Return the translated script for `source`, from a cache if possible, and charge the same gas either way. Raises
    ProgramReverted with the reason if the source is invalid."""
    kept = host.translations
    script: Script | None = kept.get(source)
    if script is not None:
        host.consume_gas(script.tokens * TOKEN)
        return script
    prices, included = prices_in(host.block.revision), 0 if kept else INCLUDED_TOKENS
    kept[source] = None  # even a failed attempt uses up the INCLUDED_TOKENS
    script = _SCRIPTS.get(source)
    if script is None or script.prices is not prices:
        script = _pay_and_translate(source, host, prices, included)
        _SCRIPTS.put(source, script)
    else:
        host.consume_gas(_first_price(script.tokens, prices, included))
    kept[source] = script
    return script


def _first_price(tokens: int, prices: Prices, included: int) -> int:
    """Return the gas for a transaction's first use of a source with `tokens` tokens, of which `included` are
    translated for free."""
    return tokens * TOKEN + max(tokens - included, 0) * prices.new_token


def _pay_and_translate(source: bytes, host: Host, prices: Prices, included: int) -> Script:
    """Translate `source`, and charge for it. Stop with OutOfGas as soon as it has more tokens than the remaining gas
    pays for."""
    affordable = (host.gas + included * prices.new_token) // (TOKEN + prices.new_token)
    translation = translate(source, min(affordable, host.gas // TOKEN), prices)
    if translation is None:
        raise OutOfGas
    host.consume_gas(_first_price(translation.tokens, prices, included))
    try:
        return script_from(translation, prices)
    except InvalidInput as error:
        raise ProgramReverted(error_data(str(error).encode())) from None


def translate(
    source: bytes, tokens_max: int, prices: Prices = PRICES
) -> Translation | Refusal | None:
    """Translate `source` with a pooled translator. Return a Refusal if it is invalid, and None if it has more than
    `tokens_max` tokens."""
    translator = TRANSLATORS[prices].take()
    try:
        return translator.translate(source, tokens_max)
    finally:
        TRANSLATORS[prices].give_back(translator)


def script_from(translation: Translation | Refusal, prices: Prices = PRICES) -> Script:
    """Return the script of a translated source. Raises InvalidInput if it isn't a program."""
    if isinstance(translation, Refusal):
        raise InvalidInput(translation.reason)
    interface = interface_of(translation.lines)
    _check_names(interface, translation)
    return Script(interface, translation.program, translation.tokens, prices)


def _check_names(interface: Interface, translation: Translation) -> None:
    """Raise InvalidInput unless `translation` defines each function that `interface` declares, and has no function
    that could never be called."""
    declared = {
        signature.name
        for signature in (*interface.functions.values(), *interface.special.values())
    }
    for name in sorted(declared - translation.functions):
        raise InvalidInput(f"function {name} is missing")
    for name in sorted(translation.functions & NAMELESS - declared):
        raise InvalidInput(f"the interface has no line for the {name}")
    for name in sorted(translation.hidden - declared):
        raise InvalidInput(f"the library has a function {name}, too; choose another name")


class Translation(NamedTuple):
    """A source that has become a program."""

    tokens: int
    """The number of tokens in the source, which determines the price of translating it."""
    program: bytes
    """The translated source, in the Lua that the runtimes run."""
    lines: tuple[str, ...]
    """The lines of the contract's interface."""
    functions: frozenset[str]
    """The names of the contract's functions."""
    hidden: frozenset[str]
    """The functions that the contract can't call itself, because the library has the same names."""


class Refusal(NamedTuple):
    """A source that isn't a program."""

    tokens: int
    """The number of tokens that were read before the error."""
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
        """Translate `source`. Return a Refusal if it is invalid, and None if it has more than `tokens_max` tokens."""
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
    prices: RuntimePool(partial(Translator, prices)) for prices in (FIRST_PRICES, PRICES)
}
