"""Which shards count as away."""

import pytest

from quarkparsec.root.failover.shard_failover import LEADER_GRACE_MS, FailureDetector
from quarkparsec.root.shard_tracker import Hold, TrackedShard


@pytest.mark.parametrize(
    ("hold", "due"), [(Hold.NONE, [0]), (Hold.WANTED, [0]), (Hold.TAKEN, []), (Hold.MOVED, [])]
)
def test_a_shard_that_is_held_for_a_move_gets_no_other_leader(hold, due):
    shards = [TrackedShard(0, joined=True, hold=hold)]
    detector = FailureDetector(0, shards)
    assert detector.tick(0, shards) == []
    shards[0].joined = False
    assert detector.tick(1, shards) == []
    assert detector.tick(1 + LEADER_GRACE_MS, shards) == due
