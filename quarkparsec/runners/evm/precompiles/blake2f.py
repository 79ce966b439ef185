"""BLAKE2F at 0x09: the compression function of BLAKE2b (EIP-152), by blake2b-py, or in Python by py-evm."""

from __future__ import annotations

from struct import Struct
from typing import Final

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.evm.call_data import CallData

try:
    from blake2b import compress
except ImportError:
    from quarkparsec.runners.py_evm import blake2b_compress as compress

_INPUT_BYTES: Final = 213
_WORDS: Final = Struct("<26Q")
"""State, block and offsets."""


def gas(data: CallData) -> int:
    """One per round. The first four bytes are the number of rounds."""
    return int.from_bytes(data[:4], "big") if len(data) == _INPUT_BYTES else 0


def run(data: CallData) -> bytes:
    """rounds (4) ‖ state (64) ‖ block (128) ‖ offsets (16) ‖ final flag (1) → new state (64)."""
    if len(data) != _INPUT_BYTES:
        raise InvalidInput("invalid input length")
    final = int.from_bytes(data[212:], "big")
    if final > 1:
        raise InvalidInput("invalid final flag")
    rounds = int.from_bytes(data[:4], "big")
    words = _WORDS.unpack(data[4:212])
    output: bytes = compress(rounds, words[:8], words[8:24], words[24:], bool(final))
    return output
