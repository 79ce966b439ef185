"""Receipts that the shards render are the same, byte for byte, as those that the gateway renders."""

import orjson
import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc import rendered_receipts, service
from quarkparsec.shard.queries import receipt_json
from tests.jsonrpc.cluster import Did, sign, transfer_log
from tests.spies import spy


@pytest.fixture
def answer(cluster, door, monkeypatch):
    """Gives the text of the receipts of four shards in turn, of which one is long, and one has reverted."""
    done = [
        (
            number % 4,
            Did(
                sign(nonce=10 + number),
                30_000 + number,
                logs=(transfer_log(number),) * (number % 3),
            ),
        )
        for number in range(30)
    ]
    long = Did(sign(nonce=99), 90_000, logs=tuple(map(transfer_log, range(50))))
    done[7:7] = [(1, long), (2, Did(sign(nonce=98), 22_000, status=0))]
    cluster.seal_in_order(*done)
    texts, encode = [], service.encode_result

    async def revert_data(_block, wanted, *_):
        return dict.fromkeys(wanted, b"why")

    def keep_text(request_id, result):
        texts.append(encode(1, result))
        return encode(request_id, result)

    def ask():
        door.request("eth_getBlockReceipts", "latest")
        return texts.pop()

    monkeypatch.setattr(cluster, "revert_data", revert_data, raising=False)
    monkeypatch.setattr(service, "encode_result", keep_text)
    monkeypatch.setattr(receipt_json, "RENDERED_BYTES_MAX", 1_000)
    return ask


@pytest.mark.parametrize("page_receipts", [1, 128])
def test_the_gateway_renders_only_long_and_failed_receipts(answer, monkeypatch, page_receipts):
    in_shards = spy(monkeypatch, receipt_json, "to_json")
    in_gateway = spy(monkeypatch, rendered_receipts, "receipt_view")
    whole = answer()
    assert "revertReason" in orjson.loads(whole)["result"][8]
    assert not in_shards
    monkeypatch.setattr(rendered_receipts, "TRANSACTIONS_MIN", 32)
    monkeypatch.setattr(rendered_receipts, "PAGE_RECEIPTS_MAX", page_receipts)
    assert answer() == whole
    assert (len(in_shards), len(in_gateway)) == (30, 2)


def test_the_gateway_renders_all_for_slaves_of_an_earlier_release(answer, monkeypatch):
    def unknown(*_):
        raise InvalidInput("a malformed query")

    whole = answer()
    monkeypatch.setattr(rendered_receipts, "TRANSACTIONS_MIN", 1)
    monkeypatch.setattr(receipt_json.RenderReceipts, "handle", unknown)
    assert answer() == whole
