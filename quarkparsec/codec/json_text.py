"""JSON: every text is read here, within limits of size, depth and number of values.

The limits are checked on the bytes, before a parser sees them. Parsers recurse in C, so a deep text would overflow
the stack. And they take up to a hundred bytes for a value, so a long list of small ones would fill the memory.
"""

import json
from collections.abc import Callable, Iterator
from decimal import Decimal
from functools import lru_cache
from itertools import accumulate
from typing import Any, Final, NamedTuple

import msgspec
import orjson

from quarkparsec.codec.compressed import unpacked
from quarkparsec.codec.text import as_utf8
from quarkparsec.errors import InvalidInput

DEPTH_MAX: Final = 600
"""Nested lists and objects. Releases have read files with 516 levels, and this many fit any thread's stack."""

_PIECE_BYTES: Final = 2**20
"""A text is checked piece by piece, so a refusal takes little time and memory however long the rest is."""

_QUICK_LEVELS: Final = 8
"""Usual texts are no deeper. Their brackets cancel out in so many passes, which is faster than counting them."""

_NOT_STRUCTURE: Final = bytes(set(range(256)) - set(b'[]{},"'))
_AS_BRACKETS: Final = bytes.maketrans(b"{}", b"[]")
_AS_STEPS: Final = bytes.maketrans(b"[]", b"\x01\xff")


class JsonLimits(NamedTuple):
    """The most bytes, values and levels of nesting that a JSON text may have."""

    bytes_max: int
    values_max: int
    """The most values, counted as commas and opening brackets outside of strings."""
    depth_max: int = DEPTH_MAX


USUAL_LIMITS: Final = JsonLimits(512 * 2**20, 2**23)
"""The default limits. The largest texts are evidence, which is one long string, and answers of 60 MB."""

GENESIS_LIMITS: Final = JsonLimits(4 * 2**30, 2**25)
"""Enough bytes for thirty million accounts, and enough values for a file of 512 MB. `genesis_limits` allows more
values in a longer file."""

BYTES_PER_VALUE: Final = 16
"""The fewest bytes per value in a large genesis file, whose values are named by addresses and slots."""


