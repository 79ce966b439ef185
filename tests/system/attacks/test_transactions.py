"""Every kind of invalid transaction is refused with the error that wallets look for, and costs nothing."""

import random
from typing import Final

import pytest

from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.jsonrpc.rpc_error import SERVER_ERROR
from tests.system.attacks.bodies import request
from tests.system.attacks.forging import (
    ALICE,
    GWEI,
    KEYS,
    typed,
)
from tests.system.attacks.refused_transactions import REFUSED, VALID
from tests.system.attacks.target import Target

pytestmark = pytest.mark.processes

POOR: Final = bytes(31) + b"\x01"


def submit(target: Target, raw: bytes) -> tuple[int, str]:
    """Send a transaction that must be refused. Returns the error's code and message."""
    return target.refusal("eth_sendRawTransaction", "0x" + raw.hex())


@pytest.mark.parametrize("name", list(REFUSED))
def test_an_invalid_transaction_is_refused_with_the_error_that_wallets_know(
    target: Target, name: str
) -> None:
    raw, expected = REFUSED[name]
    code, words = submit(target, raw)
    assert code == SERVER_ERROR
    assert expected in words
    assert len(words) < 300


def test_an_account_without_money_cannot_pay(target: Target) -> None:
    raw = typed(key=POOR, to=bytes(recipient_of(POOR)), value=0)
    assert "insufficient funds" in submit(target, raw)[1]


def test_each_invalid_transaction_of_a_batch_gets_its_own_error(target: Target) -> None:
    raws = [raw for raw, _ in REFUSED.values() if len(raw) < 1_000]
    body = b",".join(request("eth_sendRawTransaction", ["0x" + raw.hex()]) for raw in raws)
    answers = target.post(b"[" + body + b"]").json()
    assert len(answers) == len(raws)
    assert {answer["error"]["code"] for answer in answers} == {SERVER_ERROR}


def test_a_transaction_with_a_changed_byte_is_refused(target: Target) -> None:
    """The changed transaction seems to come from another account, which has no money, so it is refused."""
    chance = random.Random(3)
    for _ in range(300):
        changed = bytearray(VALID)
        changed[chance.randrange(len(changed))] ^= 1 << chance.randrange(8)
        assert submit(target, bytes(changed))[0] == SERVER_ERROR


def test_random_bytes_are_refused(target: Target) -> None:
    chance = random.Random(4)
    for _ in range(300):
        start = chance.choice((b"\x01", b"\x02", b"\x04", b"\xf8\x6b", b"\xc8", b""))
        code, _ = submit(target, start + chance.randbytes(chance.randrange(200)))
        assert code == SERVER_ERROR


def test_a_transaction_is_accepted_once_and_replaced_only_for_a_higher_fee(target: Target) -> None:
    sender = KEYS[6]
    to = bytes(recipient_of(sender))
    first = typed(key=sender, to=to, nonce=5)  # after a gap: it waits
    assert "result" in target.request("eth_sendRawTransaction", "0x" + first.hex())
    assert "already known" in submit(target, first)[1]
    dearer = typed(key=sender, to=to, nonce=5, fee_cap=105 * GWEI)
    assert "replacement transaction underpriced" in submit(target, dearer)[1]


def test_the_account_that_signed_all_of_them_is_unchanged(target: Target) -> None:
    alice = "0x" + recipient_of(ALICE).hex()
    assert target.request("eth_getTransactionCount", alice, "pending")["result"] == "0x0"
    assert target.request("eth_getBalance", alice, "latest")["result"] == hex(10_000 * 10**18)
