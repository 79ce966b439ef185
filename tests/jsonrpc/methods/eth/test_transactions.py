"""eth_*: transactions and their receipts."""

from unittest.mock import AsyncMock

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.limits import RECEIPT_WAIT_MS, RPC_BATCH_PARALLEL_MAX
from tests.jsonrpc.accounts import ALICE, hash_of, sign, text
from tests.jsonrpc.headers import GWEI
from tests.jsonrpc.history import DIRECT, HASHES, NEXT_PAYMENT

UNKNOWN = "0x" + "de" * 32


def send(door, raw: bytes) -> str:
    """The hash that the node answers."""
    answer: str = door.request("eth_sendRawTransaction", "0x" + raw.hex())
    return answer


@pytest.mark.parametrize(
    "fields", [{}, {"gasPrice": GWEI}, {"gasPrice": GWEI, "type": 1, "accessList": []}]
)
def test_a_sent_transaction_is_answered_with_its_hash_and_waits(
    door, chain, fields: dict[str, object]
) -> None:
    chain.node.committed = AsyncMock(return_value=None)
    raw = sign(nonce=6, **fields)
    assert send(door, raw) == "0x" + keccak(raw).hex()
    waiting = door.request("eth_getTransactionByHash", "0x" + keccak(raw).hex())
    assert waiting["from"] == ALICE.address.lower()
    assert waiting["blockNumber"] is None
    assert door.request("eth_getTransactionReceipt", "0x" + keccak(raw).hex()) is None


def test_what_is_unknown_is_null(door) -> None:
    assert door.request("eth_getTransactionByHash", UNKNOWN) is None
    assert door.request("eth_getTransactionReceipt", UNKNOWN) is None


@pytest.mark.parametrize(
    ("raw", "code", "words"),
    [
        ("0x", -32000, "typed transaction too short"),
        ("0x1234", -32000, "transaction type not supported"),
        ("0x03" + "00" * 100, -32000, "transaction type not supported: this chain has no blobs"),
        (
            "0x03" + "00" * 140_000,
            -32000,
            "transaction type not supported: this chain has no blobs",
        ),
        ("0x02c0", -32000, "rlp:"),
        ("0xc0", -32000, "rlp:"),
        ("0x" + "00" * 140_000, -32000, "oversized data"),
        ("1234", -32602, "invalid argument 0: hex string without 0x prefix"),
        ("0x123", -32602, "invalid argument 0: hex string of odd length"),
        (5, -32602, "invalid argument 0: expected a hex string"),
        (None, -32602, "missing value for required argument 0"),
    ],
)
def test_what_is_no_transaction_is_refused(door, raw: object, code: int, words: str) -> None:
    error = door.refusal("eth_sendRawTransaction", raw)
    assert error["code"] == code
    assert error["message"].startswith(words)


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"gasPrice": GWEI, "chainId": None}, "only replay-protected"),
        ({"maxFeePerGas": 1}, "max priority fee per gas higher than max fee per gas"),
        ({"nonce": 2**64 - 1}, "nonce has max value"),
        ({"value": 2**256 - 1}, "insufficient funds"),
        ({"nonce": 6, "value": 10**18}, "insufficient funds"),
        ({"nonce": 5}, "nonce too low"),
    ],
)
def test_refused_transactions_are_refused_in_the_words_that_libraries_look_for(
    door, fields: dict[str, object], words: str
) -> None:
    raw = sign(**fields)
    error = door.refusal("eth_sendRawTransaction", "0x" + raw.hex())
    assert error["code"] == -32000
    assert error["message"].startswith(words)


def test_a_transaction_sent_twice_is_already_known(door) -> None:
    raw = sign(nonce=6)
    send(door, raw)
    error = door.refusal("eth_sendRawTransaction", "0x" + raw.hex())
    assert error == {"code": -32000, "message": "already known"}


def test_a_transaction_is_the_same_by_hash_by_place_and_in_its_block(any_door) -> None:
    for number in ("0x1", "0x2"):
        block = any_door.request("eth_getBlockByNumber", number, True)
        assert [transaction["hash"] for transaction in block["transactions"]] == HASHES[number]
        for transaction in block["transactions"]:
            place = transaction["transactionIndex"]
            by_number = any_door.request("eth_getTransactionByBlockNumberAndIndex", number, place)
            by_hash = any_door.request(
                "eth_getTransactionByBlockHashAndIndex", block["hash"], place
            )
            assert any_door.request("eth_getTransactionByHash", transaction["hash"]) == transaction
            assert by_number == by_hash == transaction


def test_a_place_beyond_the_last_transaction_is_empty(door) -> None:
    assert door.request("eth_getTransactionByBlockNumberAndIndex", "0x2", "0x3") is None
    assert door.request("eth_getTransactionByBlockNumberAndIndex", "0x7f", "0x0") is None
    assert door.request("eth_getTransactionByBlockHashAndIndex", UNKNOWN, "0x0") is None


