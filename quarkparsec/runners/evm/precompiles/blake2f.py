"""BLAKE2F at 0x09: the compression function of BLAKE2b (EIP-152), by blake2b-py, or in Python by py-evm."""

from struct import unpack
from typing import Final

from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.libraries import OptionalLibrary
from quarkparsec.runners.evm.call_data import CallData

_INPUT_BYTES: Final = 213

with OptionalLibrary("blake2b") as _library:
    from blake2b import decode_and_compress as compress

    compress(bytes(_INPUT_BYTES))

if _library.failure:
    from eth._utils.blake2.compression import blake2b_compress

    def compress(data: bytes) -> bytes:
        """Return the new state for a valid input."""
        rounds, words = int.from_bytes(data[:4], "big"), unpack("<26Q", data[4:212])
        return bytes(blake2b_compress(rounds, words[:8], words[8:24], words[24:], bool(data[212])))


def gas(data: CallData) -> int:
    """Return the price: one gas for each round. The first four bytes are the number of rounds."""
    return int.from_bytes(data[:4], "big") if len(data) == _INPUT_BYTES else 0


def run(data: CallData) -> bytes:
    """Compress: rounds (4) ‖ state (64) ‖ block (128) ‖ offsets (16) ‖ final flag (1) → new state (64)."""
    if len(data) != _INPUT_BYTES:
        raise InvalidInput("invalid input length")
    whole = data[:]
    if whole[-1] > 1:
        raise InvalidInput("invalid final flag")
    output: bytes = compress(whole)
    return output
