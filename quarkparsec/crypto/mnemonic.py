"""Derives keys from a mnemonic as wallets do: BIP-39 seed, BIP-32 derivation, path m/44'/60'/0'/0/i.

This is only for the well-known test mnemonic of development chains, whose keys are public.
"""

import hashlib
import hmac
from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import public_key_of
from quarkparsec.crypto.signatures import CURVE_ORDER
from quarkparsec.types import Recipient

TEST_MNEMONIC: Final = "test test test test test test test test test test test junk"
"""The mnemonic of the test accounts. anvil and hardhat use it, too."""

TEST_ACCOUNTS: Final = 10
"""How many accounts of TEST_MNEMONIC are funded on development chains."""

_SEED_ROUNDS: Final = 2048
_HARDENED: Final = 2**31
_ACCOUNT_PATH: Final = (_HARDENED + 44, _HARDENED + 60, _HARDENED, 0)


def derive_keys(mnemonic: str, count: int) -> list[bytes]:
    """Derive the first `count` private keys of `mnemonic`, 32 bytes each."""
    seed = hashlib.pbkdf2_hmac("sha512", mnemonic.encode(), b"mnemonic", _SEED_ROUNDS)
    node = hmac.digest(b"Bitcoin seed", seed, "sha512")
    for index in _ACCOUNT_PATH:
        node = _child(node, index)
    return [_child(node, index)[:32] for index in range(count)]


def recipient_of(private_key: bytes) -> Recipient:
    """Return the address of the account with `private_key`."""
    return Recipient(keccak(public_key_of(private_key))[12:])


def _child(node: bytes, index: int) -> bytes:
    """Derive the private child `index` of `node` (BIP-32). A node is key ‖ chain code."""
    key, chain_code = node[:32], node[32:]
    data = (
        b"\0" + key if index >= _HARDENED else _compressed(public_key_of(key))
    ) + index.to_bytes(4, "big")
    digest = hmac.digest(chain_code, data, "sha512")
    tweaked = (int.from_bytes(digest[:32], "big") + int.from_bytes(key, "big")) % CURVE_ORDER
    return tweaked.to_bytes(32, "big") + digest[32:]


def _compressed(public_key: bytes) -> bytes:
    """Return `public_key` in SEC 1's compressed form: the parity of y, and x."""
    return bytes((2 + public_key[-1] % 2,)) + public_key[:32]
