"""What a follower's shard is sent, and when it recovers senders."""

from unittest.mock import Mock

import msgspec
import pytest

from quarkparsec.root.importing import importer
from quarkparsec.root.machine import RootMachine
from quarkparsec.shard.blocks import replay
from quarkparsec.shard.checks import importing
from quarkparsec.wire.epoch import ExcerptsMade, ExcerptsRelayed, Open, OpenLane, Preview
from tests.simulation.contracts import words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.scenes import TABLE, Clients, _slots_in, genesis_with, user
from tests.simulation.scenery import relay_of
from tests.spies import spy


def chain_with(others, blocks=1):
    """A new follower, and blocks in which shards 0 and 1 share a call. Shards 2 and 3 share other transactions."""
    genesis, clients = genesis_with(4), Clients()
    producer = Cluster(genesis, new_disks(genesis))
    for _ in range(blocks):
        calls = [clients.call(user(3), TABLE, words(slot, 1)) for slot in _slots_in(2)[:others]]
        payments = [clients.pay(user(3, 1), user(2).recipient) for _ in range(others)]
        own = clients.call(user(0), relay_of(1), words(user(1).recipient))
        producer.send([own, *calls, *payments])
    made = [producer.block(number + 1) for number in range(producer.chain.head_number())]
    return Cluster(genesis, new_disks(genesis), follows=True), made


def sent_of(follower, kind):
    return [message for message in follower.sent if isinstance(message, kind)]


def input_of_shard_1(others):
    follower, blocks = chain_with(others)
    assert follower.follow(blocks) is None
    orders = sent_of(follower, Open | OpenLane | Preview)
    return len(msgspec.msgpack.encode([order for order in orders if order.shard_id == 1]))


def test_a_shards_input_does_not_grow_with_the_legs_of_others(monkeypatch):
    assert input_of_shard_1(8) == input_of_shard_1(1)
    monkeypatch.setattr(importer, "WHOLE_LEGS_BYTES_MAX", 2**20)
    assert input_of_shard_1(8) > input_of_shard_1(1) + 1_000


def test_a_follower_sends_previews_before_its_upgrade_too(monkeypatch):
    follower, blocks = chain_with(1, blocks=2)
    monkeypatch.setattr(RootMachine, "is_upgraded", False)
    assert follower.follow(blocks) is None
    assert sent_of(follower, Preview)


@pytest.mark.parametrize("copies", [0, 1, 2])
def test_a_previewed_block_is_sent_again_only_if_the_preview_is_lost(monkeypatch, copies):
    follower, blocks = chain_with(1, blocks=2)
    give = follower._give

    def give_copies(name, event):
        for _ in range(copies if isinstance(event, Preview) else 1):
            give(name, event)

    monkeypatch.setattr(follower, "_give", give_copies)
    monkeypatch.setattr(replay, "decode_transaction", late := Mock())
    assert follower.follow(blocks) is None
    last = [order for order in sent_of(follower, Open) if order.round.epoch == len(blocks)]
    assert [bool(order.given) for order in last] == [False] * 4 + [True] * 4 * (not copies)
    late.assert_not_called()


def follow_with(monkeypatch, follower, blocks, deliver):
    """`deliver` turns each event into those that arrive. Returns the lane orders of the last block's epoch."""
    give = follower._give
    monkeypatch.setattr(
        follower, "_give", lambda name, event: [give(name, copy) for copy in deliver(event)]
    )
    assert follower.follow(blocks) is None
    assert follower.chain.head().hash == blocks[-1].root.hash
    return [order for order in sent_of(follower, OpenLane) if order.round.epoch == len(blocks)]


@pytest.mark.parametrize("copies", [1, 2])
def test_a_previewed_block_needs_no_barrier_for_its_excerpts(monkeypatch, copies):
    follower, blocks = chain_with(1, blocks=3)
    ahead = Preview | ExcerptsMade | ExcerptsRelayed
    divided = spy(monkeypatch, importing, "_divide")
    assert not follow_with(
        monkeypatch,
        follower,
        blocks,
        lambda event: [event] * (copies if isinstance(event, ahead) else 1),
    )
    assert len(divided) == 4 * (1 + copies * (len(blocks) - 1))


@pytest.mark.parametrize("shard_id", range(4))
@pytest.mark.parametrize("kind", [Preview, ExcerptsMade, ExcerptsRelayed])
def test_a_lost_message_about_the_next_block_costs_only_time(monkeypatch, kind, shard_id):
    follower, blocks = chain_with(1, blocks=3)

    def deliver(event):
        return [] if isinstance(event, kind) and event.shard_id == shard_id else [event]

    assert bool(follow_with(monkeypatch, follower, blocks, deliver)) == (
        kind is not ExcerptsRelayed
    )


@pytest.mark.parametrize("kind", [Preview, ExcerptsMade, ExcerptsRelayed])
def test_what_arrives_an_epoch_late_is_not_taken_for_the_next_block(monkeypatch, kind):
    follower, blocks, held = *chain_with(1, blocks=4), {}

    def deliver(event):
        if not isinstance(event, kind) or event.shard_id != 1:
            return [event]
        late, held[kind] = held.get(kind), event
        return [late] if late else []

    follow_with(monkeypatch, follower, blocks, deliver)
    assert held


def test_a_preview_that_overtakes_an_open_makes_no_block_be_sent_again(monkeypatch):
    follower, blocks, held = *chain_with(1, blocks=4), []

    def deliver(event):
        if isinstance(event, Open) and event.previewed and event.round.epoch < len(blocks):
            held.append(event)
            return []
        is_next = isinstance(event, Preview) and event.round.epoch > 1
        return [event, held.pop(0)] if is_next else [event]

    assert not follow_with(monkeypatch, follower, blocks, deliver)
    later = [order for order in sent_of(follower, Open) if order.round.epoch > 1]
    assert [order.given for order in later] == [None] * 4 * (len(blocks) - 1)


def test_a_shard_that_fails_on_a_preview_makes_its_excerpts_in_the_epoch(monkeypatch):
    follower, blocks = chain_with(1, blocks=2)
    divide = importing._divide

    def fail_ahead(given, shard_id, *rest):
        if shard_id == 1 and follower.chain.head_number() == 0 and given.header != first:
            raise MemoryError
        return divide(given, shard_id, *rest)

    first = blocks[0].root.summaries[1].header
    monkeypatch.setattr(importing, "_divide", fail_ahead)
    assert follow_with(monkeypatch, follower, blocks, lambda event: [event])
    assert not follower.stops
