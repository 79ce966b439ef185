"""txpool_*: the pools of all shards together."""

import pytest

from quarkparsec.jsonrpc.methods import txpool
from tests.jsonrpc.accounts import ALICE, BOB, sign

SENDER = ALICE.address.lower()


@pytest.fixture
def door(door):
    """Alice's nonce is 6, so the last transaction has to wait for number 8."""
    for nonce in (6, 7, 9):
        door.request("eth_sendRawTransaction", "0x" + sign(nonce=nonce).hex())
    return door


def test_the_status_has_the_numbers_of_executable_and_of_other_transactions(door) -> None:
    assert door.request("txpool_status") == {"pending": "0x2", "queued": "0x1"}


def test_the_content_is_sorted_by_sender_and_nonce(door) -> None:
    content = door.request("txpool_content")
    assert {part: list(content[part][SENDER]) for part in content} == {
        "pending": ["6", "7"],
        "queued": ["9"],
    }
    assert content["pending"][SENDER]["7"]["nonce"] == "0x7"
    assert content["pending"][SENDER]["7"]["blockHash"] is None


def test_the_content_from_one_sender_has_no_others(door) -> None:
    content = door.request("txpool_content")
    ours = {part: content[part][SENDER] for part in content}
    assert door.request("txpool_contentFrom", SENDER) == ours
    assert door.request("txpool_contentFrom", "0x" + BOB.hex()) == {"pending": {}, "queued": {}}


def test_an_inspection_has_a_line_for_each_transaction(door) -> None:
    line = f"0x{BOB.hex()}: 1 wei + 21000 gas × 10000000000 wei"
    assert door.request("txpool_inspect") == {
        "pending": {SENDER: {"6": line, "7": line}},
        "queued": {SENDER: {"9": line}},
    }


def test_a_pool_that_is_too_large_for_an_answer_is_refused(
    door, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(txpool, "TXPOOL_BYTES_MAX", 3 * len(sign()) - 1)
    error = door.refusal("txpool_content")
    assert error["code"] == -32005
    assert "ask for those of one sender" in error["message"]
