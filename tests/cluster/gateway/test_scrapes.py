"""Scrapes share their work, and cost nothing until the first one."""

import asyncio
import subprocess
import sys
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from cluster.gateway import range_server, scrapes
from cluster.gateway.router import Router
from cluster.gateway.worker_thread import WorkerThread
from cluster.metrics.gateway_meter import GatewayMeter
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.method import Client
from quarkparsec.wire.network import NetworkStatus, SourceStatus
from quarkparsec.wire.session import Role
from tests.cluster.metrics.queries import Scrape
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily


def test_a_crowd_shares_one_survey_even_before_any_master_was_reached(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scrapes, "SCRAPE_WAIT_MS", 10)
    monkeypatch.setattr(scrapes, "now_ms", lambda: 0)
    monkeypatch.setattr(range_server, "now_ms", lambda: 0)
    identity = make_identity(tmp_path)
    client = Client("127.0.0.1", lambda _: True, lambda _: True, asyncio.Lock())

    async def scene() -> bytes:
        router = Router(identity, identity.credentials(Role.GATEWAY, "alone"))
        ranges = range_server.RangeServer(router, AsyncMock(), WorkerThread())
        for follower in (b"one", b"other", b"one"):
            ranges.record_follower(follower)
        answer = scrapes.Scrapes(router, GatewayMeter("alone", is_in_master=False), ranges).handle
        leaver, *crowd = [asyncio.create_task(answer(b"", client)) for _ in range(50)]
        await asyncio.sleep(0)
        leaver.cancel()
        first, *others = *await asyncio.gather(*crowd), await answer(b"", client)
        assert all(other is first for other in others)
        with pytest.raises(Unavailable, match="too many large answers"):
            await answer(b"", client._replace(add_bytes=lambda _: False))
        return first

    found = Scrape(run_steadily(scene()).decode())
    assert (found.total("chain_up"), found.by("process", "process_up")) == (0, {"alone": 1})
    assert found.by("process", "followers") == {"alone": 2}
    assert not found.by("", "following"), "only a master knows the role"


SOURCES = tuple(SourceStatus("http://a", 50, 0, words, False) for words in ("", "away", ""))


@pytest.mark.parametrize(
    ("status", "not_zero"),
    [
        (NetworkStatus(), {}),
        (NetworkStatus(trouble="no key"), {"NETWORK_TROUBLE": 1}),
        (
            NetworkStatus(follows=True, sources=SOURCES, highest=50, is_syncing=True),
            {
                "FOLLOWING": 1,
                "SOURCES_USABLE": 2,
                "FOLLOWER_LAG_BLOCKS": 43,
                "FOLLOWER_SYNCING": 1,
            },
        ),
        (
            NetworkStatus(follows=True, trouble="a lie", has_evidence=True),
            {"FOLLOWING": 1, "NETWORK_TROUBLE": 1, "PRODUCER_LIED": 1},
        ),
        (NetworkStatus(True, lost_from=5), {"FOLLOWING": 1, "LOST_BLOCKS": 3}),
    ],
)
def test_every_role_has_all_metrics_of_the_network(
    status: NetworkStatus, not_zero: dict[str, int]
) -> None:
    found = {each.metric: each.value for each in scrapes.measure_network(status, 7)}
    assert len(found) == 8
    assert {name: value for name, value in found.items() if value} == not_zero


@pytest.mark.slow
def test_no_process_loads_the_library_when_it_starts() -> None:
    code = "import sys, cluster.master.process, cluster.slave.process; print(*sys.modules)"
    assert b"prometheus_client" not in subprocess.check_output([sys.executable, "-c", code])
