"""MODEXP at 0x05: base^exponent mod modulus (EIP-198), with a native library.

Each number has at most 1,024 bytes (EIP-7823). Longer ones aren't in use, and the limit bounds the time of a single
call: with all the gas of a block, it takes a tenth of a second.
"""

from typing import Final

from gmpy2 import context, powmod

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.evm.call_data import CallData

MODEXP_NUMBER_BYTES_MAX: Final = 1024
"""EIP-7823: the size of base, exponent and modulus. The longest RSA keys in use have half of it."""

_HEADER_BYTES: Final = 96
_GAS_MIN: Final = 200
_OSAKA_GAS_MIN: Final = 500

_LONG: Final = 256 * 256
"""If exponent × modulus (in bytes) is larger than this, a call takes over 3 ms, and other threads run meanwhile. That
isn't worth it for shorter calls, because a thread that releases the GIL may wait 5 ms to get it back."""


def gas(data: CallData) -> int:
    """Return the price before Osaka (EIP-2565)."""
    words, iterations = _work(data, iterations_per_byte=8)
    return max(_GAS_MIN, words * words * iterations // 3)


def osaka_gas(data: CallData) -> int:
    """Return the price since Osaka (EIP-7883)."""
    words, iterations = _work(data, iterations_per_byte=16)
    complexity = 16 if words <= 4 else 2 * words * words
    return max(_OSAKA_GAS_MIN, complexity * iterations)


def _work(data: CallData, iterations_per_byte: int) -> tuple[int, int]:
    """Return how many words of 8 bytes are multiplied, and how often. Only the exponent's first 32 bytes are read."""
    base_size, exponent_size, modulus_size = _sizes(data)
    head = _number(data, _HEADER_BYTES + base_size, min(exponent_size, 32))
    iterations = max(head.bit_length() - 1, 0) + iterations_per_byte * max(exponent_size - 32, 0)
    return (max(base_size, modulus_size) + 7) // 8, max(iterations, 1)


def run(data: CallData) -> bytes:
    """Compute the modular power. The input is three sizes of 32 bytes each, then the three numbers. The result has
    as many bytes as the modulus.
    """
    base_size, exponent_size, modulus_size = sizes = _sizes(data)
    if max(sizes) > MODEXP_NUMBER_BYTES_MAX:
        raise InvalidInput("one or more of base/exponent/modulus length exceeded 1024 bytes")
    exponent_start = _HEADER_BYTES + base_size
    modulus_start = exponent_start + exponent_size
    modulus = _number(data, modulus_start, modulus_size)
    if modulus == 0:
        return bytes(modulus_size)
    base = _number(data, _HEADER_BYTES, base_size)
    exponent = _number(data, exponent_start, exponent_size)
    if exponent_size * modulus_size <= _LONG:
        result = powmod(base, exponent, modulus)
    else:
        with context(allow_release_gil=True):
            result = powmod(base, exponent, modulus)
    return int(result).to_bytes(modulus_size, "big")


def _sizes(data: CallData) -> tuple[int, int, int]:
    return _number(data, 0, 32), _number(data, 32, 32), _number(data, 64, 32)


def _number(data: CallData, start: int, size: int) -> int:
    """Return the number in `size` bytes from `start`. Past the end of the input, there are zeros."""
    part = data[start : start + size]
    return int.from_bytes(part, "big") << 8 * (size - len(part))
