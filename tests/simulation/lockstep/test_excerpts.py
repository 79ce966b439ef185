"""What a follower's shard is sent, and when it recovers senders."""

from unittest.mock import Mock

import msgspec
import pytest

from quarkparsec.root.following import importer
from quarkparsec.root.machine import RootMachine
from quarkparsec.shard.blocks import replay
from quarkparsec.wire.epoch import Open, OpenLane, Preview
from tests.simulation.contracts import words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.scenes import TABLE, Clients, _slots_in, genesis_with, user
from tests.simulation.scenery import relay_of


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


def test_older_processes_get_all_legs_and_no_previews(monkeypatch):
    follower, blocks = chain_with(1, blocks=2)
    monkeypatch.setattr(RootMachine, "is_upgraded", False)
    assert follower.follow(blocks) is None
    assert not sent_of(follower, OpenLane | Preview)
    assert {len(order.given.legs) for order in sent_of(follower, Open)} == {4}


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