def genesis_limits(text: bytes) -> JsonLimits:
    """Return the limits for parsing the genesis file `text`. The number of values grows with its size."""
    values_max = max(GENESIS_LIMITS.values_max, len(text) // BYTES_PER_VALUE)
    return GENESIS_LIMITS._replace(values_max=values_max)


class JsonPastLimit(InvalidInput, msgspec.DecodeError):
    """A JSON text has too many bytes, values or levels. Handlers of msgspec's DecodeError catch this, too."""


def to_json(value: object) -> bytes:
    """Encode `value` as JSON that can be kept without wasting memory.

    The text is copied, because orjson's own output keeps its buffer: some KB at least, and up to ten times its size.
    """
    return bytes(memoryview(orjson.dumps(value)))


def verbatim(text: bytes) -> object:
    """Wrap `text`, which must be JSON, so that `to_json` embeds it unchanged."""
    return orjson.Fragment(text)


def read_json(text: bytes, limits: JsonLimits = USUAL_LIMITS) -> Any:
    """Parse `text` into plain values, as fast as possible.

    Integers beyond 64 bits become floats. Raises ValueError.
    """
    check_json(text, limits)
    return orjson.loads(text)


def read_typed_json[Value](
    text: bytes, kind: type[Value], limits: JsonLimits = USUAL_LIMITS, *, strict: bool = True
) -> Value:
    """Parse `text` into a value of the type `kind`. Raises one of `errors.MALFORMED`."""
    check_json(text, limits)
    return msgspec.json.decode(text, type=kind, strict=strict)


def read_exact_json(
    text: bytes, limits: JsonLimits, make_object: Callable[[list[tuple[str, Any]]], object] = dict
) -> Any:
    """Parse `text` into plain values with exact numbers. `make_object` builds each object from its pairs.

    Raises InvalidInput, ValueError, ArithmeticError, RecursionError.
    """
    text = as_utf8(text)
    check_json(text, limits)
    # Given bytes, the parser would guess their encoding, and could see other brackets than the check has.
    characters = text.decode(errors="surrogatepass")
    return _exact_decoder(make_object).decode(characters)


@lru_cache(maxsize=8)
def _exact_decoder(make_object: Callable[[list[tuple[str, Any]]], object]) -> json.JSONDecoder:
    """Return a decoder that uses `make_object`.

    Cached, because each new decoder leaves a few names in Python's caches, which pin freed memory if they are
    allocated amid a large file's values.
    """
    return json.JSONDecoder(object_pairs_hook=make_object, parse_float=Decimal)


def unpacked_json(given: bytes, bytes_max: int) -> bytes:
    """Return the JSON text in `given`, decompressed to at most `bytes_max` if it is gzip data.

    Raises InvalidInput.
    """
    text = unpacked(given, bytes_max)
    if text is None:
        raise InvalidInput(
            f"the compressed file is damaged, or holds more than {bytes_max // 2**20} MB"
        )
    return text


def check_size(size_bytes: int, limits: JsonLimits) -> None:
    """Raise JsonPastLimit if a text of `size_bytes` exceeds `limits`."""
    if size_bytes > limits.bytes_max:
        raise JsonPastLimit(f"the JSON has more than {limits.bytes_max:,} bytes")


def check_json(text: bytes, limits: JsonLimits) -> None:
    """Raise JsonPastLimit if parsing `text` would exceed `limits`. The text is in UTF-8, and may be malformed."""
    bytes_max, values_max, depth_max = limits
    if (
        len(text) <= values_max <= bytes_max
        and len(text) - len(text.replace(b"[", b"").replace(b"{", b"")) <= depth_max
    ):
        return
    check_size(len(text), limits)
    values = depth = 0
    for structure in _structure(text):
        brackets = structure.replace(b",", b"")
        opened = brackets.count(b"[")
        closed = len(brackets) - opened
        values += len(structure) - closed
        if _rises_above(brackets, depth_max - depth):
            raise JsonPastLimit(f"the JSON is nested too deeply: more than {depth_max} levels")
        if values > values_max:
            raise JsonPastLimit(f"the JSON has more than {values_max:,} values")
        depth += opened - closed
        if depth < 0:  # no parser reads on from here
            return


def _structure(text: bytes) -> Iterator[bytes]:
    """Yield the commas and brackets of `text` that are outside of strings, in pieces.

    Braces become square brackets.
    """
    quote = backslash = b""  # what the last piece has left open
    for start in range(0, len(text), _PIECE_BYTES):
        piece = backslash + text[start : start + _PIECE_BYTES]
        if b"\\" in piece:
            piece = piece.replace(b"\\\\", b"")
            backslash = b"\\" if piece.endswith(b"\\") else b""
            piece = piece.replace(b'\\"', b"")
        marks = quote + piece.translate(_AS_BRACKETS, _NOT_STRUCTURE)
        # Without two adjacent quotes, the same marks are inside of strings. Usually, no quote is left.
        parts = marks.replace(b'""', b"").split(b'"')
        quote = b"" if len(parts) % 2 else b'"'
        yield b"".join(parts[::2])


def _rises_above(brackets: bytes, levels: int) -> bool:
    """Return whether the nesting in `brackets` ever gets more than `levels` deeper than at their start."""
    rest = brackets
    for removed in range(_QUICK_LEVELS):
        if removed + rest.count(b"[") <= levels:
            return False
        rest = rest.replace(b"[]", b"")  # the innermost pairs, and so at most one level
    steps = memoryview(brackets.translate(_AS_STEPS)).cast("b")
    return max(accumulate(steps, initial=0)) > levels
