"""A running batch pauses, so that its shard answers other shards and shares its time with them."""

import pytest

from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.shard.lanes.block_time import LATER_LANE_TIME_MS
from quarkparsec.shard.lanes.tickets.batcher import SLICE_MS
from quarkparsec.types import home_key
from quarkparsec.wire import lanes
from tests.broker.lock_keys import write
from tests.shard.four_shards import PEOPLE, sign
from tests.shard.lanes.tickets.deciding import (
    COUNTING,
    DEADLINE_MS,
    FROM,
    HERE,
    LOCAL,
    OTHER_SHARD,
    TICKET,
    YOUNGER,
    Shard,
    submitted,
)

ROOM = LATER_LANE_TIME_MS // SLICE_MS
"""The calls for which the lane has time."""


class SlowShard(Shard):
    """Each call takes a whole slice. The guest has submitted `count` calls, and their batch has begun."""

    def __init__(self, count):
        super().__init__()
        self.time.renew()
        calls = [submitted(COUNTING, nonce=each, gas_limit=60_000) for each in range(count)]
        self.unanswered = (lanes.Prepare,)
        self.step((FROM, lanes.Submit(1, tuple(calls))))
        self.unanswered = ()
        self.job((FROM, lanes.Prepared(TICKET, 1, 0)))

    def job(self, *items):
        entries, before = self.draft.entries, len(self.draft.entries)
        with self.time.job(Stopwatch(lambda: SLICE_MS * (len(entries) - before), lambda: 0)):
            self.step(*items)

    def finish(self):
        while self.lane.is_paused:
            self.job()
        return [leg.size for leg in self.draft.legs.calls]


def test_a_pause_in_which_nothing_arrives_leaves_the_leg_whole():
    shard = SlowShard(5)
    assert shard.lane.is_paused
    assert shard.finish() == [5]


def calls_in_each_slice(shard, *items):
    counts = []
    while shard.lane.is_paused:
        before = len(shard.draft.entries)
        shard.job(*items)
        counts.append(len(shard.draft.entries) - before)
        items = ()
    return counts


def test_slices_grow_only_while_no_other_shard_has_asked_for_a_lock():
    assert calls_in_each_slice(SlowShard(23)) == [2, 4, 8, 8]
    lock = OTHER_SHARD, lanes.TryLock(YOUNGER, 1, write(LOCAL))
    assert calls_in_each_slice(SlowShard(5), lock) == [1, 1, 1, 1]


def test_a_lock_is_granted_while_a_batch_runs():
    shard = SlowShard(5)
    shard.job((OTHER_SHARD, lanes.TryLock(YOUNGER, 1, write(LOCAL))))
    assert shard.sent(lanes.Locked, OTHER_SHARD)
    assert not shard.sent(lanes.CommitTicket)
    assert shard.finish() == [1, 4]
    assert len(shard.sent(lanes.CommitTicket)) == 1


def test_a_batch_leaves_half_of_the_time_to_a_submission_that_comes_later():
    shard, late = SlowShard(2 * ROOM), sign(PEOPLE[2][0], 0, COUNTING, gas_limit=60_000)
    call = lanes.Submitted(late.raw, late.sender, 60_000, home_key(COUNTING), write(late.sender))
    shard.job((OTHER_SHARD, lanes.Submit(1, (call,))))
    shard.finish()
    raws = [entry.raw for entry in shard.draft.entries]
    assert raws.index(late.raw) == ROOM // 2 + 1


def test_a_batch_leaves_no_time_to_a_shard_that_has_had_a_batch():
    shard, late = SlowShard(2 * ROOM), sign(PEOPLE[1][1], 0, COUNTING, gas_limit=60_000)
    call = lanes.Submitted(late.raw, late.sender, 60_000, home_key(COUNTING), write(late.sender))
    shard.job((FROM, lanes.Submit(2, (call,))))
    shard.finish()
    assert len(shard.sent(lanes.CommitTicket)) == 1


@pytest.mark.parametrize(("now_ms", "executed"), [(DEADLINE_MS - 1, 1), (DEADLINE_MS, 0)])
def test_the_time_for_a_shards_own_calls_counts_from_the_beginning_of_the_lane(now_ms, executed):
    shard = Shard()
    shard.step()
    shard.now_ms = now_ms
    shard.step((HERE, lanes.Submit(1, (submitted(COUNTING),))))
    assert len(shard.draft.entries) == executed
