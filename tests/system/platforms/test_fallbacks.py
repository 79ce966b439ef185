"""Without its native library, each function gives the same bytes, and refuses the same inputs."""

import random
import sys
from collections.abc import Callable
from importlib.util import find_spec, module_from_spec
from types import ModuleType
from typing import Any, Final

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from quarkparsec.crypto import keccak, secp256k1
from quarkparsec.crypto.signatures import CURVE_ORDER
from quarkparsec.errors import InvalidInput
from quarkparsec.primitives import libraries
from quarkparsec.runners.evm import precompiles
from quarkparsec.runners.evm.precompiles import alt_bn128, alt_bn128_py_ecc, blake2f
from tests.runners.evm.precompiles.alt_bn128_points import INFINITY, g1, g2, twist_points, word

ORDER: Final = alt_bn128_py_ecc.curve.curve_order
P: Final = alt_bn128.FIELD_MODULUS

scalars = st.integers(1, CURVE_ORDER - 1)
hashes = st.binary(min_size=32, max_size=32)


def without(library: str, module: ModuleType) -> Any:
    """A second copy of a module, imported as on a machine that lacks the library."""
    pytest.importorskip(library, reason=f"there is no {library} to compare with")
    spec = find_spec(module.__name__)
    assert spec is not None
    assert spec.loader is not None
    copy = module_from_spec(spec)
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in sys.modules if name.split(".")[0] == library]:
            patch.setitem(sys.modules, name, None)
        patch.delitem(sys.modules, f"{precompiles.__name__}.alt_bn128_mcl", raising=False)
        patch.delattr(precompiles, "alt_bn128_mcl", raising=False)
        patch.setattr(libraries, "FAILURES", {})
        spec.loader.exec_module(copy)
    return copy


def outcome(function: Callable[[bytes], bytes], data: bytes) -> bytes | str:
    try:
        return function(data)
    except InvalidInput as error:
        return str(error)


@pytest.fixture(scope="module")
def slow_keccak() -> Any:
    copy = without("sha3", keccak)
    assert copy.keccak_256 is not keccak.keccak_256
    return copy


@pytest.fixture(scope="module")
def slow_secp256k1() -> Any:
    copy = without("btclib_secp256k1", secp256k1)
    assert not hasattr(copy, "lib")
    return copy


@pytest.fixture(scope="module")
def slow_blake2f() -> Any:
    copy = without("blake2b", blake2f)
    assert copy.compress is not blake2f.compress
    return copy


@pytest.fixture(scope="module")
def slow_bn128() -> Any:
    copy = without("mclbn256", alt_bn128)
    assert copy.arithmetic is alt_bn128_py_ecc is not alt_bn128.arithmetic
    return copy


def test_keccak_is_the_same_across_its_block_boundaries(slow_keccak: Any) -> None:
    for length in range(3 * 136):
        data = random.Random(length).randbytes(length)
        for kind in (bytes, bytearray, memoryview):
            assert slow_keccak.keccak(kind(data)) == keccak.keccak(data)


@settings(max_examples=25)
@given(secret=scalars, digest=hashes)
@example(secret=1, digest=bytes(32))
@example(secret=CURVE_ORDER - 1, digest=b"\xff" * 32)
def test_the_fallback_gives_the_same_keys_and_signatures(
    slow_secp256k1: Any, secret: int, digest: bytes
) -> None:
    key = word(secret)
    signature, public = secp256k1.signer_of(key)(digest), secp256k1.public_key_of(key)
    assert slow_secp256k1.signer_of(key)(digest) == signature
    assert slow_secp256k1.public_key_of(key) == public
    assert slow_secp256k1.recover_public_key(digest, signature) == public


@settings(max_examples=60)
@given(digest=hashes, r=scalars, s=scalars, parity=st.integers(0, 1))
@example(digest=word(CURVE_ORDER), r=1, s=CURVE_ORDER - 1, parity=1)
@example(digest=bytes(32), r=5, s=1, parity=0)  # no point has this x
def test_any_signature_recovers_the_same_key_or_none(
    slow_secp256k1: Any, digest: bytes, r: int, s: int, parity: int
) -> None:
    signature = word(r) + word(s) + bytes((parity,))
    expected = secp256k1.recover_public_key(digest, signature)
    assert slow_secp256k1.recover_public_key(digest, signature) == expected


def test_a_signature_of_the_point_at_infinity_has_no_key(slow_secp256k1: Any) -> None:
    """With R = kG and the hash sk, the key (sR - hash·G)/r vanishes. With -R, the sum is a doubling."""
    k, s = 7, 11
    point = secp256k1.public_key_of(word(k))
    for parity in (0, 1):
        signature = point[:32] + word(s) + bytes((parity,))
        expected = secp256k1.recover_public_key(word(s * k), signature)
        assert (expected is None) == (parity == point[-1] % 2)
        assert slow_secp256k1.recover_public_key(word(s * k), signature) == expected


@settings(max_examples=60)
@given(rounds=st.integers(0, 25), words=st.binary(min_size=208, max_size=208), final=st.booleans())
@example(rounds=12, words=b"\xff" * 208, final=True)
def test_the_fallback_computes_the_same_blake2f(
    slow_blake2f: Any, rounds: int, words: bytes, final: bool
) -> None:
    data = rounds.to_bytes(4, "big") + words + bytes((final,))
    assert slow_blake2f.run(data) == blake2f.run(data)


def test_the_fallback_computes_the_same_products_on_alt_bn128(slow_bn128: Any) -> None:
    points = [INFINITY, g1(1), g1(-1), g1(2**200 + 3), word(1) + word(1), word(P) + word(0)]
    for point in points:
        for data in (point + word(n) for n in (0, 1, 2, ORDER - 1, ORDER, ORDER + 1, 2**256 - 1)):
            assert outcome(slow_bn128.multiply, data) == outcome(alt_bn128.multiply, data)


def test_the_fallback_computes_the_same_pairings(slow_bn128: Any) -> None:
    x, y, _ = twist_points(1)[0]
    outside_g2 = b"".join(map(word, (*x.coeffs[::-1], *y.coeffs[::-1])))
    too_large = g2(1)[:96] + word(int.from_bytes(g2(1)[96:], "big") + P)
    inputs = [
        b"",
        g1(15) + g2(1) + g1(-3) + g2(5),
        INFINITY + g2(3) + g1(3) + bytes(128) + g1(1) + g2(1),
        INFINITY + outside_g2,
        g1(1) + too_large,
        g1(1) + word(P) + bytes(96),
        g1(1) + bytes(127) + b"\x01",
    ]
    expected = [outcome(alt_bn128.pairing, data) for data in inputs]
    assert set(expected) == {word(0), word(1), "malformed point"}
    assert [outcome(slow_bn128.pairing, data) for data in inputs] == expected
