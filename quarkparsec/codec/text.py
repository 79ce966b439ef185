"""Text files as editors save them: in UTF-8 or UTF-16, with or without a byte order mark, and with any line ends."""

from __future__ import annotations

import json
import re
from typing import Final

from quarkparsec.errors import InvalidInput

_STRING_OR_COMMENT: Final = re.compile(
    rb'("(?:[^"\\\n]|\\.)*+")|//[^\n]*|/\*.*?(?:\*/|\Z)', re.DOTALL
)
_OPEN_OR_CLOSE: Final = bytes.maketrans(b"[{]}", b"(())")
_NO_BRACKETS: Final = bytes(set(range(256)) - set(b"[{]}"))
_DEPTH: Final = 16
_DEEP_BRACKETS: Final = 500
_OFFSET: Final = re.compile(r"\(byte (\d+)\)$")


def as_utf8(text: bytes) -> bytes:
    """The text in UTF-8, without a byte order mark. Other encodings must begin with ASCII. Raises InvalidInput."""
    encoding = json.detect_encoding(text)
    try:
        return text if encoding == "utf-8" else text.decode(encoding).encode()
    except UnicodeError as error:
        raise InvalidInput(f"the file begins like {encoding}, but isn't: {error}") from error


def plain_text(text: bytes) -> bytes:
    """The same, with lines that end as on Unix."""
    return as_utf8(text).replace(b"\r\n", b"\n").replace(b"\r", b"\n")


def plain_json(text: bytes) -> bytes:
    """The same for JSON, without the comments that Besu and many editors allow. Lines keep their numbers.

    Raises InvalidInput for a text so deep that its parser could overflow the stack.
    """
    text = as_utf8(text)
    if b"//" in text or b"/*" in text:
        text = _STRING_OR_COMMENT.sub(
            lambda found: found[1] or b"\n" * found[0].count(b"\n"), text
        )
    brackets = text.translate(_OPEN_OR_CLOSE, _NO_BRACKETS)
    for _ in range(_DEPTH):
        brackets = brackets.replace(b"()", b"")
    if brackets.count(b"(") > _DEEP_BRACKETS:
        raise InvalidInput("the file's JSON is nested too deeply")
    return text


def with_line(error: Exception, text: bytes) -> str:
    """The words of an error that msgspec has found in a text, with a line number instead of a byte offset."""

    def line(offset: re.Match[str]) -> str:
        number = text.count(b"\n", 0, int(offset[1])) + 1
        return f"(line {number})"

    return _OFFSET.sub(line, str(error))
