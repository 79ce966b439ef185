"""qp_*: follow a transaction, from its acknowledgement to its result."""

import time
from contextlib import closing
from unittest.mock import AsyncMock

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.node import TransactionStatus
from quarkparsec.types import Epoch, Fingerprint, ShardId, Stage
from tests.chain.signed import WALLET, sign_native
from tests.jsonrpc.accounts import ALICE, hash_of, sign, text
from tests.jsonrpc.chain import Chain
from tests.jsonrpc.history import NEXT_PAYMENT

UNKNOWN = "0x" + bytes(32).hex()


# --- sending


def test_whoever_sends_learns_the_first_epoch_that_the_transaction_can_be_in(door) -> None:
    before_s = int(time.time())
    sent = door.request("qp_sendRawTransaction", text(NEXT_PAYMENT))
    assert before_s <= int(sent.pop("epochStart"), 16) <= time.time()
    assert sent == {
        "transactionHash": hash_of(NEXT_PAYMENT),
        "stage": "admitted",
        "shardId": hex(int(ALICE.address, 16) % 4),
        "epoch": "0x3",
    }


def test_a_native_transaction_goes_to_the_pool_as_any_other() -> None:
    native = sign_native(value=1)
    funded = {WALLET.address: {"balance": hex(10**18), "shard_key": 9}}
    with closing(Chain(alloc=funded)) as chain:
        door = chain.door()
        assert door.request("qp_sendRawTransaction", text(native))["shardId"] == "0x1"
        waiting = door.request("eth_getTransactionByHash", hash_of(native))
    assert (waiting["type"], waiting["fromKey"], waiting["toKey"]) == ("0x51", "0x9", "0xffffffff")


def test_neighbours_in_a_batch_are_handed_in_together_and_each_gets_its_answer(
    door, chain
) -> None:
    raws, submissions = [sign(nonce=nonce) for nonce in (6, 7)], chain.spy("submit")
    texts = [text(raws[0]), "0x00", text(raws[1]), text(raws[0])]
    answers = door.exchange(
        [
            {"jsonrpc": "2.0", "id": index, "method": "qp_sendRawTransaction", "params": [sent]}
            for index, sent in enumerate(texts)
        ]
    )
    assert submissions.call_count == 1
    hashes = [answer.get("result", {}).get("transactionHash") for answer in answers]
    assert hashes == [text(keccak(raws[0])), None, text(keccak(raws[1])), None]
    assert answers[3]["error"] == {"code": -32000, "message": "already known"}


# --- status


def test_an_unknown_transaction_has_no_status(door) -> None:
    assert door.request("qp_getTransactionStatus", UNKNOWN) is None


@pytest.mark.parametrize(("nonce", "pool"), [(6, "pending"), (7, "queued")])
def test_what_waits_is_admitted_and_has_no_place_yet(door, nonce: int, pool: str) -> None:
    sent = door.request("qp_sendRawTransaction", text(sign(nonce=nonce)))
    assert door.request("qp_getTransactionStatus", sent["transactionHash"]) == {
        "stage": "admitted",
        "shardId": sent["shardId"],
        "epoch": sent["epoch"],
        "pool": pool,
        "reason": None,
        "fingerprint": None,
        "blockHash": None,
        "transactionIndex": None,
    }


def test_who_sends_again_is_told_so_and_the_status_is_the_first_ones(door) -> None:
    raw = text(sign(nonce=9))
    sent = door.request("eth_sendRawTransaction", raw)
    before = door.request("qp_getTransactionStatus", sent)
    for method in ("eth_sendRawTransaction", "qp_sendRawTransaction"):
        assert door.refusal(method, raw) == {"code": -32000, "message": "already known"}
    assert door.request("qp_getTransactionStatus", sent) == before


@pytest.mark.parametrize(("stage", "lane"), [("ordered", 1), ("executed", 2), ("sealed", 3)])
def test_on_its_way_a_transaction_has_a_place_in_the_order_but_in_no_block(
    door, chain, stage, lane
):
    """On a development chain, no request sees these stages."""
    status = TransactionStatus(
        Stage[stage.upper()], ShardId(2), Epoch(3), Fingerprint(3, lane, 5), 7
    )
    chain.node.transaction_status = AsyncMock(return_value=status)
    answer = door.request("qp_getTransactionStatus", UNKNOWN)
    assert (answer["stage"], answer["pool"], answer["fingerprint"]["n"]) == (stage, None, "0x5")
    assert (answer["shardId"], answer["epoch"]) == ("0x2", "0x3")
    assert (answer["blockHash"], answer["transactionIndex"]) == (None, None)


