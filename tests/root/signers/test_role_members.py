"""What a cluster with members does with appointments, and with the keys that they have replaced."""

import pytest

from quarkparsec.network.sources import Answer
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.root.store import copied_signatures, kept_batch
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.theft.blocks import APPOINTED, HONEST, LIAR, PRESENT, RETIRED
from tests.simulation.theft.joining import true_blocks
from tests.simulation.theft.live import World
from tests.simulation.theft.master import NOW_MS, SOURCE, Master, store_of


def shown_an_appointment():
    world = World(False)
    world.show(APPOINTED, "takes office", ["M0"])
    return world, world.members["M0"]


def test_the_deposed_key_cannot_sign_the_appointed_first_block():
    world, member = shown_an_appointment()
    world.send(PRESENT, "takes office", ["M0"])
    assert member.head == world.base


def test_an_appointed_key_that_has_shown_one_first_block_does_not_bar_another():
    world, member = shown_an_appointment()
    world.send(APPOINTED, "takes office later", ["M0"])
    assert (member.head.number, member.role.tenures.ahead) == (3, ())


def test_an_appointment_is_dropped_for_good_once_another_block_is_proved_in_its_place():
    world, member = shown_an_appointment()
    world.send(PRESENT, "goes on", HONEST)
    assert member.head == world.base
    assert member.follower.to_prove(NOW_MS, SOURCE, Answer(3, 0)) == [3]
    member.do(member.follower.take_proven(NOW_MS, world.members["M1"].head))
    world.show(APPOINTED, "takes office", ["M0"])
    world.send(APPOINTED, "takes office", ["M0"])
    member.follow(world.members["M1"])
    assert member.head == world.members["M1"].head


def on_a_void_appointment():
    """M0 has imported the appointed key's block 3, and the others have certified the deposed key's blocks 3 and 4."""
    world = World(False)
    member = world.members["M0"]
    world.send(APPOINTED, "takes office", ["M0"])
    for _ in "34":
        world.send(PRESENT, "goes on", HONEST[1:])
    other = world.members["M1"]
    member.hear(world.forge.certificate(other.head, (*HONEST[1:], LIAR)).attestations)
    return world, member, other


def test_a_cluster_that_is_shorter_than_the_certified_history_learns_that_its_head_is_lost():
    _, member, other = on_a_void_appointment()
    assert member.follower.to_prove(NOW_MS, SOURCE, Answer(4, 0)) == []
    member.follower.fail(NOW_MS, SOURCE, "its blocks don't fit")
    assert member.follower.to_prove(NOW_MS, SOURCE, Answer(4, 0)) == [3]
    member.do(member.follower.take_proven(NOW_MS, other.chain.require(3)))
    assert member.follower.status(NOW_MS).lost_from == 3


def test_a_void_heir_can_rewind_and_then_waits_for_its_other_sources():
    world, heir, other = on_a_void_appointment()
    heir.settings = NetworkSettings((SOURCE, "other"), {address_of(APPOINTED): key_of(APPOINTED)})
    heir.rewind(None)
    world.send(APPOINTED, "takes office", ["M0"])
    assert heir.head == world.base
    heir.do(heir.follower.take_proven(NOW_MS, other.chain.require(3)))
    heir.follow(other)
    assert heir.certificates.certified == 4


def test_a_member_that_lacks_a_boundary_learns_of_the_appointment_after_it():
    world, member = shown_an_appointment()
    boundary = world.forged("records", PRESENT, world.base)[0]
    first = world.forge.child(boundary, world.forge.appointing(boundary, "heir", HONEST, 2))
    member.show(world.forge.signed(first, "heir"))
    highest = member.role.tenures.highest
    assert (highest.producer, highest.quorum) == (address_of("heir"), world.base.rules.quorum)


def test_a_member_signs_nothing_on_its_way_to_an_appointment():
    world = World(False)
    forge, member = world.forge, world.members["M0"]
    parent = forge.child(forge.child(world.base))
    first = forge.child(parent, forge.appointing(parent, APPOINTED, HONEST))
    member.show(forge.signed(first, APPOINTED))
    member.take(forge.packed([forge.child(world.base, after_s=1)], PRESENT))
    assert (member.head.number, member.attest()) == (3, [])


def test_evidence_stops_a_new_follower_only_until_it_is_proved_that_the_key_is_replaced():
    world = World(False)
    forge, new = world.forge, Master(world.forge.genesis, store_of([world.forge.first]))
    new.take(forge.packed(world.forged("changes: members", RETIRED, forge.first), RETIRED))
    new.follow(world.producer)
    assert (new.head.number, new.follower.to_prove(NOW_MS, SOURCE, Answer(2, 0))) == (0, [None])
    new.do(new.follower.take_proven(NOW_MS, world.base))
    new.follow(world.producer)
    assert new.head == world.base


@pytest.mark.parametrize(
    ("keys", "stops"), [((APPOINTED, PRESENT), False), ((PRESENT, APPOINTED), True)]
)
def test_a_key_that_has_never_produced_stops_the_producer_only_if_it_is_newer(keys, stops):
    world = World(False)
    world.producer = Master(world.forge.genesis, world.producer.store, keys, follows=False)
    world.witness(APPOINTED)
    assert bool(world.producer.role.signing_refusal) == stops


def retire(producer):
    """Store the signatures of former keys. Returns their blocks."""
    numbers = [0]
    while found := producer.signed_chain.retired_signature(numbers[-1] + 1):
        producer.store.write(copied_signatures([found.encode()]), sync=False)
        numbers.append(found.number)
    return numbers[1:]


def with_all_keys():
    genesis = World(False).forge.genesis
    return Master(genesis, store_of(true_blocks()), (RETIRED, PRESENT, APPOINTED), follows=False)


def test_a_new_follower_needs_no_retired_key():
    first = with_all_keys()
    assert (retire(first), retire(first)) == ([2, 5, 7], [])
    producer = Master(first.genesis, first.store, [APPOINTED], follows=False)
    follower = Master(first.genesis, store_of(true_blocks()[:1]))
    follower.follow(producer)
    assert follower.head == true_blocks()[-1]


def test_of_pruned_blocks_a_retired_key_signs_only_the_successions():
    producer = with_all_keys()
    producer.store.write(kept_batch(12), sync=False)
    assert retire(producer) == [2, 5]
