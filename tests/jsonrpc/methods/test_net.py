"""net_*: the network."""

from __future__ import annotations

from tests.jsonrpc.cluster import Door


def test_the_network_id_is_the_chain_id_in_decimal(door: Door) -> None:
    assert door.request("net_version") == "20803"


def test_peers_are_the_connected_slaves(door: Door) -> None:
    assert door.request("net_peerCount") == "0x1"
    assert door.request("net_listening") is True