def test_a_refused_transaction_has_a_reason_and_no_place(door, chain) -> None:
    chain.send(NEXT_PAYMENT)
    chain.run(chain.node.drop(keccak(NEXT_PAYMENT)))
    answer = door.request("qp_getTransactionStatus", hash_of(NEXT_PAYMENT))
    assert (answer["stage"], answer["reason"]) == ("refused", "dropped by the chain's owner")
    assert (answer["epoch"], answer["pool"], answer["fingerprint"]) == ("0x3", None, None)


def test_a_committed_transactions_place_is_that_of_the_clusters_view(door) -> None:
    for number in ("0x1", "0x2"):
        for receipt in door.request("eth_getBlockReceipts", number):
            answer = door.request("qp_getTransactionStatus", receipt["transactionHash"])
            assert answer["stage"] == "committed"
            assert answer["epoch"] == answer["fingerprint"]["epoch"] == number
            assert answer["pool"] is None
            for name in ("blockHash", "transactionIndex"):
                assert answer[name] == receipt[name]


# --- logs


def test_every_transaction_is_found_by_its_shard_and_its_fingerprint(door) -> None:
    for number in ("0x1", "0x2"):
        for receipt in door.request("eth_getBlockReceipts", number):
            status = door.request("qp_getTransactionStatus", receipt["transactionHash"])
            found = door.request(
                "qp_getLogsByFingerprint", status["fingerprint"], status["shardId"]
            )
            assert found == {
                "transactionHash": receipt["transactionHash"],
                "shardId": status["shardId"],
                "fingerprint": status["fingerprint"],
                "summary": {
                    "success": receipt["status"] == "0x1",
                    "gasUsed": receipt["gasUsed"],
                    "effectiveGasPrice": receipt["effectiveGasPrice"],
                    "contractAddress": receipt["contractAddress"],
                },
                "logs": receipt["logs"],
            }


def test_the_same_fingerprint_in_another_shard_is_another_transaction(stub_door) -> None:
    first = {"epoch": 2, "lane": 1, "n": 0}
    here, there = (stub_door.request("qp_getLogsByFingerprint", first, shard) for shard in (0, 3))
    assert here["fingerprint"] == there["fingerprint"]
    assert here["transactionHash"] != there["transactionHash"]


@pytest.mark.parametrize(
    ("epoch", "lane", "n", "shard_id"),
    [(2, 1, 2, 3), (2, 2, 0, 3), (2, 3, 0, 3), (2, 1, 0, 1), (0, 1, 0, 0), (3, 1, 0, 0)],
    ids=["beyond the last", "lane 2", "lane 3", "absent shard", "genesis", "future"],
)
def test_what_nobody_has_is_null(stub_door, epoch: int, lane: int, n: int, shard_id: int) -> None:
    fingerprint = {"epoch": hex(epoch), "lane": hex(lane), "n": hex(n)}
    assert stub_door.request("qp_getLogsByFingerprint", fingerprint, shard_id) is None


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ((), "missing value for required argument 0"),
        (({"epoch": 1, "lane": 1, "n": 0},), "missing value for required argument 1"),
        (("0x1", 0), "invalid argument 0: expected an object with epoch, lane and n"),
        (({"epoch": 1, "lane": 1}, 0), "invalid argument 0: a fingerprint without n"),
        (
            ({"epoch": 1, "lane": 1, "n": "0x"}, 0),
            'invalid argument 0: n: hex string "0x"',
        ),
        (
            ({"epoch": 1, "lane": 1, "n": 0}, -1),
            "invalid argument 1: expected a whole number that isn't negative, not -1",
        ),
        (({"epoch": 1, "lane": 1, "n": 0}, 4), "no such shard: there are 4"),
        (({"epoch": 1, "lane": 1, "n": 0}, 0, 0), "too many arguments, want at most 2"),
    ],
)
def test_a_malformed_query_for_logs_is_refused_with_the_reason(
    door, arguments: tuple[object, ...], words: str
) -> None:
    assert door.refusal("qp_getLogsByFingerprint", *arguments) == {
        "code": -32602,
        "message": words,
    }


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ((), "missing value for required argument 0"),
        (("0x12",), "invalid argument 0: hex string has length 2, want 64"),
        ((UNKNOWN, "latest"), "too many arguments, want at most 1"),
    ],
)
def test_a_malformed_query_for_a_status_is_refused_with_the_reason(
    door, arguments: tuple[object, ...], words: str
) -> None:
    assert door.refusal("qp_getTransactionStatus", *arguments) == {
        "code": -32602,
        "message": words,
    }
