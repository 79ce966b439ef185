"""Finds the addresses that init code mentions, without running it.

Nothing marks where the code ends and the constructor's arguments begin, or which words are addresses. So these are
only candidates: some of them may be contracts.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from quarkparsec.limits import MENTIONS_MAX, TRANSACTION_BYTES_MAX
from quarkparsec.types import RECIPIENT_BYTES, Recipient

_WORD_BYTES: Final = 32
_PADDING: Final = bytes(_WORD_BYTES - RECIPIENT_BYTES)
_NO_ADDRESSES: Final = frozenset((b"", bytes(RECIPIENT_BYTES), b"\xff" * RECIPIENT_BYTES))
"""Compilers fill their code with zeros and masks."""

_SMALL: Final = bytes(6)
"""The start of a word below 2^112. Hardly any address is that small, and hardly any amount larger."""

_PUSH0: Final = 0x5F
_OTHER_PUSHES: Final = b"|".join(
    rb"\x%02x.{%d}" % (_PUSH0 + size, size) for size in range(1, _WORD_BYTES) if size != 20
)
_PUSHED: Final = re.compile(
    rb"(?:[^\x60-\x7f]+|%b)*(?:(?:\x73|\x7f\0{12})(.{20})|.{0,33})" % _OTHER_PUSHES, re.DOTALL
)
"""The instructions up to the next PUSH20 or PUSH32, and its operand if that could be an address.

The last choice always matches, so no byte is read twice.
"""


def mentions(init_code: bytes) -> list[Recipient]:
    """Zero-padded words that are aligned with the end, as arguments are; then the addresses that the code pushes.

    Both are in the order of the data. Of too many, the last words count, and the first pushes. But words that are
    more likely amounts never displace others.
    """
    if len(init_code) > TRANSACTION_BYTES_MAX:
        return []
    starts = range(len(init_code) % _WORD_BYTES, len(init_code), _WORD_BYTES)
    words = _distinct(
        init_code[start + len(_PADDING) : start + _WORD_BYTES]
        for start in starts
        if init_code.startswith(_PADDING, start)
    )
    small = [word for word in words if word.startswith(_SMALL)]
    counted = {*[*small, *[word for word in words if not word.startswith(_SMALL)]][-MENTIONS_MAX:]}
    pushed = _distinct(_PUSHED.findall(init_code))
    return _distinct([*[word for word in words if word in counted], *pushed[:MENTIONS_MAX]])


def _distinct(found: Iterable[bytes]) -> list[Recipient]:
    return [Recipient(each) for each in dict.fromkeys(found) if each not in _NO_ADDRESSES]
