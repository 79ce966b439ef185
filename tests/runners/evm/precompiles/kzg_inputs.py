"""Inputs for the precompiled contract that checks KZG proofs."""

import hashlib
from functools import cache
from importlib.resources import files
from typing import Any

import ckzg


def ceremony() -> Any:
    return files("eth").joinpath("_utils", "kzg_trusted_setup.txt")


@cache
def setup() -> Any:
    return ckzg.load_trusted_setup(str(ceremony()), 0)


@cache
def opened(value: int) -> bytes:
    """A valid opening of a blob that ends with `value`."""
    blob = bytes(131_071) + bytes((value,))
    commitment = ckzg.blob_to_kzg_commitment(blob, setup())
    z = (5).to_bytes(32, "big")
    proof, y = ckzg.compute_kzg_proof(blob, z, setup())
    return encode(z, y, commitment, proof)


def encode(z: bytes, y: bytes, commitment: bytes, proof: bytes) -> bytes:
    versioned_hash = b"\x01" + hashlib.sha256(commitment).digest()[1:]
    return b"".join([versioned_hash, z, y, commitment, proof])
