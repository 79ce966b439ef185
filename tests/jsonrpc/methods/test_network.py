"""What other clusters ask for. tests/system/followers has the same methods with real signatures and states."""

from base64 import b64decode, b64encode

import pytest

from quarkparsec.chain.signed import BlockSignature
from quarkparsec.network.block_range import BlockRange
from quarkparsec.network.snap_sync import pack_rows
from quarkparsec.wire.network import (
    NetworkStatus,
    ReadLandmarks,
    ShowSuccession,
    SourceStatus,
    TenureStatus,
    Witness,
)
from tests.jsonrpc.accounts import sign


def roots_in(text):
    return BlockRange.unpack(b64decode(text)).roots


def known(number, block_hash):
    return BlockSignature(number, block_hash, 0, bytes(65)).encode()


def test_blocks_come_with_the_head_and_the_follower_is_counted(stub_door, stub):
    same = "0x" + known(1, stub.roots[1].hash).hex()
    answer = stub_door.request("qp_getSignedBlocks", 2, 9, same, 0, 0, "0x07")
    assert roots_in(answer["batch"]) == [stub.roots[2].encode()]
    assert (answer["head"], answer["hops"], answer["isOther"]) == ("0x2", "0x0", False)
    assert stub.network.met == [b"\x07"]


def test_a_batch_goes_on_at_an_offset(stub_door):
    whole, rest = (stub_door.request("qp_getSignedBlocks", 1, 2, "0x", 0, at) for at in (0, 10))
    assert (b64decode(rest["batch"]), rest["size"]) == (
        b64decode(whole["batch"])[10:],
        whole["size"],
    )


def test_a_follower_with_another_block_is_shown_ours_and_the_producer_is_warned(stub_door, stub):
    other = known(1, b"\x77" * 32)
    answer = stub_door.request("qp_getSignedBlocks", 2, 9, "0x" + other.hex())
    assert (answer["isOther"], roots_in(answer["batch"])) == (True, [stub.roots[1].encode()])
    assert Witness(other) in stub.network.asked


@pytest.mark.parametrize(("hops", "told"), [((3, 1), "0x2"), ((None,), None), ((8,), None)])
def test_a_follower_is_one_hop_further_than_its_nearest_source(stub_door, stub, hops, told):
    sources = tuple(SourceStatus("http://source", 2, count, "", False) for count in hops)
    stub.network.status = NetworkStatus(follows=True, sources=sources)
    assert stub_door.request("qp_getSignedBlocks", 3, 0)["hops"] == told


def test_a_light_client_gets_a_signed_root_and_the_changes_of_the_producer(stub_door, stub):
    assert roots_in(stub_door.request("qp_getSignedRoot", 2)) == [stub.roots[2].encode()]
    assert stub_door.request("qp_getSignedRoot", 3) is None
    assert list(map(roots_in, stub_door.request("qp_getProducers"))) == [[stub.roots[1].encode()]]
    assert stub_door.request("qp_getProducers", 1) == []


def test_the_proof_of_a_tenure_goes_both_ways(stub_door, stub):
    assert list(map(b64decode, stub_door.request("qp_getTenure"))) == [b"succession"]
    assert stub_door.request("qp_getTenure", "0x" + "11" * 32) == []
    assert stub_door.request("qp_showSuccession", b64encode(b"theirs").decode()) is True
    assert ShowSuccession(b"theirs") in stub.network.asked


def test_a_cluster_with_lost_blocks_gives_a_follower_only_its_tenure(stub_door, stub):
    tenure = TenureStatus(1, 0, bytes(20), 2, b"\x11" * 32)
    sources = (SourceStatus("http://source", 2, 0, "", True),)
    stub.network.status = NetworkStatus(True, None, sources, tenure=tenure, lost_from=2)
    answer = stub_door.request("qp_getSignedBlocks", 1, 9)
    assert (answer["batch"], answer["head"], answer["hops"]) == ("", "0x0", None)
    assert answer["tenure"] == "0x" + "11" * 32


def test_snap_sync_gets_landmarks_and_pages_of_the_state(stub_door, stub):
    assert b64decode(stub_door.request("qp_getLandmarks", 2, 1)) == b"landmarks"
    assert stub.network.asked == [ReadLandmarks(2, 1)]
    page = stub_door.request("qp_getState", 2, 3, "0x01")
    assert (b64decode(page["rows"]), page["next"]) == (pack_rows([(b"\1", b"\2")]), "0x")
    assert "there are 4" in stub_door.refusal("qp_getState", 2, 4)["message"]
    assert "block 3 yet" in stub_door.refusal("qp_getState", 3, 0)["message"]


def test_arrivals_are_told_once(door):
    place = door.request("qp_getArrivals", {})["place"]
    door.request("eth_sendRawTransaction", "0x" + sign(nonce=6).hex())
    told = door.request("qp_getArrivals", place)
    assert told["transactions"] == [b64encode(sign(nonce=6)).decode()]
    assert door.request("qp_getArrivals", told["place"])["transactions"] == []
