"""net_*: the network."""

from __future__ import annotations

from quarkparsec.wire.network import NetworkStatus, SourceStatus
from tests.jsonrpc.cluster import Door


def test_the_network_id_is_the_chain_id_in_decimal(door: Door) -> None:
    assert door.request("net_version") == "20803"


def test_peers_are_the_followers_and_the_sources_that_answer(door: Door, cluster) -> None:
    assert door.request("net_peerCount") == "0x0"
    sources = tuple(SourceStatus("http://source", 2, 0, each, False) for each in ("", "gone"))
    cluster.network.status = NetworkStatus(follows=True, sources=sources)
    cluster.network.record_follower(b"a follower")
    assert door.request("net_peerCount") == "0x2"
    assert door.request("net_listening") is True
