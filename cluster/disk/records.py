"""The records in LevelDB's logs and manifests. For the format, see LevelDB's doc/log_format.md."""

from collections.abc import Iterator
from functools import cache
from typing import Final

_BLOCK_BYTES: Final = 32_768
_HEADER_BYTES: Final = 7
"""A fragment's header: checksum (4), length (2), kind (1)."""
_FULL, _FIRST, _MIDDLE, _LAST = 1, 2, 3, 4

_POLYNOMIAL: Final = 0x82F63B78
"""The polynomial of CRC-32C, with its bits reversed."""
_CHECKSUM_OFFSET: Final = 0xA282EAD8
_ONES: Final = 0xFFFFFFFF


def read_records(log: bytes, trusted_bytes: int) -> Iterator[tuple[bytes, int]]:
    """Yield the records of `log`, each with its end position, up to the first one that is incomplete or invalid.

    Checksums take a tenth of a second per megabyte, so those in the first `trusted_bytes` aren't verified.
    """
    fragments: list[bytes] = []
    at = 0
    while True:
        if _BLOCK_BYTES - at % _BLOCK_BYTES < _HEADER_BYTES:  # the rest of the block is padding
            at += _BLOCK_BYTES - at % _BLOCK_BYTES
        header, start = log[at : at + _HEADER_BYTES], at + _HEADER_BYTES
        at = start + int.from_bytes(header[4:6], "little")
        if at > len(log) or header[6] not in ((_MIDDLE, _LAST) if fragments else (_FULL, _FIRST)):
            return
        if at > trusted_bytes and header[:4] != _checksum(log[start - 1 : at]):
            return
        fragments.append(log[start:at])
        if header[6] in (_FULL, _LAST):
            yield b"".join(fragments), at
            fragments.clear()


def crc32c(before: int, covered: bytes | memoryview) -> int:
    """Continue the CRC-32C `before`, which is 0 at first, over the bytes `covered`."""
    table, crc = _crc_table(), before ^ _ONES
    for byte in covered:
        crc = table[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ _ONES


def _checksum(covered: bytes) -> bytes:
    """Return the masked CRC-32C of `covered`, as LevelDB stores it."""
    crc = crc32c(0, covered)
    return (((crc >> 15 | crc << 17) + _CHECKSUM_OFFSET) & _ONES).to_bytes(4, "little")


@cache
def _crc_table() -> list[int]:
    table = list(range(256))
    for _ in range(8):
        table = [crc >> 1 ^ (_POLYNOMIAL if crc & 1 else 0) for crc in table]
    return table
