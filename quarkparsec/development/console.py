"""Formats what contracts print with hardhat's `console.sol` and forge-std's `console`.

Both call an address without code. The selector gives the types of the arguments, and a leading string is a format.
"""

import re
from collections.abc import Mapping
from functools import cache
from itertools import product
from typing import Final

from quarkparsec.crypto.checksum import with_checksum
from quarkparsec.crypto.keccak import keccak

PRINTED_MAX: Final = 10_000
"""The most characters of one printed line."""

_WORD: Final = 32
_COMBINED: Final = ("uint256", "string", "bool", "address")
_ALONE: Final = ("int256", "bytes", *(f"bytes{size}" for size in range(1, _WORD + 1)))
_SPECIFIER: Final = re.compile("%[sdioOfjx%]")


def line_of(call: bytes) -> str | None:
    """Return the line that the call data `call` prints, with control characters escaped; None if it isn't a log."""
    types = _signatures().get(call[:4])
    if types is None or len(call) < 4 + _WORD * len(types):
        return None
    values = [_format_argument(kind, call[4:], _WORD * index) for index, kind in enumerate(types)]
    if len(types) > 1 and types[0] == "string":
        rest = values[:0:-1]

        def fill(found: re.Match[str]) -> str:
            if found[0] == "%%":
                return "%"
            value = rest.pop() if rest else found[0]
            return (
                hex(int(value))
                if found[0] == "%x" and value.isdecimal() and len(value) < 80
                else value
            )

        values = [_SPECIFIER.sub(fill, values[0]), *reversed(rest)]
    line = " ".join(values)[:PRINTED_MAX]
    return "".join(
        char if char.isprintable() or char in "\n\t" else ascii(char)[1:-1] for char in line
    )


@cache
def _signatures() -> Mapping[bytes, tuple[str, ...]]:
    """Map each selector of console.log to its argument types. Older libraries hash `uint` and `int` without 256."""
    combined = (types for count in range(5) for types in product(_COMBINED, repeat=count))
    found = {}
    for types in (*combined, *((kind,) for kind in _ALONE), ("string", "int256")):
        signature = f"log({','.join(types)})"
        for spelled in (signature, signature.replace("int256", "int")):
            found[keccak(spelled.encode())[:4]] = types
    return found


def _format_argument(kind: str, arguments: bytes, at: int) -> str:
    """Decode and format the ABI value of type `kind` whose head is at offset `at` of `arguments`."""
    word = arguments[at : at + _WORD]
    number = int.from_bytes(word, "big", signed=kind == "int256")
    if kind in ("string", "bytes"):
        size = min(PRINTED_MAX, int.from_bytes(arguments[number : number + _WORD], "big"))
        value = arguments[number + _WORD : number + _WORD + size]
        return value.decode(errors="replace") if kind == "string" else f"0x{value.hex()}"
    if kind == "address":
        return f"0x{with_checksum(word[12:].hex())}"
    if kind == "bool":
        return "true" if number else "false"
    return f"0x{word[: int(kind[5:])].hex()}" if kind.startswith("bytes") else str(number)
