"""Which replica gets a new transaction first, whose confirmation counts, and how a pool is filled."""

from types import SimpleNamespace

import pytest

from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.replication.txpools import store
from quarkparsec.replication.txpools.crash_guard import CrashGuard
from quarkparsec.replication.txpools.replicator import TxpoolReplicator
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.stranded import Stranded
from tests.shard.txpool.senders import KEY, signed
from tests.simulation.waiting.slave import Shard

SENDER = bytes(20)


class Group:
    """Slave a leads one shard. Each has its own host, and the later its letter, the later it has answered."""

    def __init__(self, zones=("", "", "")):
        names = tuple("abcde"[: len(zones)])
        places = tuple(SlavePlace(it, it, 1, zone) for it, zone in zip(names, zones, strict=True))
        self.now_ms, self.world = 0, SimpleNamespace(limits=DEFAULT_LIMITS, nonces={SENDER: 0})
        self.shard = Shard(self, 1, 1)
        self.shard.catch_up()
        self.leader = TxpoolReplicator("a", {0: self.shard}, 0, 0)
        self.leader.follow(Topology(1, places, (ShardGroup(1, "a", names),)))
        self.others = {name: TxpoolReplicator(name, {}, 0, 0) for name in names[1:]}
        for request in self.tick().values():
            self.answer(request)
        assert not self.requests()

    def requests(self):
        return {each.slave: each for each in self.leader.requests(self.now_ms)}

    def tick(self):
        self.now_ms += 250
        self.leader.tick(self.now_ms, list(self.others))
        return self.requests()

    def answer(self, request):
        self.now_ms += 1
        answer = self.others[request.slave].serve(self.now_ms, "a", request.message)
        self.leader.answered(self.now_ms, request, answer)

    def admit(self):
        transaction = signed(SENDER, len(self.shard.pool), 2)
        assert self.shard.admit([Candidate(transaction, KEY)]) == [""]
        return self.leader.admitted(0, [transaction.hash])


def test_only_the_quickest_replica_gets_a_transaction_before_the_next_tick():
    group = Group()
    admitted = group.admit()
    (first,) = group.requests().values()
    assert (first.slave, group.leader.is_safe(admitted)) == ("b", False)
    group.answer(first)
    assert group.leader.is_safe(admitted)
    assert not group.requests()
    assert group.tick()["c"].message.keep == first.message.keep != []


def test_a_silent_replica_delays_verdicts_for_one_tick_and_is_then_passed_over():
    group = Group()
    first = group.admit()
    assert list(group.requests()) == ["b"]
    group.answer(group.tick()["c"])
    assert group.leader.is_safe(first)
    second = group.admit()
    group.answer(group.requests()["c"])
    assert group.leader.is_safe(second)


@pytest.mark.parametrize(("zones", "confirming"), [("xxyyz", "c"), ("xxy", "b"), ("xxx", "b")])
def test_the_second_copy_is_in_another_zone_if_the_shard_survives_the_loss_of_this_one(
    zones, confirming
):
    group = Group(zones)
    admitted = group.admit()
    for name, request in group.tick().items():
        group.answer(request)
        assert group.leader.is_safe(admitted) == (name >= confirming)


def test_no_pause_of_a_readmission_leaves_a_replaced_transaction_in_the_pool(monkeypatch):
    old, new = signed(SENDER, 0, 2), signed(SENDER, 0, 4)
    monkeypatch.setattr(store, "stranded_of", lambda copy, _: copy)
    for order in ((old, new), (new, old)):
        shard = Group().shard
        copies = [Stranded(Candidate(each, KEY), 0, ()) for each in order]
        seen = [
            [each.hash for each in shard.pool]
            for _ in store.readmit(0, shard, copies, CrashGuard())
        ]
        assert seen == [[], [], [new.hash]]
