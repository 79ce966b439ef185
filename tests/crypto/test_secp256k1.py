"""Both bindings of libsecp256k1 give the bytes of eth-keys' Python code, and refuse the same signatures."""

import random
import sys
from importlib.util import module_from_spec
from itertools import product
from unittest.mock import patch

import pytest
from btclib_secp256k1 import context
from eth_keys.backends.native import ecdsa

from quarkparsec.crypto import secp256k1
from quarkparsec.crypto.signatures import CURVE_ORDER

EDGES = [
    each.to_bytes(32)
    for each in (0, 1, 2, 5, CURVE_ORDER // 2 + 1, CURVE_ORDER - 1, CURVE_ORDER, 2**256 - 1)
]


@pytest.fixture(scope="module")
def btclib():
    """The module as Python 3.14 loads it."""
    copy = module_from_spec(secp256k1.__spec__)
    with patch.object(sys, "version_info", (3, 14)):
        secp256k1.__spec__.loader.exec_module(copy)
    assert (copy.lib, copy._library.failure) == (context.lib, None)
    return copy


def test_keys_and_signatures_are_those_of_eth_keys(btclib):
    source = random.Random(1)
    for key in (*EDGES[1:6], *(source.randbytes(32) for _ in range(20))):
        digest, public = source.randbytes(32), ecdsa.private_key_to_public_key(key)
        parity, r, s = ecdsa.ecdsa_raw_sign(digest, key)
        signature = r.to_bytes(32) + s.to_bytes(32) + bytes((parity,))
        for module in secp256k1, btclib:
            assert module.public_key_of(key) == public
            assert module.signer_of(key)(digest) == signature
            assert module.recover_public_key(digest, signature) == public


def test_invalid_and_random_signatures_get_the_same_verdict_from_both_bindings(btclib):
    source = random.Random(2)
    drawn = [[source.randbytes(32) for _ in range(3)] for _ in range(200)]
    at_infinity = (7 * 11).to_bytes(32), secp256k1.public_key_of(b"\7")[:32], (11).to_bytes(32)
    verdicts = set()
    for (digest, r, s), parity in product(
        [*product(EDGES, repeat=3), *drawn, at_infinity], range(5)
    ):
        found = secp256k1.recover_public_key(digest, r + s + bytes((parity,)))
        assert btclib.recover_public_key(digest, r + s + bytes((parity,))) == found
        verdicts.add(found is None)
    assert verdicts == {False, True}


@pytest.mark.parametrize("key", [b"", bytes(32), CURVE_ORDER.to_bytes(32), b"\1" * 33])
def test_the_library_gets_no_invalid_key(btclib, key):
    for module in secp256k1, btclib:
        for use in module.public_key_of, module.signer_of:
            with pytest.raises(ValueError, match="private key"):
                use(key)


def test_the_library_signs_no_short_hash():
    with pytest.raises(ValueError, match="32 bytes"):
        secp256k1.signer_of(EDGES[1])(bytes(31))
