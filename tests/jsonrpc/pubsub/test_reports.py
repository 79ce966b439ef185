"""Reports have what the methods answer."""

import orjson
import pytest

from quarkparsec.jsonrpc.pubsub.reports import (
    cluster_report,
    head_report,
    progress_report,
)
from quarkparsec.types import Hash32
from quarkparsec.wire.network import NetworkStatus, SourceStatus
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.accounts import sign, text
from tests.jsonrpc.history import NEXT_PAYMENT
from tests.jsonrpc.stub import Did


def test_a_head_is_the_header_of_its_block(door, chain) -> None:
    head = orjson.loads(head_report(chain.node.head()))
    block = door.request("eth_getBlockByNumber", "latest", False)
    assert head.items() <= block.items()
    assert set(block) - set(head) == {"size", "transactions", "uncles", "withdrawals"}


def test_a_course_ends_when_the_transaction_is_committed_or_refused(door, chain) -> None:
    sent = door.request("eth_sendRawTransaction", text(NEXT_PAYMENT))
    transaction_hash = Hash32(bytes.fromhex(sent[2:]))
    before = chain.run(progress_report(chain.node, transaction_hash))
    assert (orjson.loads(before.encoded)["stage"], before.is_final) == ("admitted", False)
    chain.mine()
    after = chain.run(progress_report(chain.node, transaction_hash))
    assert (orjson.loads(after.encoded)["stage"], after.is_final) == ("committed", True)
    assert orjson.loads(after.encoded) == door.request("qp_getTransactionStatus", sent)


def test_an_unknown_transaction_may_still_arrive(chain) -> None:
    assert chain.run(progress_report(chain.node, Hash32(bytes(32)))) == (b"null", False)


def test_a_new_block_is_no_notifications_about_the_cluster(chain) -> None:
    before = chain.run(cluster_report(chain.node))
    chain.mine(NEXT_PAYMENT)
    assert chain.run(cluster_report(chain.node)) == before
    assert orjson.loads(before.encoded)["shards"][1]["slave"] == "slave-1"


def test_a_follower_reports_trouble_but_not_its_progress(
    stub, monkeypatch: pytest.MonkeyPatch
) -> None:
    view = stub.cluster_view()

    def report(highest: int, trouble: str = "") -> bytes:
        source = SourceStatus("https://rpc.example", highest, 0, trouble, is_current=True)
        status = NetworkStatus(follows=True, sources=(source,), highest=highest)
        monkeypatch.setattr(stub, "cluster_view", lambda: view._replace(network=status))
        return run_steadily(cluster_report(stub)).encoded

    before = report(100)
    stub.seal({0: [Did(sign(nonce=6))]})
    assert report(100) == report(200) == before
    network = orjson.loads(report(200, "it is away"))["network"]
    assert network["role"] == "follower"
    assert network["sources"] == [
        {"url": "https://rpc.example", "current": True, "trouble": "it is away"}
    ]
