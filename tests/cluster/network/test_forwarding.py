"""How long a forwarded transaction waits for a way to the producer."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.network import forwarding
from quarkparsec.errors import Unavailable
from quarkparsec.wire.network import NetworkStatus, SourceStatus, TenureStatus
from tests.cluster.steady_loop import run_steadily

SHORT_MS, LONG_MS = 50, 400
SINCE = 10


@pytest.mark.parametrize(
    ("handovers", "head", "trouble", "limit_ms"),
    [
        pytest.param(1, SINCE - 2, "", LONG_MS, id="the successor lacks the handover"),
        pytest.param(1, SINCE - 1, "", LONG_MS, id="the successor has made no block"),
        pytest.param(1, 0, "connection refused", SHORT_MS, id="the successor is down"),
        pytest.param(1, SINCE, "", SHORT_MS, id="the successor was lost later"),
        pytest.param(0, SINCE - 1, "", SHORT_MS, id="no handover"),
    ],
)
def test_a_transaction_waits_long_only_for_a_successor_that_is_taking_over(
    monkeypatch, handovers, head, trouble, limit_ms
):
    monkeypatch.setattr(forwarding, "SOURCE_WAIT_MS", SHORT_MS)
    monkeypatch.setattr(forwarding, "START_WAIT_MS", LONG_MS)
    network = NetworkStatus(
        follows=True,
        sources=(SourceStatus("http://127.0.0.1:1", head, None, trouble, True),),
        tenure=TenureStatus(0, handovers, None, SINCE, b""),
    )

    async def scene():
        (verdict,) = await forwarding.Forwarder(SimpleNamespace(network=network), 1).submit([b""])
        return verdict, 1000 * asyncio.get_running_loop().time()

    verdict, waited_ms = run_steadily(scene())
    assert isinstance(verdict, Unavailable)
    assert ("hasn't taken over yet" in str(verdict)) == (limit_ms == LONG_MS)
    assert limit_ms <= waited_ms < limit_ms + SHORT_MS
