"""Whatever the kernel makes of a transaction's bytes, `decode_transaction` makes the same of them."""

import random

import pytest

from quarkparsec.chain import batch_decoding, usual_transactions
from quarkparsec.chain.batch_decoding import decode_usual
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.chain.usual_transactions import UsualTransactions
from quarkparsec.codec import rlp
from quarkparsec.crypto.secp256k1 import recovery_functions
from quarkparsec.crypto.signatures import CURVE_ORDER
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.kernels.buffers import rlp_end
from tests.chain import signed
from tests.chain.signed import CHAIN_ID
from tests.kernels.modes import as_python, in_both_modes
from tests.plants import Symptom, expect
from tests.serializability.violation import blame

pytestmark = pytest.mark.skipif(recovery_functions() is None, reason="needs libsecp256k1")

DIFFERENT = Symptom("the kernel decodes otherwise")
USUAL = [
    sign(data=data, value=value)
    for sign in (signed.sign_legacy, lambda **rest: signed.sign_dynamic_fee(accessList=[], **rest))
    for data, value in ((b"", 0), (b"\1", 1), (b"\x80" * 56, 10**30), (bytes(300), 127))
]
UNUSUAL = [
    signed.sign_dynamic_fee(),
    signed.sign_access_list(),
    signed.sign_set_code(),
    signed.sign_native(),
    signed.sign_legacy(to=b""),
    signed.sign_legacy(chainId=CHAIN_ID << 32 | 5),
    signed.sign_legacy(gasPrice=2**60),
    signed.sign_legacy(data=bytes(40_000)),
    b"",
]


@pytest.fixture(autouse=True)
def even_as_python(monkeypatch):
    monkeypatch.setattr(batch_decoding, "has_machine_code", lambda _: True)


def with_odd_field(dice, raw):
    """The transaction with one field replaced by an edge, or encoded in a way that isn't the shortest."""
    start = int(raw[0] < 0xC0)
    fields = rlp.split_list(raw[start:])
    at = dice.randrange(len(fields))
    value = rlp.decode(fields[at]) or b""
    numbers = [
        0,
        1,
        2,
        27,
        2**56 - 1,
        2**56,
        2**64,
        2**248,
        CURVE_ORDER - int.from_bytes(value[:32]) % CURVE_ORDER,
    ]
    fields[at] = dice.choice(
        [
            *map(rlp.encode_scalar, [*numbers, int.from_bytes(value[:32]) ^ 1]),
            rlp.encode_bytes(b"\0" + value),
            rlp.encode_bytes(value[1:]),
            bytes((0x80 + len(value) % 56,)) + value,
            bytes((0xB8, len(value) % 256)) + value,
            b"\xb9" + len(value).to_bytes(2) + value,
            rlp.wrap_list(fields[at]),
            *[b"\xc0", b"", fields[at] * 2],
        ]
    )
    return raw[:start] + rlp.wrap_list(b"".join(fields))


def compare(seed):
    """Returns how many of some damaged transactions the kernel has decoded."""
    dice, raws = random.Random(seed), []
    for raw in dice.choices(USUAL, k=150):
        at = dice.randrange(len(raw))
        changed = raw[:at] + dice.choice(
            (b"", dice.randbytes(1) + raw[at + 1 :], b"\0" + raw[at:])
        )
        raws += [changed, raw + dice.randbytes(1), with_odd_field(dice, raw)]
    found = decode_usual(raws, CHAIN_ID)
    for raw, transaction in zip(raws, found, strict=True):
        try:
            expected = transaction and decode_transaction(raw, cluster=CHAIN_ID)
        except (InvalidInput, Rejected) as refusal:
            expected = refusal
        if transaction != expected:
            blame(f"the kernel decodes otherwise: {raw.hex()} is {expected!r}")
    return len(found) - found.count(None)


@in_both_modes
def test_usual_transactions_are_decoded_and_all_others_left(mode):
    with mode(UsualTransactions):
        found = decode_usual(USUAL + UNUSUAL, CHAIN_ID)
        assert decode_usual(USUAL, CHAIN_ID + 1) == [None] * len(USUAL)
    expected = [decode_transaction(raw, cluster=CHAIN_ID) for raw in USUAL]
    assert found == expected + [None] * len(UNUSUAL)
    assert {transaction.sender for transaction in expected} == {signed.SENDER}


@pytest.mark.parametrize("seed", range(20))
def test_damaged_transactions_are_left_or_decoded_alike(seed):
    assert 20 < compare(seed) < 250


def is_within(raw, start):
    try:
        return rlp_end(raw, start) > start
    except IndexError:
        return False


@pytest.mark.parametrize(
    ("name", "plant"),
    [("_exceeds", lambda *_: False), ("_is_whole", is_within)],
    ids=["a high s is taken", "any prefix is taken"],
)
def test_damaged_transactions_show_a_mistake_in_the_kernel(name, plant, monkeypatch):
    monkeypatch.setattr(usual_transactions, name, plant)
    with as_python(UsualTransactions):
        expect(DIFFERENT, compare, range(20))
