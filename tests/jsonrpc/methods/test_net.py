"""net_*: the network."""

from quarkparsec.wire.network import NetworkStatus, SourceStatus


def test_the_network_id_is_the_chain_id_in_decimal(door) -> None:
    assert door.request("net_version") == "20803"


def test_peers_are_the_followers_and_the_sources_that_answer(stub_door, stub) -> None:
    assert stub_door.request("net_peerCount") == "0x0"
    sources = tuple(
        SourceStatus("http://source", 2, 0, trouble, False) for trouble in ("", "gone")
    )
    stub.network.status = NetworkStatus(follows=True, sources=sources)
    stub.network.record_follower(b"a follower")
    assert stub_door.request("net_peerCount") == "0x2"
    assert stub_door.request("net_listening") is True
