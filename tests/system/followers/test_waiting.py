"""A new follower waits for a source that isn't up yet."""

import asyncio
import json
from types import SimpleNamespace

import pytest

from cluster.configuration.genesis_file import DEVNET
from cluster.local.joining import chain
from cluster.local.joining.chain import (
    Joining,
    followed_chain,
    load_existing_genesis,
    wait_for_source,
)
from cluster.network.forwarding import Forwarder
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Unavailable
from quarkparsec.network.sources import Sources
from quarkparsec.primitives.progress import untracked
from quarkparsec.wire.network import NetworkStatus, SourceStatus
from tests.cluster.free_port import free_port
from tests.system.followers.sources import source

STARTING = {"error": {"code": -32002, "message": "it is starting"}}


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(chain, "SOURCE_RETRY_S", 0)


def up(role="producer", trouble=None):
    """The answer of a devnet with two shards."""
    genesis_hash = data(load_existing_genesis(DEVNET, 2, untracked)[1].hash)
    network = {"genesisHash": genesis_hash, "genesisShardCount": "0x2", "candidate": None}
    network |= {"role": role, "syncing": False, "trouble": trouble}
    return {"result": {"epoch": "0x1", "network": network}}


def answering(*answers):
    left = iter(answers)
    return source(lambda _: [json.dumps(next(left)).encode()])


@pytest.mark.parametrize(("path", "shards", "sync"), [(None, None, "full"), (DEVNET, 2, "snap")])
def test_a_new_follower_waits_for_its_source_and_says_why_once(capsys, path, shards, sync):
    with answering(STARTING, STARTING, STARTING, up()) as url:
        _, genesis = followed_chain(path, shards, Joining((url,), sync=sync), untracked)
    assert genesis.shard_count == 2
    assert capsys.readouterr().err == (
        f"Waiting for a source: {url} didn't report which chain it has: it is starting\n"
    )


def test_a_source_that_is_down_does_not_hold_up_another():
    with answering(STARTING, up()) as url:
        assert wait_for_source((f"http://127.0.0.1:{free_port()}", url))[0] == url


def test_snap_sync_waits_until_its_source_reaches_the_producer(capsys):
    with answering(up("follower", "no source is usable"), up("follower")) as url:
        assert wait_for_source((url,), needs_producer=True)[1].trouble is None
    assert "is a follower, and says: no source is usable" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        ({"error": {"code": -32601}}, "no QuarkParsec node"),
        ({"result": {"epoch": "0x1"}}, "doesn't support followers"),
    ],
)
def test_a_server_that_can_never_be_followed_is_refused_at_once(answer, words):
    with answering(answer, up()) as url, pytest.raises(Unavailable, match=words):
        wait_for_source((url,))


def test_a_pending_nonce_waits_for_the_first_answer_of_a_source():
    async def scene(url):
        unheard = NetworkStatus(True, sources=Sources(0, [url], 0).statuses())
        root = SimpleNamespace(network=unheard)
        forwarder = Forwarder(root, 1)
        asking = asyncio.create_task(forwarder.pending_nonce(bytes(20), None))
        await asyncio.sleep(0)
        root.network = NetworkStatus(True, sources=(SourceStatus(url, 1, 0, "", True),))
        nonce = await asking
        await forwarder.close()
        return nonce

    with answering({"result": "0x7"}) as url:
        assert asyncio.run(scene(url)) == 7
