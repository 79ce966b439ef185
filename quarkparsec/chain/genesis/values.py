"""Lenient parsers for genesis files, as people and other nodes write them. All functions raise InvalidInput.

Unlike in JSON-RPC, a number may be decimal, have leading zeros or be a JSON number, and hexadecimal data needs no
`0x`.
"""

import json
import re
from collections import deque
from collections.abc import Callable, Collection, Iterator
from decimal import Decimal
from difflib import get_close_matches
from mmap import mmap
from typing import Any, Final

from quarkparsec.codec.json_parts import PART_BYTES, LargeObject, Part
from quarkparsec.codec.json_text import JsonLimits, JsonPastLimit, genesis_limits, read_exact_json
from quarkparsec.crypto.checksum import is_mistyped
from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.progress import Track, track_if_many, untracked
from quarkparsec.types import RECIPIENT_BYTES, Recipient

COMMENT: Final = "comment"
"""The name of a field that every object may have, and that is ignored."""

_DIGITS_MAX: Final = 160
"""The most digits of a number, with its leading zeros. 2^256 has 78."""

_SHOWN_MAX: Final = 80
"""Characters of a bad value that an error repeats."""

_NUMBER: Final = re.compile(r"0[xX]([0-9a-fA-F]*)|([0-9]+)", re.ASCII)
_HEXADECIMAL: Final = re.compile(r"(?:0[xX])?([0-9a-fA-F]*)", re.ASCII)

_REQUIRED: Final[Any] = object()


def load_object(text: bytes, limits: JsonLimits | None = None) -> dict[str, Any]:
    """Read a JSON object in UTF-8. Numbers stay exact, and no name may be repeated."""
    try:
        found = read_exact_json(text, limits or genesis_limits(text), _without_repetition)
    except JsonPastLimit as error:
        raise InvalidInput(f"genesis: {error}") from error
    except (ValueError, ArithmeticError, RecursionError) as error:
        raise InvalidInput(f"genesis: the file isn't JSON: {error}") from error
    if not isinstance(found, dict):
        raise InvalidInput(f"genesis: expected an object, got {shown(found)}")
    return found


def load_in_parts(text: bytes | mmap) -> dict[str, Any]:
    """Read a well-formed object, but leave its large fields as `LargeObject`, which `Fields` reads in parts."""
    return _joined(LargeObject(text, text.find(b"{")))


def _joined(large: LargeObject) -> dict[str, Any]:
    """Parse all fields of `large` into one dict. Values that are large themselves stay unparsed."""
    return _without_repetition(
        [field for part in large.parts() for field in _parsed(part).items()]
    )


def _parsed(part: Part) -> dict[str, Any]:
    """Parse the fields in one part of a large object. A large value stays a `LargeObject`."""
    fields = load_object(part.alone())
    return fields if part.large is None else dict.fromkeys(fields, part.large)


def _without_repetition(fields: list[tuple[str, object]]) -> dict[str, object]:
    """Return `fields` as a dict, and refuse a repeated name. Most JSON parsers silently keep the last value."""
    found = dict(fields)
    if len(found) < len(fields):
        seen = set()
        for name, _ in fields:
            if name in seen:
                raise InvalidInput(f"genesis: {named(name)} appears twice")
            seen.add(name)
    return found


