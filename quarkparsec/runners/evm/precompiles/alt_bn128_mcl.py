"""Arithmetic on alt_bn128 by mcl, from the wheel `mclbn256`, through ctypes.

Points are encoded as in EIP-196 and 197. The caller has checked those of G1. The package's own classes only support
another curve, so its C functions are called directly, with little-endian numbers.
"""

from collections.abc import Callable, Sequence
from ctypes import (
    CFUNCTYPE,
    PYFUNCTYPE,
    addressof,
    c_char_p,
    c_int,
    c_size_t,
    c_uint64,
    c_void_p,
    create_string_buffer,
)
from typing import Any, Final

from mclbn256.mclbn256 import MCLBN_COMPILED_TIME_VAR, lib

from quarkparsec.errors import InvalidInput, invariant

_COORDINATE_BYTES: Final = 32

_ALT_BN128: Final = 4
"""mcl's number for the curve (MCL_BN_SNARK1)."""
_AFFINE: Final = 4096
"""mcl's number for the encoding x ‖ y (IoEcAffineSerialize)."""
_DECIMAL: Final = 10
"""mcl's number for the encoding `1 x y`, in decimal."""

_G1_BYTES: Final = 64
_G2_BYTES: Final = 128
_INFINITY: Final = bytes(_G1_BYTES)
_PAIRS_WITH_GIL_MAX: Final = 16
"""The most pairs that are computed while holding the GIL. More take over 5 ms."""

_Scalar = c_uint64 * 4
_G1 = c_uint64 * 12
_G2 = c_uint64 * 24
_Product = c_uint64 * 48


def _function(
    name: str, result: Any, *arguments: Any, kind: Any = PYFUNCTYPE
) -> Callable[..., Any]:
    """Return a function of mcl, which keeps the GIL unless `kind` is CFUNCTYPE.

    Most calls take microseconds, and a thread that releases the lock may wait 5 ms to get it back. A PyDLL on the
    same handle won't do: Python 3.14.1 to 3.14.3 ignore its `handle`.
    """
    function: Callable[..., Any] = kind(result, *arguments)((name, lib))
    return function


_read_coordinate: Final = _function("mclBnFp_setLittleEndian", c_int, c_void_p, c_char_p, c_size_t)
_read_g1: Final = _function("mclBnG1_setStr", c_int, c_void_p, c_char_p, c_size_t, c_int)
_read_g2: Final = _function("mclBnG2_setStr", c_int, c_void_p, c_char_p, c_size_t, c_int)
_write_g1: Final = _function("mclBnG1_getStr", c_size_t, c_void_p, c_size_t, c_void_p, c_int)
_read_scalar: Final = _function("mclBnFr_setLittleEndianMod", c_int, c_void_p, c_char_p, c_size_t)
_multiply: Final = _function("mclBnG1_mul", None, c_void_p, c_void_p, c_void_p)
_PAIR_ARGUMENTS: Final = (c_void_p, c_void_p, c_void_p, c_size_t)
_pair: Final = _function("mclBn_millerLoopVec", None, *_PAIR_ARGUMENTS)
_pair_without_gil: Final = _function("mclBn_millerLoopVec", None, *_PAIR_ARGUMENTS, kind=CFUNCTYPE)
_finish: Final = _function("mclBn_finalExp", None, c_void_p, c_void_p)
_is_one: Final = _function("mclBnGT_isOne", c_int, c_void_p)
_start: Final = _function("mclBn_init", c_int, c_int, c_int)

invariant(_start(_ALT_BN128, MCLBN_COMPILED_TIME_VAR) == 0, "mcl knows alt_bn128")
_function("mclBn_verifyOrderG2", None, c_int)(1)

_GENERATOR: Final = _G1()
"""The point (1, 2)."""
_read_g1(_GENERATOR, b"1 1 2", 5, _DECIMAL)


def multiply(point: bytes, scalar: bytes) -> bytes:
    """Return a point of G1 times a big-endian number of 32 bytes."""
    product, factor = _decode_g1(point), _Scalar()
    _read_scalar(factor, scalar[::-1], 32)
    _multiply(product, product, factor)
    return _encode_g1(product)


def is_product_one(firsts: Sequence[bytes], seconds: Sequence[bytes]) -> bool:
    """Return whether the product of the pairings is one. Raises InvalidInput unless all `seconds` are in G2."""
    count, product = len(firsts), _Product()
    in_g1 = (_G1 * count)(*map(_decode_g1, firsts))
    in_g2 = (_G2 * count)(*map(_decode_g2, seconds))
    (_pair if count <= _PAIRS_WITH_GIL_MAX else _pair_without_gil)(product, in_g1, in_g2, count)
    _finish(product, product)
    return bool(_is_one(product))


def _decode_g1(data: bytes) -> Any:
    if data == _INFINITY:
        return _G1()
    point = _G1.from_buffer_copy(_GENERATOR)  # its third coordinate is 1 in mcl's own form
    _read_coordinate(point, data[31::-1], _COORDINATE_BYTES)
    _read_coordinate(addressof(point) + _COORDINATE_BYTES, data[:31:-1], _COORDINATE_BYTES)
    return point


def _decode_g2(data: bytes) -> Any:
    """Decode a point of G2 for mcl. Raises InvalidInput unless it is in G2.

    The imaginary parts come first in `data`, so reversing the bytes of an Fp² element also puts its parts in mcl's
    order.
    """
    point = _G2()
    if _read_g2(point, data[63::-1] + data[:63:-1], _G2_BYTES, _AFFINE):
        raise InvalidInput("malformed point")
    return point


def _encode_g1(point: Any) -> bytes:
    buffer = create_string_buffer(_G1_BYTES + 1)  # mcl appends a zero byte
    _write_g1(buffer, _G1_BYTES, point, _AFFINE)
    written = buffer.raw
    return written[31::-1] + written[63:31:-1]
