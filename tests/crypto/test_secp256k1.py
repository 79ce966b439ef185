"""libsecp256k1 gives the bytes of eth-keys' Python code, and refuses the same signatures."""

import random
from itertools import product

import pytest
from eth_keys.backends.native import ecdsa
from eth_keys.exceptions import BadSignature

from quarkparsec.crypto import secp256k1
from quarkparsec.crypto.signatures import CURVE_ORDER

EDGES = [
    each.to_bytes(32)
    for each in (0, 1, 2, 5, CURVE_ORDER // 2 + 1, CURVE_ORDER - 1, CURVE_ORDER, 2**256 - 1)
]


def test_keys_and_signatures_are_those_of_eth_keys():
    source = random.Random(1)
    for key in (*EDGES[1:6], *(source.randbytes(32) for _ in range(20))):
        digest, public = source.randbytes(32), ecdsa.private_key_to_public_key(key)
        parity, r, s = ecdsa.ecdsa_raw_sign(digest, key)
        signature = r.to_bytes(32) + s.to_bytes(32) + bytes((parity,))
        assert secp256k1.public_key_of(key) == public
        assert secp256k1.signer_of(key)(digest) == signature
        assert secp256k1.recover_public_key(digest, signature) == public


def recovered_by_eth_keys(digest, r, s, parity):
    try:
        return ecdsa.ecdsa_raw_recover(digest, (parity, int.from_bytes(r), int.from_bytes(s)))
    except BadSignature:
        return None


@pytest.mark.slow
def test_invalid_and_random_signatures_get_the_same_verdict_as_from_eth_keys():
    source = random.Random(2)
    drawn = [[source.randbytes(32) for _ in range(3)] for _ in range(200)]
    at_infinity = (7 * 11).to_bytes(32), secp256k1.public_key_of(b"\7")[:32], (11).to_bytes(32)
    verdicts = set()
    in_range = EDGES[1:6]  # callers refuse the others
    edges = product(EDGES, in_range, in_range)
    for (digest, r, s), parity in product([*edges, *drawn, at_infinity], range(2)):
        found = secp256k1.recover_public_key(digest, r + s + bytes((parity,)))
        assert recovered_by_eth_keys(digest, r, s, parity) == found
        verdicts.add(found is None)
    assert verdicts == {False, True}


@pytest.mark.parametrize("key", [b"", bytes(32), CURVE_ORDER.to_bytes(32), b"\1" * 33])
def test_the_library_gets_no_invalid_key(key):
    for use in secp256k1.public_key_of, secp256k1.signer_of:
        with pytest.raises(ValueError, match="private key"):
            use(key)


@pytest.mark.parametrize("number", [EDGES[0], *EDGES[6:]])
def test_the_library_recovers_no_key_from_a_number_out_of_range(number):
    for r, s in (number, EDGES[1]), (EDGES[1], number):
        assert secp256k1.recover_public_key(EDGES[1], r + s + bytes(1)) is None


def test_the_library_signs_no_short_hash():
    with pytest.raises(ValueError, match="32 bytes"):
        secp256k1.signer_of(EDGES[1])(bytes(31))
