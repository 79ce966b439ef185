"""ECRECOVER at 0x01: the signer of a hash (Yellow Paper, appendix E.1).

Unlike in a transaction's signature, s may be high. An invalid signature isn't an error: the output is empty.
"""

from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import recover_public_key
from quarkparsec.crypto.signatures import CURVE_ORDER
from quarkparsec.runners.evm.call_data import CallData


def run(data: CallData) -> bytes:
    """Recover the signer from hash ‖ v ‖ r ‖ s, 32 bytes each. Returns it as a word, or b"" for an invalid
    signature.
    """
    data = data[:128].ljust(128, b"\x00")
    v = int.from_bytes(data[32:64], "big")
    r = int.from_bytes(data[64:96], "big")
    s = int.from_bytes(data[96:128], "big")
    if v not in (27, 28) or not 0 < r < CURVE_ORDER or not 0 < s < CURVE_ORDER:
        return b""
    key = recover_public_key(data[:32], data[64:128] + bytes((v - 27,)))
    return b"" if key is None else keccak(key)[12:].rjust(32, b"\x00")
