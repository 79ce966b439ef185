"""Hexadecimal numbers and bytes, exactly as JSON-RPC writes them.

In Ethereum's execution API, a quantity is `0x0`, or `0x` and digits without a leading zero. Data is `0x` and an even
number of digits. Python's own `int(text, 16)` and `bytes.fromhex` also accept spaces, underscores, signs and the
digits of other scripts. A server must not.
"""

import re
from typing import Final

from quarkparsec.errors import InvalidInput

_QUANTITY: Final = re.compile(r"0x(?:0|[1-9a-fA-F][0-9a-fA-F]*)", re.ASCII)
_SLOT: Final = re.compile(r"0x[0-9a-fA-F]{1,64}", re.ASCII)


def parse_quantity(text: object, *, bits: int = 256) -> int:
    """Read a number below 2^bits. Raises InvalidInput."""
    if type(text) is not str or len(text) > 2 + 64 or not _QUANTITY.fullmatch(text):
        raise InvalidInput("expected a hex quantity such as 0x1f")
    value = int(text, 16)
    if value >> bits:
        raise InvalidInput(f"hex number > {bits} bits")
    return value


def parse_data(text: object, *, size: int | None = None) -> bytes:
    """Read bytes, exactly `size` of them if given. Raises InvalidInput."""
    if type(text) is not str or text[:2] != "0x":
        raise InvalidInput("expected 0x-prefixed hex data")
    try:
        data = bytes.fromhex(text[2:])
    except ValueError:
        raise InvalidInput("expected hex data with an even number of digits") from None
    if 2 * len(data) + 2 != len(text):  # fromhex skips spaces
        raise InvalidInput("expected hex data without spaces")
    if size is not None and len(data) != size:
        raise InvalidInput(f"expected {size} bytes of hex data, got {len(data)}")
    return data


def parse_slot(text: object) -> bytes:
    """Read a 32-byte storage key. Clients also send short ones, such as `0x0`. Raises InvalidInput."""
    if type(text) is not str or not _SLOT.fullmatch(text):
        raise InvalidInput("expected a storage key of 1 to 64 hex digits")
    return int(text, 16).to_bytes(32, "big")


def quantity(value: int) -> str:
    """Format a number as JSON-RPC does: `0x`, and hexadecimal digits without leading zeros."""
    return hex(value)


def data(value: bytes) -> str:
    """Format bytes as JSON-RPC does: `0x`, and two hexadecimal digits for each."""
    return "0x" + value.hex()
