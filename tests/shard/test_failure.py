"""What must happen before a stopped shard restarts."""

import errno

import pytest

from quarkparsec.errors import Corrupt, DiskFull, InvariantBroken, Unavailable
from quarkparsec.shard.failure import (
    SHARD_RESTART_DELAY_MS,
    SHARD_RESTARTS_MAX,
    SHARD_STEADY_MS,
    RestartPolicy,
    ShardFailure,
    judge,
)
from quarkparsec.types import ShardId

SHARD = ShardId(3)
FAULT = InvariantBroken("a fact")


def is_over(
    failure: ShardFailure, after_ms: int, *, room: bool = False, replaced: bool = False
) -> bool:
    return failure.is_over(failure.since_ms + after_ms, has_room=room, is_replaced=replaced)


def test_a_shard_with_a_damaged_database_waits_for_a_new_one() -> None:
    failure = judge(SHARD, Corrupt("a checksum"), 0, None)
    assert "quarkparsec repair --shard 3" in failure.reason
    assert not is_over(failure, 10**9, room=True)
    assert is_over(failure, 0, replaced=True)


@pytest.mark.parametrize("error", [DiskFull("full"), OSError(errno.ENOSPC, "full")])
def test_a_shard_with_a_full_disk_waits_for_room(error: Exception) -> None:
    failure = judge(SHARD, error, 0, None)
    assert not is_over(failure, 10**9)
    assert is_over(failure, 0, room=True)


def test_after_a_bug_the_delay_doubles_until_the_shard_gives_up() -> None:
    failure, delays_ms = judge(SHARD, FAULT, 0, None), list[int]()
    while failure.restart_policy is RestartPolicy.TIME:
        delay_ms = SHARD_RESTART_DELAY_MS * 2 ** len(delays_ms)
        assert not is_over(failure, delay_ms - 1)
        assert is_over(failure, delay_ms)
        delays_ms.append(delay_ms)
        failure = judge(SHARD, FAULT, failure.since_ms + delay_ms, failure)
    assert len(delays_ms) == SHARD_RESTARTS_MAX
    assert not is_over(failure, 10**9, room=True)
    assert "restart the slave" in failure.reason


def test_a_shard_that_lost_its_replicas_never_gives_up() -> None:
    failure = judge(SHARD, Unavailable("alone"), 0, None)
    for _ in range(2 * SHARD_RESTARTS_MAX):
        assert is_over(failure, SHARD_RESTART_DELAY_MS)
        failure = judge(SHARD, Unavailable("alone"), failure.since_ms + 2_000, failure)


def test_a_bug_after_a_long_healthy_time_counts_as_the_first() -> None:
    first = judge(SHARD, FAULT, 0, None)
    assert judge(SHARD, FAULT, SHARD_STEADY_MS - 1, first).tries == 2
    assert judge(SHARD, FAULT, SHARD_STEADY_MS, first).tries == 1
