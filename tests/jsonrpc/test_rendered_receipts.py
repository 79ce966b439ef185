"""Receipts that the shards render are the same, byte for byte, as those that the gateway renders."""

import orjson
import pytest

from quarkparsec.jsonrpc import rendered_receipts, service
from quarkparsec.shard.queries import receipt_json
from tests.jsonrpc.accounts import text
from tests.jsonrpc.history import busy_block
from tests.spies import spy


@pytest.fixture
def answer(chain, door, monkeypatch):
    """Gives the text of the receipts of the busy block, of which one is long, and one has reverted."""
    chain.mine(*busy_block())
    monkeypatch.setattr(chain.node, "is_development", False)  # or the gateway renders them all
    texts, encode = [], service.encode_result

    def keep_text(request_id, result):
        texts.append(encode(1, result))
        return encode(request_id, result)

    def ask():
        door.request("eth_getBlockReceipts", "latest")
        return texts.pop()

    monkeypatch.setattr(service, "encode_result", keep_text)
    monkeypatch.setattr(receipt_json, "RENDERED_BYTES_MAX", 1_000)
    return ask


@pytest.mark.parametrize("page_receipts", [1, 128])
def test_the_gateway_renders_only_long_and_failed_receipts(answer, monkeypatch, page_receipts):
    in_shards = spy(monkeypatch, receipt_json, "to_json")
    in_gateway = spy(monkeypatch, rendered_receipts, "receipt_view")
    whole = answer()
    assert orjson.loads(whole)["result"][8]["revertReason"] == text(b"why")
    assert not in_shards
    monkeypatch.setattr(rendered_receipts, "TRANSACTIONS_MIN", 32)
    monkeypatch.setattr(rendered_receipts, "PAGE_RECEIPTS_MAX", page_receipts)
    assert answer() == whole
    assert (len(in_shards), len(in_gateway)) == (30, 2)