class Fields:
    """A JSON object with its path in the file, so that errors can name the bad field."""

    __slots__ = ("entries", "path")

    def __init__(self, value: object, path: str = "") -> None:
        if not isinstance(value, dict):
            raise InvalidInput(f"genesis: {path}: expected an object, got {shown(value)}")
        self.entries: dict[str, Any] = value
        self.path: Final = path

    @property
    def members(self) -> dict[str, Any]:
        """An older name of `entries`, which programs may use."""
        return self.entries

    @members.setter
    def members(self, entries: dict[str, Any]) -> None:
        self.entries = entries

    def get[T](self, name: str, read: Callable[[Any], T], default: T = _REQUIRED) -> T:
        """Parse the field `name` with `read`.

        A missing or null field gives `default`, or an error if there is none.
        """
        value = self.entries.get(name)
        if value is None:
            if default is _REQUIRED:
                raise self.error(name, "this field is missing")
            return default
        try:
            return read(value)
        except InvalidInput as error:
            raise self.error(name, error) from error

    def key[T](self, name: str, read: Callable[[Any], T]) -> T:
        """Parse `name` itself with `read`, for an object whose names are data, such as addresses."""
        try:
            return read(name)
        except InvalidInput as error:
            raise self.error(name, error) from error

    def inner(self, name: str) -> Fields:
        """Return the nested object in the field `name`, or an empty one if the field is missing."""
        value = self.entries.get(name)
        if isinstance(value, LargeObject):
            value = _joined(value)
        return Fields({} if value is None else value, self._path_of(name))

    def names_in(
        self, name: str, stage: str = "", track: Track = untracked
    ) -> Iterator[tuple[Fields, str]]:
        """Yield (object, key) for each key of the nested object `name`. A large object is parsed one part at a time.

        Each key then comes with the part that has it, and a repeated key may be yielded twice. `track` reports the
        progress as `stage`.
        """
        value = self.entries.get(name)
        if not isinstance(value, LargeObject):
            whole = self.inner(name)
            yield from ((whole, key) for key in track_if_many(track, stage, whole.entries))
            return
        megabytes = iter(track(f"{stage}, in MB", range(value.size_bytes // PART_BYTES)))
        for part in value.parts():
            next(megabytes, None)
            parsed = Fields(_parsed(part), self._path_of(name))
            yield from ((parsed, key) for key in parsed.entries)
        deque(megabytes, maxlen=0)  # the stage is over

    def only(self, names: Collection[str]) -> Fields:
        """Return this object. Raise InvalidInput if it has a field other than `names` and a comment."""
        for name in self.entries:
            if name not in names and name != COMMENT:
                close = get_close_matches(name[:_SHOWN_MAX].lower(), list(names), 1)
                guess = f"did you mean {close[0]}? There" if close else "there"
                raise self.error(name, f"unknown field; {guess} are {', '.join(names)}")
        return self

    def error(self, name: str, words: object) -> InvalidInput:
        """Return an InvalidInput with the path of the field `name`, and the message `words`."""
        return InvalidInput(f"genesis: {self._path_of(name)}: {words}")

    def _path_of(self, name: str) -> str:
        return f"{self.path}.{named(name)}" if self.path else named(name)


def read_number(value: object, bits: int = 256) -> int:
    """Parse a whole number below 2^bits: a JSON number, or a decimal or hexadecimal string."""
    number = -1
    if isinstance(value, str):
        if len(value) <= _DIGITS_MAX and (found := _NUMBER.fullmatch(value.strip())):
            number = int(found[2]) if found[2] else int(found[1] or "0", 16)
    elif type(value) is int:
        number = value
    elif (
        isinstance(value, Decimal) and abs(value.adjusted()) < _DIGITS_MAX and int(value) == value
    ):
        number = int(value)
    if number < 0:
        raise InvalidInput(
            f'expected a whole number such as 31, "31" or "0x1f", got {shown(value)}'
        )
    if number >> bits:
        raise InvalidInput(f"{shown(value)} has more than {bits} bits")
    return number


def number_of(bits: int) -> Callable[[object], int]:
    """Return a parser for whole numbers below 2^bits."""
    return lambda value: read_number(value, bits)


def read_data(value: object) -> bytes:
    """Parse bytes in hexadecimal, with or without `0x`."""
    digits = _digits(value)
    if digits is None or len(digits) % 2:
        raise InvalidInput(f"expected an even number of hexadecimal digits, got {shown(value)}")
    return bytes.fromhex(digits)


def read_word(value: object) -> int:
    """Parse a storage slot or its value. A string is hexadecimal even without `0x`, as in geth."""
    if not isinstance(value, str):
        return read_number(value)
    digits = _digits(value)
    if digits is None or len(digits) > 64:
        raise InvalidInput(f"expected up to 64 hexadecimal digits, got {shown(value)}")
    return int(digits or "0", 16)


def read_address(value: object) -> Recipient:
    """Parse an address of 20 bytes, without verifying its checksum."""
    digits = _digits(value)
    if digits is None or len(digits) != 2 * RECIPIENT_BYTES:
        raise InvalidInput(f"expected an address of 40 hexadecimal digits, got {shown(value)}")
    return Recipient(bytes.fromhex(digits))


def read_checked_address(text: str) -> Recipient:
    """Parse an address that a person has typed. In mixed case, it must have the right checksum (EIP-55)."""
    recipient = read_address(text)
    if is_mistyped(text.strip()[-2 * RECIPIENT_BYTES :]):
        raise InvalidInput(f"{text} has a wrong checksum (EIP-55), so it is probably mistyped")
    return recipient


def read_flag(value: object) -> bool:
    """Return `value`, which must be a JSON boolean."""
    if not isinstance(value, bool):
        raise InvalidInput(f"expected true or false, got {shown(value)}")
    return value


def read_text(value: object) -> str:
    """Return `value`, which must be a JSON string."""
    if not isinstance(value, str):
        raise InvalidInput(f"expected a text, got {shown(value)}")
    return value


def read_list(value: object) -> list[Any]:
    """Return `value`, which must be a JSON list."""
    if not isinstance(value, list):
        raise InvalidInput(f"expected a list, got {shown(value)}")
    return value


def one_of[Word: str](choices: Collection[Word]) -> Callable[[object], Word]:
    """Return a parser that accepts one of the lower-case `choices`, written in any case."""

    def read(value: object) -> Word:
        for choice in choices:
            if isinstance(value, str) and value.lower() == choice:
                return choice
        raise InvalidInput(f"expected one of {', '.join(choices)}, got {shown(value)}")

    return read


def shown(value: object) -> str:
    """Format `value` for an error message: short, and without control characters."""
    if isinstance(value, dict | LargeObject | list):
        return "a list" if isinstance(value, list) else "an object"
    text = str(value) if isinstance(value, Decimal) else json.dumps(value)
    return text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]}…"


def named(name: str) -> str:
    """Format the field name `name` for an error message: short, and without control characters."""
    return name if len(name) <= _SHOWN_MAX and name.isprintable() else shown(name)


def _digits(value: object) -> str | None:
    """Return the digits of a hexadecimal string, without `0x`, or None if `value` isn't one."""
    found = _HEXADECIMAL.fullmatch(value.strip()) if isinstance(value, str) else None
    return found[1] if found else None
