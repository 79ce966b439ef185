"""How long a forwarded transaction waits for a way to the producer, and what a retry tells its client."""

import asyncio
import json
from types import SimpleNamespace

import pytest

from cluster.network import forwarding
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Unavailable
from quarkparsec.wire.network import NetworkStatus, SourceStatus, TenureStatus
from tests.cluster.steady_loop import run_steadily
from tests.system.followers.sources import source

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


HEAD = 7
USED = "nonce too low: next nonce 1, tx nonce 0"


@pytest.mark.parametrize("lag", [0, 3])
@pytest.mark.parametrize(
    ("is_retry", "refusal", "stage", "epoch", "is_accepted"),
    [
        pytest.param(True, "already known", "admitted", HEAD - 1, True, id="it waits in a pool"),
        pytest.param(True, USED, "committed", HEAD + 1, True, id="it was committed meanwhile"),
        pytest.param(True, USED, "committed", HEAD, False, id="it is a replay"),
        pytest.param(True, USED, "refused", HEAD + 1, False, id="it was replaced"),
        pytest.param(True, USED, None, 0, False, id="another one has its nonce"),
        pytest.param(False, "already known", "admitted", HEAD + 1, False, id="no source failed"),
    ],
)
def test_after_a_source_has_failed_the_client_gets_the_hash_of_what_got_through(
    lag, is_retry, refusal, stage, epoch, is_accepted
):
    status = stage and {"stage": stage, "shardId": "0x0", "epoch": hex(epoch)}
    status = status and status | dict.fromkeys(("pool", "reason", "fingerprint"))

    def refuse(request):
        refused = [{"id": 0, "error": {"code": -32000, "message": refusal}}]
        yield json.dumps(refused if isinstance(request, list) else {"result": status}).encode()

    async def scene(urls):
        sources = [SourceStatus(url, HEAD, hops, "", True) for hops, url in enumerate(urls)]
        head = SimpleNamespace(number=HEAD - lag, header=SimpleNamespace(timestamp=0))
        network = NetworkStatus(follows=True, sources=tuple(sources))
        root = SimpleNamespace(network=network, first_kept=0, head=lambda: head)
        forwarder = forwarding.Forwarder(root, 1)
        (verdict,) = await forwarder.submit([b"raw"])
        await forwarder.close()
        return verdict

    with source(lambda _: []) as broken, source(refuse) as working:
        verdict = asyncio.run(scene([broken, working] if is_retry else [working]))
    if is_accepted:
        assert verdict.transaction_hash == keccak(b"raw")
    else:
        assert str(verdict) == refusal
