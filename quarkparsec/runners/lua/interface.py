"""Parses a contract's interface: its functions, events and errors, in ethers' human-readable ABI.

    function transfer(address to, uint256 value) returns (bool)
    event Transfer(address indexed from, address indexed to, uint256 value)
    error Poor(uint256 have)

A program begins with these lines, and names the functions of other contracts in the same way.
"""

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final, NamedTuple

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SIGNATURES_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.lua.abi import AbiType, type_named
from quarkparsec.types import Hash32

LINE_BYTES_MAX: Final = 1_000
"""The longest line of an interface. Real lines are shorter, and parsed lines are cached."""

INDEXED_MAX: Final = 3
"""An event has four topics, and the first one is its name."""

_LINE: Final = re.compile(
    r" ?(?:(function|event|error|constructor|receive|fallback)(?= |\())? ?([A-Za-z_$][\w$]*)? ?"
    r"\(([^()]*)\)([a-z ]*)(?:returns ?\(([^()]*)\))? ?;?",
    re.ASCII,
)
_MODIFIERS: Final = {
    "external",
    "public",
    "payable",
    "view",
    "pure",
    "nonpayable",
    "virtual",
    "override",
}
NAMELESS: Final = frozenset({"constructor", "receive", "fallback"})
"""The entry points that have no selector."""
_LOCATIONS: Final = {"memory", "calldata", "storage"}


class Parameter(NamedTuple):
    """An argument or a result."""

    kind: AbiType
    name: str
    """Empty if it has none."""
    is_indexed: bool
    """Whether it is a topic of an event."""


class Signature(NamedTuple):
    """One line of an interface."""

    kind: str
    """function, event, error, constructor, receive or fallback."""
    name: str
    """The name by which the program refers to it."""
    topic: Hash32
    """The hash of `name(types)`. Its first four bytes select a function or an error."""
    inputs: tuple[AbiType, ...]
    indexed: tuple[bool, ...]
    """For each input of an event, whether it is a topic."""
    outputs: tuple[AbiType, ...]
    names: tuple[str, ...]
    """The names of the inputs, and then of the outputs. Only tools need them."""
    is_payable: bool
    is_view: bool
    """Whether it changes nothing."""

    @property
    def selector(self) -> bytes:
        return self.topic[:4]


class Interface(NamedTuple):
    """The functions, events and errors that a contract declares."""

    functions: Mapping[bytes, Signature]
    """By selector."""
    special: Mapping[str, Signature]
    """The constructor, and what runs if no function is selected."""
    events: Mapping[str, Signature]
    errors: Mapping[str, Signature]
    shadowed: tuple[Signature, ...]
    """The functions that can't be called, because a later one has their selector. The chain's rules allow that."""


_SIGNATURES: Final[Cache[str, Signature]] = Cache(SIGNATURES_MAX)


def signature_of(line: str) -> Signature:
    """Parse `line`, one declaration in the human-readable ABI, with a cache. The word `function` can be left out.
    Raises InvalidInput."""
    found = _SIGNATURES.get(line)
    if found is None:
        try:
            found = _parse(line)
        except InvalidInput as error:
            raise InvalidInput(f"{error}: {line}") from None
        _SIGNATURES.put(line, found)
    return found


def interface_of(lines: Iterable[str]) -> Interface:
    """Parse the `lines` of a program's interface. Raises InvalidInput.

    Overloaded functions must differ in their number of arguments, because one Lua function implements them all, and
    couldn't tell them apart otherwise.
    """
    functions: dict[bytes, Signature] = {}
    forms: set[tuple[str, int]] = set()
    named: dict[str, dict[str, Signature]] = {"event": {}, "error": {}}
    special: dict[str, Signature] = {}
    shadowed: list[Signature] = []
    for line in lines:
        signature = signature_of(line)
        kind, name = signature.kind, signature.name
        known = named.get(kind, special)
        form = name, len(signature.inputs)
        if form in forms if kind == "function" else name in known:
            raise InvalidInput(f"there are two lines for {name}")
        if kind == "function":
            forms.add(form)
            if earlier := functions.get(signature.selector):
                shadowed.append(earlier)
            functions[signature.selector] = signature
        else:
            known[name] = signature
    return Interface(functions, special, named["event"], named["error"], tuple(shadowed))


def types_of(text: str) -> tuple[AbiType, ...]:
    """Parse `text`, a comma-separated list of ABI types. Raises InvalidInput."""
    return tuple([parameter.kind for parameter in _parameters(text)])


def _parse(line: str) -> Signature:
    matched = _LINE.fullmatch(line) if len(line) <= LINE_BYTES_MAX else None
    if matched is None:
        raise InvalidInput("this isn't a line of an interface")
    kind, name, inputs, modifiers, outputs = matched.groups()
    kind = kind or "function"
    words = set(modifiers.split())
    if (name is None) != (kind in NAMELESS) or not words <= _MODIFIERS:
        raise InvalidInput("this isn't a line of an interface")
    name = name or kind
    parameters, results = _parameters(inputs), _parameters(outputs or "")
    types = tuple([parameter.kind for parameter in parameters])
    indexed = tuple([parameter.is_indexed for parameter in parameters])
    if sum(indexed) > (INDEXED_MAX if kind == "event" else 0):
        raise InvalidInput("too many indexed values")
    topic = keccak(f"{name}({','.join([abi_type.name for abi_type in types])})".encode())
    return Signature(
        kind,
        name,
        topic,
        types,
        indexed,
        outputs=tuple([result.kind for result in results]),
        names=tuple([parameter.name for parameter in (*parameters, *results)]),
        is_payable="payable" in words or kind == "receive",
        is_view=bool(words & {"view", "pure"}),
    )


def _parameters(text: str) -> list[Parameter]:
    return [*map(_parameter, text.split(","))] if text.strip() else []


@lru_cache(SIGNATURES_MAX)  # most lines have the same few parameters
def _parameter(text: str) -> Parameter:
    words = text.split()
    if not words:
        raise InvalidInput("a parameter is missing")
    kind = type_named(words[0])
    is_indexed = "indexed" in words[1:2]
    if len(words) > 2:
        words = [word for word in words if word not in _LOCATIONS]
    unindexed = len(words) - 1 if is_indexed else len(words)
    if unindexed > 2:
        raise InvalidInput(f"this isn't a parameter: {' '.join(words)}")
    if is_indexed and kind.is_list:
        raise InvalidInput("a list can't be indexed")
    name = words[-1] if unindexed == 2 else ""
    return Parameter(kind, name, is_indexed)
