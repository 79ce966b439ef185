"""Slow leaders stay, lost ones are replaced side by side, and the first replicas lead again."""

from collections import defaultdict

from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.promotions import (
    FAILOVER_POLL_MS,
    REPLICA_RESPONSE_MS,
    TRANSFER_MS,
    AskReplica,
    FailoverTick,
    Promotions,
    ReplicaAnswered,
    ReplicaPromoted,
    RootStepped,
)
from quarkparsec.root.failover.shard_failover import CALM_MS, LEADER_STUCK_MS
from quarkparsec.root.states import LinkDown
from quarkparsec.wire.health import Condition
from quarkparsec.wire.replication import ReplicaState
from tests.root.two_shards import HOME, OTHER, DrivenMaster

NEVER_MS = 10**9


class Scene(DrivenMaster):
    """Left leads HOME, and right OTHER. A shard that has left doesn't join again."""

    def __init__(self):
        super().__init__(replicas=2)
        self.join_all()
        self.epoch = 0
        self.eligibility, self.promoted, self._questions = Eligibility(1), [], []
        self.delays_ms, self.closed = defaultdict(int), set()
        """Both by shard and slave."""
        for name in ("left", "right"):
            self.eligibility.record_report(0, name, Condition())
        self._promotions = Promotions(self.now_ms, self.machine, self.eligibility)
        self._step(FailoverTick())

    def within(self, duration_ms, *, is_moving=False):
        """The promotions of this time."""
        self.promoted = []
        for _ in range(duration_ms // FAILOVER_POLL_MS):
            self.now_ms += FAILOVER_POLL_MS
            self._step(FailoverTick(is_moving))
            for each in [
                it for it in self._questions if self.now_ms >= it.at_ms + self.delays_ms[it[:2]]
            ]:
                self._questions.remove(each)
                state = ReplicaState(
                    self.epoch, 2, (self.machine.head.summaries[each.shard_id].block_hash,)
                )
                self._step(ReplicaAnswered(each, None if each[:2] in self.closed else state))
        return self.promoted

    def prefer(self, shard_id, slave):
        self.carry_out(self.machine.prefer(self.now_ms, shard_id, slave))

    def _step(self, event):
        for effect in self._promotions.step(self.now_ms, event):
            if isinstance(effect, RootStepped):
                self.carry_out(effect.effects)
            elif isinstance(effect, AskReplica):
                self._questions.append(effect)
            elif isinstance(effect, ReplicaPromoted):
                self.promoted.append(effect[:2])


def test_a_slow_leader_stays_until_it_is_stuck_and_the_next_gets_twice_the_time():
    scene = Scene()
    scene.delays_ms[HOME, "left"] = NEVER_MS
    scene.give(LinkDown(HOME))
    assert scene.within(LEADER_STUCK_MS) == []
    assert scene.within(1_500) == [(HOME, "right")]
    scene.delays_ms.clear()
    assert scene.within(2 * LEADER_STUCK_MS) == []
    assert scene.within(1_000) == [(HOME, "left")]


def test_a_leaders_time_begins_once_a_quorum_is_open():
    scene = Scene()
    scene.closed = {(HOME, "right")}
    scene.give(LinkDown(HOME))
    assert scene.within(3 * LEADER_STUCK_MS) == []
    scene.closed.clear()
    assert scene.within(LEADER_STUCK_MS) == []


def test_a_leader_that_has_stopped_stays_for_a_while_if_the_others_are_no_quorum():
    scene = Scene()
    scene.closed = {(HOME, "left")}
    scene.give(LinkDown(HOME))
    assert scene.within(LEADER_STUCK_MS) == []
    assert scene.within(1_000) == [(HOME, "right")]


def test_a_lost_leader_is_replaced_although_all_answers_are_late():
    scene = Scene()
    scene.eligibility.lose("left")
    scene.delays_ms[HOME, "right"] = 2 * REPLICA_RESPONSE_MS
    assert scene.within(3 * REPLICA_RESPONSE_MS) == [(HOME, "right")]


def test_a_failover_does_not_wait_for_another_shards_transfer():
    scene = Scene()
    scene.prefer(OTHER, "left")
    scene.within(CALM_MS)
    scene.delays_ms[OTHER, "left"] = NEVER_MS
    scene.within(500)
    scene.eligibility.lose("left")
    assert scene.within(FAILOVER_POLL_MS) == [(HOME, "right")]
    assert scene.machine.shards[OTHER].is_held
    scene.within(TRANSFER_MS)
    assert not scene.machine.is_rearranging


def test_a_transfer_waits_for_a_move_but_not_for_another_shards_replica():
    scene = Scene()
    scene.prefer(HOME, "right")
    scene.prefer(OTHER, "left")
    scene.closed = {(HOME, "right")}
    assert scene.within(3 * CALM_MS, is_moving=True) == []
    assert scene.within(2 * CALM_MS) == [(OTHER, "left")]


def test_a_transfer_waits_until_the_replica_has_applied_as_much_as_the_leader():
    scene = Scene()
    scene.prefer(HOME, "right")
    (opened,) = scene.work(HOME)
    scene.lane_ended(opened)
    scene.give(scene.sealed(opened))
    scene.catch_up(HOME)
    assert scene.within(2 * CALM_MS) == []
    scene.epoch = 1
    assert scene.within(FAILOVER_POLL_MS) == [(HOME, "right")]
