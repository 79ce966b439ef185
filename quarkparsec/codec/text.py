"""Text files as editors save them: in UTF-8 or UTF-16, with or without a byte order mark, and with any line ends."""

import json
import re
from typing import Final

from quarkparsec.errors import InvalidInput

_JSON_OR_COMMENT: Final = re.compile(
    rb'((?:[^"/]++|"(?:[^"\\\n]++|\\.)*+"?)++|/(?![/*]))|//[^\n]*|/\*.*?(?:\*/|\Z)', re.DOTALL
)
_COMMENTS_MAX: Final = 2**22
"""The most comments in a JSON text. Removing so many takes some seconds."""
_OFFSET: Final = re.compile(r"\(byte (\d+)\)$")


def as_utf8(text: bytes) -> bytes:
    """Convert `text` to UTF-8 without a byte order mark. Raises InvalidInput.

    Another encoding is only detected if the text begins with such a mark, or with ASCII.
    """
    encoding = json.detect_encoding(text)
    try:
        return text if encoding == "utf-8" else text.decode(encoding).encode()
    except UnicodeError as error:
        raise InvalidInput(f"the file begins like {encoding}, but isn't: {error}") from error


def plain_text(text: bytes) -> bytes:
    """Convert `text` to UTF-8 with Unix line ends. Raises InvalidInput."""
    return as_utf8(text).replace(b"\r\n", b"\n").replace(b"\r", b"\n")


def plain_json(text: bytes) -> bytes:
    """Convert the JSON `text` to UTF-8, and strip the comments that Besu and many editors allow.

    Lines keep their numbers. Raises InvalidInput.
    """
    text = as_utf8(text)
    if b"//" not in text and b"/*" not in text:
        return text
    plain = bytearray()
    for count, found in enumerate(_JSON_OR_COMMENT.finditer(text)):
        if count > 2 * _COMMENTS_MAX:
            raise InvalidInput(f"the JSON has more than {_COMMENTS_MAX:,} comments")
        plain += found[1] or b"\n" * found[0].count(b"\n")
    return bytes(plain)


def with_line(error: Exception, text: bytes) -> str:
    """Return the message of msgspec's `error` about `text`, with a line number instead of the byte offset."""

    def line(offset: re.Match[str]) -> str:
        number = text.count(b"\n", 0, int(offset[1])) + 1
        return f"(line {number})"

    return _OFFSET.sub(line, str(error))
