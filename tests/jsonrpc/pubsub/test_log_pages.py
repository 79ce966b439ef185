"""Pages have the logs that eth_getLogs finds."""

from __future__ import annotations

from typing import Any

import orjson
import pytest

from quarkparsec.chain.log import LogFilter
from quarkparsec.jsonrpc.pubsub.log_pages import find_pages
from quarkparsec.types import Recipient
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.cluster import TOKEN, TRANSFER, Did, Door, MemoryCluster, sign, transfer_log

OTHER = Recipient(b"\x99" * 20)
EVERYTHING = LogFilter(frozenset(), ())
OF_TOKEN = LogFilter(frozenset({TOKEN, OTHER}), (frozenset({TRANSFER}),))
OF_OTHER = LogFilter(frozenset({OTHER}), ())


def test_the_logs_of_a_block_are_those_that_a_search_finds(
    door: Door, cluster: MemoryCluster
) -> None:
    cluster.seal(
        {
            1: [Did(sign(nonce=6)), Did(sign(nonce=7), logs=(transfer_log(6), transfer_log(7)))],
            2: [Did(sign(nonce=8), logs=(transfer_log(8, OTHER), transfer_log(9)))],
        }
    )
    for block in cluster.roots:
        filters = [EVERYTHING, OF_TOKEN, OF_OTHER]
        found = run_steadily(find_pages(cluster, block, filters))
        for each in filters:
            query: dict[str, Any] = {"fromBlock": hex(block.number), "toBlock": hex(block.number)}
            if each is not EVERYTHING:
                query["address"] = ["0x" + recipient.hex() for recipient in each.recipients]
            expected = door.request("eth_getLogs", query)
            pages, count = found.get(each, ((), 0))
            assert count == len(expected)
            assert [orjson.loads(log) for page in pages for log in page.reports(each)] == expected


def test_nobody_is_asked_for_a_block_without_logs(
    cluster: MemoryCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster, "request_all", None)
    block = cluster.seal({0: [Did(sign(nonce=6))]})
    assert run_steadily(find_pages(cluster, block, [EVERYTHING])) == {}
