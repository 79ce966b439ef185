"""Transactions that a node must refuse, each with its reason."""

from typing import Final

from tests.system.attacks.forging import GWEI, ORDER, legacy, typed, unsigned

VALID: Final = typed()

REFUSED: Final[dict[str, tuple[bytes, str]]] = {
    # who signed it, and for where
    "unprotected": (legacy(chain_id=None), "only replay-protected (EIP-155) transactions allowed"),
    "high s": (typed(high_s=True), "invalid transaction v, r, s values"),
    "r is zero": (unsigned(0, 0, 1), "invalid transaction v, r, s values"),
    "s is zero": (unsigned(0, 1, 0), "invalid transaction v, r, s values"),
    "r is the order": (unsigned(0, ORDER, 1), "invalid transaction v, r, s values"),
    "parity two": (unsigned(2, 1, 1), "invalid transaction v, r, s values"),
    "r is no coordinate": (unsigned(0, 5, 1), "invalid signature"),
    "another chain": (typed(chain_id=1), "invalid chain id"),
    "another chain, legacy": (legacy(chain_id=1), "invalid chain id"),
    "chain id zero": (typed(chain_id=0), "invalid chain id"),
    "a huge chain id": (legacy(chain_id=2**63), "invalid chain id"),
    # what it is
    "a blob transaction": (b"\x03" + VALID[1:], "transaction type not supported"),
    "type five": (b"\x05" + VALID[1:], "transaction type not supported"),
    "type 127": (b"\x7f" + VALID[1:], "transaction type not supported"),
    "oversized": (typed(data=bytes(131_072), gas=30_000_000), "oversized data"),
    "init code too long": (
        typed(to=b"", data=b"\x01" * 49_153, gas=30_000_000),
        "max initcode size exceeded",
    ),
    "delegation without one": (typed(4, extra=([],)), "empty auth list"),
    "delegation that creates": (
        typed(4, to=b"", extra=([[b"", bytes(20), b"", b"", b"\x01", b"\x01"]],)),
        "cannot be used to create contract",
    ),
    # nonce, gas and fees
    "the last nonce": (typed(nonce=2**64 - 1), "nonce has max value"),
    "a nonce of 65 bits": (typed(nonce=2**64), "rlp: "),
    "a tip above the cap": (typed(tip=200 * GWEI), "max priority fee per gas higher than max fee"),
    "fees beyond 256 bits": (typed(fee_cap=2**256 - 1), "insufficient funds"),
    "a fee of 257 bits": (typed(fee_cap=2**256), "rlp: "),
    "gas of 65 bits": (typed(gas=2**64), "rlp: "),
    "more gas than a block": (typed(gas=2**64 - 1), "exceeds block gas limit"),
    "too little gas": (typed(gas=20_999), "intrinsic gas too low"),
    "no gas": (typed(gas=0), "intrinsic gas too low"),
    "too little gas for data": (typed(data=b"\x01" * 1_000, gas=37_100), "floor data gas cost"),
    "more value than money": (typed(value=10**30), "insufficient funds"),
    "the largest value": (typed(value=2**256 - 1), "insufficient funds"),
    # bytes
    "nothing": (b"", "typed transaction too short"),
    "a type and no more": (b"\x02", "rlp: "),
    "an empty list": (b"\xc0", "rlp: "),
    "trailing bytes": (VALID + b"\x00", "rlp: "),
    "a byte missing": (VALID[:-1], "rlp: "),
    "leading zeros": (typed(nonce=b"\x00\x01"), "rlp: "),
    "a list as nonce": (typed(nonce=[]), "rlp: "),
    "a list as data": (typed(data=[b"\x01"]), "rlp: "),
    "a destination of 19 bytes": (typed(to=bytes(19)), "rlp: "),
    "bytes as access list": (typed(access_list=b"\x01"), "rlp: "),
    "an access list of odd shape": (typed(access_list=[[bytes(20)]]), "rlp: "),
    "a slot of 31 bytes": (typed(access_list=[[bytes(20), [bytes(31)]]]), "rlp: "),
    "a field too many": (typed(extra=(b"",)), "rlp: "),
    "lists without end": (b"\x02" + b"\xc1" * 50_000, "rlp: "),
    "a length of eight bytes": (b"\xff" + b"\xff" * 8, "rlp: "),
    "the long form of a short list": (b"\x02\xf8\x01\x80", "rlp: "),
}
