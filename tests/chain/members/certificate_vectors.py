"""Certificates that every verifier must accept or refuse, by docs/internals/specification/signatures.md."""

from itertools import permutations

from eth_account import Account
from eth_account.messages import encode_defunct

from quarkparsec.crypto.signatures import CURVE_ORDER

GENESIS_HASH, BLOCK_HASH = bytes(range(32)), bytes(range(224, 256))
SINCE, NUMBER, THRESHOLD = 10, 1_024, 2
CHAIN = f"QuarkParsec chain 0x{GENESIS_HASH.hex()}"
TEXT = f"{CHAIN}, members of block {SINCE}: checked block {NUMBER}, 0x{BLOCK_HASH.hex()}"
*MEMBERS, APPROVER, STRANGER = (Account.from_key(bytes([key]) * 32) for key in range(1, 6))
"""The approver is the first member's."""


def _signed(account, text=TEXT):
    return bytes(account.sign_message(encode_defunct(text=text)).signature)


def _twin(signature):
    """Make the signature with a high s that recovers to the same signer."""
    high = CURVE_ORDER - int.from_bytes(signature[32:64])
    return signature[:32] + high.to_bytes(32) + bytes([27 + 28 - signature[64]])


def _bad_signatures(member):
    good = _signed(member)
    r, s, v = good[:32], good[32:64], good[64:]
    yield "a high s", _twin(good)
    for wrong in sorted({0, 1, 26, 27, 28, 29, 30, 37, 38, 255} - {*v}):
        yield f"v = {wrong}", r + s + bytes([wrong])
    for name, wrong in {"0": 0, "the order": CURVE_ORDER, "2^256 - 1": 2**256 - 1}.items():
        yield f"r = {name}", wrong.to_bytes(32) + s + v
        yield f"s = {name}", r + wrong.to_bytes(32) + v
    yield "an r that is on no point", (5).to_bytes(32) + s + v
    yield "only zeros", bytes(65)
    for length in (0, 64, 66, 130):
        yield f"{length} bytes", (2 * good)[:length]
    yield "a stranger", _signed(STRANGER)
    yield "an approver", _signed(APPROVER)
    yield "another chain", _signed(member, TEXT.replace(GENESIS_HASH.hex(), BLOCK_HASH.hex()))
    yield "other members", _signed(member, TEXT.replace(f"{SINCE}:", "0:"))
    yield "another number", _signed(member, TEXT.replace(f"{NUMBER},", "1,"))
    yield "another hash", _signed(member, TEXT.replace(BLOCK_HASH.hex(), GENESIS_HASH.hex()))


def _signature_lists():
    good = first, second, third = list(map(_signed, MEMBERS))
    for count in range(len(good) + 1):
        for order in permutations(range(len(good)), count):
            yield f"members {order}", [good[place] for place in order], count >= THRESHOLD
    for name, bad in _bad_signatures(MEMBERS[0]):
        yield f"{name}, first", [bad, second], False
        yield f"{name}, last", [second, bad], False
        yield f"{name}, after enough good ones", [second, third, bad], False
    yield "one member twice", [first, first], False
    yield "one member twice, around another", [first, second, first], False
    yield "a signature and its twin", [first, _twin(first)], False
    yield "two signatures as one", [first + second], False
    yield "a byte in the wrong signature", [first[:64], first[64:] + second], False
    yield "66 signatures", 22 * good, False


_LISTS = list(_signature_lists())
CERTIFICATES = {
    name: {
        "number": hex(NUMBER),
        "hash": f"0x{BLOCK_HASH.hex()}",
        "membersSince": hex(SINCE),
        "signatures": [f"0x{signature.hex()}" for signature in signatures],
    }
    for name, signatures, _ in _LISTS
}
"""Answers of `qp_getCertificate`, by their names."""
VALID = {name for name, _, is_valid in _LISTS if is_valid}
