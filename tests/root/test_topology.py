"""Which slave holds which shard."""

from typing import Final

import pytest

from quarkparsec.errors import Corrupt, InvalidInput, Rejected
from quarkparsec.root.topology import Move, SlavePlace, Topology, first_topology
from quarkparsec.types import ShardId

ANN: Final = SlavePlace("ann", "127.0.0.1", 1)
BOB: Final = SlavePlace("bob", "127.0.0.1", 2)
CAT: Final = SlavePlace("cat", "127.0.0.1", 3)
TWO: Final = first_topology((ANN, BOB), 4)


def test_the_first_shards_go_to_the_slaves_in_turn() -> None:
    assert TWO.holders == ("ann", "bob", "ann", "bob")
    assert TWO.shards_of("bob") == (1, 3)


def test_the_new_half_of_a_shard_is_where_the_old_one_is() -> None:
    divided = TWO.divided()
    assert divided.shard_count == 8
    assert all(
        divided.holder(ShardId(s)) == divided.holder(ShardId(s + 4)) == TWO.holder(ShardId(s))
        for s in range(4)
    )


def test_each_change_is_a_new_version() -> None:
    joined = TWO.joined(CAT)
    moved = joined.moved(Move(ShardId(3), "cat"))
    assert (TWO.version, joined.version, moved.version) == (1, 2, 3)
    assert moved.holder(ShardId(3)) == "cat"


def test_only_a_slave_without_shards_can_leave() -> None:
    with pytest.raises(Rejected, match=r"still holds shards \[1, 3\]"):
        TWO.left("bob")
    assert TWO.joined(CAT).left("cat").slaves == TWO.slaves


def test_names_addresses_and_shards_are_checked() -> None:
    with pytest.raises(Rejected, match="there is already a slave ann"):
        TWO.joined(SlavePlace("ann", "127.0.0.1", 9))
    with pytest.raises(Rejected, match="another slave already listens on"):
        TWO.joined(SlavePlace("dan", "127.0.0.1", 1))
    with pytest.raises(Rejected, match="no slave dan"):
        TWO.moved(Move(ShardId(0), "dan"))
    with pytest.raises(Rejected, match="no shard 4"):
        TWO.moved(Move(ShardId(4), "bob"))
    with pytest.raises(Rejected, match="no slave dan"):
        TWO.left("dan")


def test_a_topology_is_decoded_as_it_was_encoded() -> None:
    assert Topology.decode(TWO.encode()) == TWO
    with pytest.raises(Corrupt):
        Topology.decode(TWO.encode()[:-1])


def test_replicas_are_on_different_slaves_and_if_possible_on_different_hosts() -> None:
    slaves = (
        SlavePlace("ann", "10.0.0.1", 1),
        SlavePlace("abe", "10.0.0.1", 2),
        SlavePlace("bob", "10.0.0.2", 1),
        SlavePlace("cat", "10.0.0.3", 1),
    )
    topology = first_topology(slaves, 8, 3)
    hosts = {slave.name: slave.host for slave in slaves}
    for group in topology.groups:
        assert len({hosts[name] for name in group.replicas}) == 3
        assert group.leader == group.replicas[0]
    assert [len(topology.shards_of(slave.name)) for slave in slaves] == [2, 2, 2, 2]
    with pytest.raises(InvalidInput, match="5 replicas of each shard need as many slaves"):
        first_topology(slaves, 8, 5)


def test_a_group_gets_a_new_leader_and_a_new_term() -> None:
    before = first_topology((ANN, BOB, CAT), 1, 3)
    after = before.led(ShardId(0), "cat")
    assert (after.holder(ShardId(0)), after.groups[0].term) == ("cat", 2)
    assert after.followed_by("ann") == after.held_by("ann") == (0,)
    with pytest.raises(Rejected, match="ann already leads shard 0"):
        before.led(ShardId(0), "ann")
    preferring = after.preferring(ShardId(0), "cat")
    assert (preferring.groups[0].replicas[0], preferring.groups[0].term) == ("cat", 2)


def test_a_group_grows_and_shrinks_around_its_leader() -> None:
    grown = TWO.joined(CAT).moved(Move(ShardId(0), "cat", is_more=True))
    assert grown.groups[0].replicas == ("ann", "cat")
    assert grown.groups[0].term == 1
    replaced = grown.moved(Move(ShardId(0), "bob", instead_of="cat"))
    assert (replaced.groups[0].replicas, replaced.groups[0].term) == (("ann", "bob"), 1)
    assert replaced.alone(ShardId(0)).groups[0].replicas == ("ann",)
    with pytest.raises(Rejected, match="dan has no replica of shard 0"):
        grown.moved(Move(ShardId(0), "bob", instead_of="dan"))
