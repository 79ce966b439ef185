"""Each client gets its logs at its own speed."""

import asyncio

import pytest

from cluster.gateway.port import outbox, publisher
from cluster.gateway.port.publisher import Publisher
from quarkparsec.chain.log import LogFilter
from quarkparsec.jsonrpc.limits import LOG_PAGE_BYTES
from quarkparsec.jsonrpc.pubsub.kinds import Logs
from tests.cluster.gateway.port.live_cluster import LiveCluster
from tests.cluster.gateway.port.slow_client import Client, outbox_to
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.accounts import sign
from tests.jsonrpc.stub import Did, transfer_log
from tests.patience import PATIENCE_S

EVERYTHING = Logs(LogFilter(frozenset(), ()))
LOGS = 1_000


class Sleeper(Client):
    """A client whose end the test can wait for."""

    def __init__(self) -> None:
        super().__init__()
        self.gone = asyncio.Event()

    def abort(self) -> None:
        super().abort()
        self.gone.set()


async def read(client: Client, count: int) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while count:
            await asyncio.sleep(0.001)
            count -= client.unread.count(b"eth_subscription")
            client.unread = b""


@pytest.mark.parametrize("limit", ["size", "time"])
def test_a_client_that_does_not_read_costs_one_page_and_holds_up_nobody(
    monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    if limit == "size":
        monkeypatch.setattr(publisher, "LOG_BACKLOG_BYTES_MAX", LOG_PAGE_BYTES)
        monkeypatch.setattr(outbox, "UNREAD_LOGS_MS_MAX", 10**9)
    else:
        monkeypatch.setattr(outbox, "UNREAD_LOGS_MS_MAX", 50)

    async def scene() -> None:
        cluster, sleeper, reader = LiveCluster(), Sleeper(), Client()
        publisher = Publisher(cluster)
        await publisher.subscribe(outbox_to(sleeper), "0x1", EVERYTHING)
        await publisher.subscribe(outbox_to(reader), "0x2", EVERYTHING)
        for nonce in range(3):
            cluster.seal({1: [Did(sign(nonce=nonce), logs=(transfer_log(1),) * LOGS)]})
            await read(reader, LOGS)
        async with asyncio.timeout(PATIENCE_S):
            await sleeper.gone.wait()
        assert not reader.is_gone
        assert len(sleeper.unread) < 2 * LOG_PAGE_BYTES
        publisher.close()

    run_steadily(scene())