def test_the_answer_about_a_waiting_transaction_comes_with_its_block(door, chain) -> None:
    wanted, waits = send(door, NEXT_PAYMENT), chain.mine_for_waiters()
    receipt = door.request("eth_getTransactionReceipt", wanted)
    assert (receipt["transactionHash"], receipt["blockNumber"]) == (wanted, "0x3")
    assert door.request("eth_getTransactionReceipt", wanted) == receipt
    waits.assert_called_once_with(keccak(NEXT_PAYMENT), door.network_address, RECEIPT_WAIT_MS)


def test_only_the_first_fields_of_a_batch_wait_for_a_block(door, chain) -> None:
    chain.node.committed = waits = AsyncMock(return_value=None)
    wanted, count = send(door, NEXT_PAYMENT), RPC_BATCH_PARALLEL_MAX + 9
    asked = {"jsonrpc": "2.0", "method": "eth_getTransactionReceipt", "params": [wanted]}
    answers = door.exchange([{**asked, "id": number} for number in range(count)])
    assert [answer["result"] for answer in answers] == [None] * count
    assert waits.call_count == RPC_BATCH_PARALLEL_MAX


@pytest.mark.parametrize(
    ("asked", "limit_ms"), [((), 2_000), (("0x64",), 100), ((100,), 100), ((10**9,), 20_000)]
)
def test_a_transaction_can_be_sent_and_answered_with_its_receipt(
    door, chain, asked: tuple[object, ...], limit_ms: int
) -> None:
    waits = chain.mine_for_waiters()
    receipt = door.request("eth_sendRawTransactionSync", text(NEXT_PAYMENT), *asked)
    assert receipt == door.request("eth_getTransactionReceipt", hash_of(NEXT_PAYMENT))
    waits.assert_called_once_with(keccak(NEXT_PAYMENT), door.network_address, limit_ms)


@pytest.mark.parametrize(
    ("nonce", "code", "message"),
    [
        (6, 4, "The transaction was added to the pool, but wasn't processed in 1 ms"),
        (7, 5, "The transaction is in the pool, but waits for an earlier nonce or for money"),
    ],
)
def test_a_transaction_without_a_receipt_is_answered_with_the_reason(door, nonce, code, message):
    raw = sign(nonce=nonce)
    error = {"code": code, "message": message, "data": hash_of(raw)}
    assert door.refusal("eth_sendRawTransactionSync", text(raw), 1) == error


def test_a_transaction_that_is_dropped_meanwhile_is_answered_with_the_reason(door, chain):
    async def drop(transaction_hash, *_):
        await chain.node.drop(transaction_hash)

    chain.node.committed = drop
    error = {"code": -32000, "message": "dropped by the chain's owner"}
    assert door.refusal("eth_sendRawTransactionSync", text(NEXT_PAYMENT)) == error


def test_nothing_is_told_of_an_epoch_beyond_the_head(stub_door, stub) -> None:
    stub.roots.pop()
    assert stub_door.request("eth_getTransactionByHash", hash_of(DIRECT)) is None
    assert stub_door.request("eth_getTransactionReceipt", hash_of(DIRECT)) is None


def test_a_raw_transaction_is_what_was_sent(door, chain) -> None:
    raw = sign(nonce=7)
    sent, spelled = send(door, raw), "0x" + raw.hex()
    assert door.request("eth_getRawTransactionByHash", sent) == spelled
    known = text(chain.mine(NEXT_PAYMENT).hash)
    assert door.request("eth_getRawTransactionByHash", sent) == spelled
    assert door.request("eth_getRawTransactionByBlockHashAndIndex", known, "0x1") == spelled
    assert door.request("eth_getRawTransactionByBlockNumberAndIndex", "0x3", "0x1") == spelled
    assert door.request("eth_getRawTransactionByHash", UNKNOWN) is None
    assert door.request("eth_getRawTransactionByBlockHashAndIndex", UNKNOWN, "0x0") is None
    assert door.request("eth_getRawTransactionByBlockNumberAndIndex", "0x3", "0x2") is None


@pytest.mark.parametrize(("pace_ms", "longer_ms"), [(500, 500), (60_000, 0)])
def test_the_wait_for_a_receipt_outlasts_the_time_between_two_blocks(
    door, chain, pace_ms: int, longer_ms: int
) -> None:
    chain.node.min_epoch_ms, waits = pace_ms, chain.mine_for_waiters()
    door.request("eth_getTransactionReceipt", send(door, NEXT_PAYMENT))
    assert waits.call_args.args[-1] == RECEIPT_WAIT_MS + longer_ms
