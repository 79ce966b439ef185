"""debug_getRaw*: what is encoded agrees with the same blocks in JSON."""

import pytest

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from tests.jsonrpc.accounts import hash_of, sign
from tests.jsonrpc.history import BLOCKS

UNKNOWN = "0x" + "de" * 32


def raw(door, method: str, *params: object) -> bytes:
    """The bytes that a method answers."""
    answer: str = door.request(method, *params)
    return bytes.fromhex(answer[2:])


@pytest.mark.parametrize("number", ["0x0", "0x1", "0x2"])
def test_a_raw_block_has_the_header_and_the_transactions_of_the_block(
    any_door, number: str
) -> None:
    block = any_door.request("eth_getBlockByNumber", number, False)
    header = raw(any_door, "debug_getRawHeader", number)
    assert "0x" + keccak(header).hex() == block["hash"]
    encoded = raw(any_door, "debug_getRawBlock", number)
    assert len(encoded) == int(block["size"], 16)
    sent_header, transactions, ommers, withdrawals = rlp.decode_list(encoded)
    assert (sent_header, ommers, withdrawals) == (rlp.decode(header), [], [])
    for item, sent in zip(transactions, BLOCKS.get(number, ()), strict=True):
        assert raw(any_door, "debug_getRawTransaction", hash_of(sent)) == sent
        assert item == (sent if isinstance(item, bytes) else rlp.decode(sent))


@pytest.mark.parametrize("number", ["0x0", "0x1", "0x2"])
def test_raw_receipts_agree_with_those_in_json(any_door, number: str) -> None:
    receipts = any_door.request("eth_getBlockReceipts", number)
    encoded = [
        bytes.fromhex(shown[2:]) for shown in any_door.request("debug_getRawReceipts", number)
    ]
    for sent, receipt in zip(encoded, receipts, strict=True):
        kind = int(receipt["type"], 16)
        assert kind == (0 if sent[0] >= 0xC0 else sent[0])
        status, gas, bloom, logs = rlp.decode_list(sent[1:] if kind else sent)
        assert rlp.scalar(status) == int(receipt["status"], 16)
        assert rlp.scalar(gas) == int(receipt["cumulativeGasUsed"], 16)
        assert bloom == bytes.fromhex(receipt["logsBloom"][2:])
        assert len(logs) == len(receipt["logs"])


def test_a_waiting_transaction_is_there_and_an_unknown_one_is_empty(door) -> None:
    sent = sign(nonce=6)
    door.request("eth_sendRawTransaction", "0x" + sent.hex())
    assert raw(door, "debug_getRawTransaction", "0x" + keccak(sent).hex()) == sent
    assert raw(door, "debug_getRawTransaction", UNKNOWN) == b""


def test_a_missing_block_is_an_error(door) -> None:
    for method in ("debug_getRawHeader", "debug_getRawBlock", "debug_getRawReceipts"):
        assert door.refusal(method, "0x7f") == {"code": -32000, "message": "block not found"}
        assert door.refusal(method, "2") == {
            "code": -32602,
            "message": "invalid argument 0: hex string without 0x prefix",
        }
