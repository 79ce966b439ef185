"""Cuts a large JSON object into parts of about a megabyte, so that only one part is parsed at a time.

Parsed values take several times the memory of their text. The text must be well-formed, and in UTF-8.
"""

import re
from collections.abc import Iterator
from mmap import mmap
from typing import Final, NamedTuple

from quarkparsec.errors import InvalidInput

PART_BYTES: Final = 2**20
"""A part has at most this size, unless it is one field that isn't an object."""

# The groups are atomic, so that a mismatch never backtracks.
_STRING: Final = rb'"(?>[^"\\]*+(?:\\.[^"\\]*+)*)"'
_FLAT: Final = rb'\{(?>(?:[^"{}]++|%b)*)\}' % _STRING
_NESTED: Final = rb'\{(?>(?:[^"{}]++|%b|%b)*)\}' % (_STRING, _FLAT)
_FIELDS: Final = re.compile(rb'(?:(?>(?:[^"{}\[\],]++|%b|%b)+),)+' % (_STRING, _NESTED))
"""Matches consecutive fields that are at most two objects deep, each with the comma after it."""
_NAME: Final = re.compile(rb"\s*+%b\s*+:\s*+" % _STRING)
_TO_SEPARATOR: Final = re.compile(rb'(?:[^"{}\[\],]++|%b)*' % _STRING)
_TO_BRACKET: Final = re.compile(rb'(?:[^"{}\[\]]++|%b){0,10000}' % _STRING)
"""Matches the text up to the next bracket outside a string, in steps of bounded time and memory."""

_NOT_MARKS: Final = bytes(set(range(256)) - set(b'[]{}"'))
_AS_BRACKETS: Final = bytes.maketrans(b"{}", b"[]")


class Part(NamedTuple):
    """Consecutive fields of a JSON object, as the range `text[start:stop]`."""

    text: bytes | mmap
    start: int
    stop: int
    large: LargeObject | None = None
    """If this is set, the part is only the name of one field, and this is its value."""

    def alone(self) -> bytes:
        """Return the JSON of an object with only these fields. A large value is replaced by null."""
        value = b"" if self.large is None else b"null"
        return b"{%b%b}" % (self.text[self.start : self.stop], value)


class LargeObject:
    """An unparsed JSON object within a text."""

    def __init__(self, text: bytes | mmap, start: int, stop: int | None = None) -> None:
        """Refer to the object whose opening brace is at `start`. It ends at `stop`, or with `text`."""
        self.size_bytes: Final = (stop or len(text)) - start
        self._text: Final = text
        self._start: Final = start

    def parts(self) -> Iterator[Part]:
        """Yield all fields in order, in parts of about PART_BYTES. Raises InvalidInput."""
        text, start = self._text, self._start + 1
        while True:
            if found := _FIELDS.match(text, start, start + PART_BYTES):
                yield Part(text, start, found.end() - 1)
                start = found.end()
                continue
            if (name := _NAME.match(text, start)) is None:
                return  # the object is empty
            stop = _end_of_field(text, name.end())
            if stop - start > PART_BYTES and text[name.end()] in b"{":
                yield Part(text, start, name.end(), LargeObject(text, name.end(), stop))
            else:
                yield Part(text, start, stop)
            if text[stop] in b"}":
                return
            start = stop + 1


def _end_of_field(text: bytes | mmap, position: int) -> int:
    """Return the offset of the comma or the closing brace after the value that begins at `position`."""
    depth, slow_until = 0, position + PART_BYTES
    while True:
        if depth and position >= slow_until:
            position, depth = _skip_inside(text, position, depth)
            slow_until = position + PART_BYTES
        if not (found := (_TO_BRACKET if depth else _TO_SEPARATOR).match(text, position)):
            break
        mark = text[found.end() : found.end() + 1]
        if not depth and mark in (b",", b"}"):
            return found.end()
        is_bracket = mark in (b"{", b"[", b"}", b"]")
        if not is_bracket and found.end() == position:
            break
        depth += (1 if mark in b"{[" else -1) if is_bracket else 0
        position = found.end() + is_bracket
    raise InvalidInput("the JSON is malformed")


def _skip_inside(text: bytes | mmap, position: int, depth: int) -> tuple[int, int]:
    """Skip whole pieces of `text` that have no escapes, and in which the nesting `depth` stays above 0.

    Returns the new position and depth.
    """
    while b"\\" not in (piece := text[position : position + PART_BYTES]):
        if piece.count(b'"') % 2:  # it ends within a string
            piece = piece[: piece.rindex(b'"')]
        marks = piece.translate(_AS_BRACKETS, _NOT_MARKS).replace(b'""', b"")
        brackets = b"".join(marks.split(b'"')[::2])
        while b"[]" in brackets:
            brackets = brackets.replace(b"[]", b"")
        if not piece or brackets.count(b"]") >= depth:
            break
        position += len(piece)
        depth += brackets.count(b"[") - brackets.count(b"]")
    return position, depth
