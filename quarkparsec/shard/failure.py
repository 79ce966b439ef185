"""Restart policy: why a shard has stopped after an error, and when it can be opened again.

Only the failed shard stops. The other shards of its slave continue, and so does the cluster. The remedy depends on
the error:

    DiskFault      space: the shard resumes as soon as the disk has free space, and accepts writes
    Corrupt        repair: the database contradicts itself or the root chain, and would do so again. The shard is
                   reopened only when its database has been replaced
    Incompatible   a restart with the release that wrote the database, which stays as it is
    Unavailable    time: the shard depends on others, such as its replicas. It is reopened after the first delay
    anything else  time: a bug may not show again, and neither may an ExecutionFault. The shard is reopened from its
                   database after a delay, as after a crash. The delay doubles each time; after several failures in
                   a row, the shard stays down
"""

from enum import Enum, auto
from errno import EDQUOT, EIO, ENOSPC, EROFS
from typing import Final, NamedTuple

from quarkparsec.errors import (
    Corrupt,
    DiskFault,
    DiskFull,
    ExecutionFault,
    Incompatible,
    Unavailable,
)
from quarkparsec.types import ShardId

SHARD_RESTART_DELAY_MS: Final = 1_000
"""Delay before a shard that failed because of a bug is reopened. It doubles with each further failure."""

SHARD_RESTARTS_MAX: Final = 6
"""Failures in a row, about a minute of them, after which the shard stays down until its slave restarts."""

SHARD_STEADY_MS: Final = 300_000
"""A shard that runs this long after it was reopened counts as healthy."""

REPAIR_COMMAND: Final = "quarkparsec repair"


class RestartPolicy(Enum):
    """What a stopped shard needs before it can be reopened."""

    ROOM = auto()
    REPAIR = auto()
    TIME = auto()
    RESTART = auto()
    """A restart of its slave, by an operator who has read the log."""


class ShardFailure(NamedTuple):
    """Why a shard has stopped, and when it may be reopened."""

    restart_policy: RestartPolicy
    reason: str
    """What happened, and what an operator should do."""
    since_ms: int
    tries: int = 0
    """How many times in a row the shard has been reopened after a delay."""

    def is_over(self, now_ms: int, *, has_room: bool, is_replaced: bool) -> bool:
        """Return whether the condition of the restart policy is met, so that the shard can be reopened.

        `has_room`: its disk has free space and accepts writes. `is_replaced`: its database has been replaced since
        the failure.
        """
        match self.restart_policy:
            case RestartPolicy.ROOM:
                return has_room
            case RestartPolicy.TIME:
                return now_ms - self.since_ms >= SHARD_RESTART_DELAY_MS << (self.tries - 1)
        return is_replaced


def judge(
    shard_id: ShardId,
    error: BaseException,
    now_ms: int,
    before: ShardFailure | None,
    *,
    has_others: bool = False,
) -> ShardFailure:
    """Classify the `error` that has stopped a shard, and return the failure with its restart policy.

    `before` is the shard's previous failure, if any. `has_others`: the shard has other replicas, so another takes
    over, and a damaged replica is copied anew.
    """
    if isinstance(error, OSError) and error.errno in (ENOSPC, EDQUOT):
        error = DiskFull(f"the disk is full: {error}")
    elif isinstance(error, OSError) and error.errno in (EROFS, EIO):
        error = DiskFault(f"the disk refuses writes: {error}")
    if isinstance(error, DiskFault):
        remedy = "there is room" if isinstance(error, DiskFull) else "the disk works"
        return ShardFailure(
            RestartPolicy.ROOM, f"{error}; the shard resumes once {remedy}", now_ms
        )
    if isinstance(error, Incompatible):
        return ShardFailure(RestartPolicy.RESTART, str(error), now_ms)
    if isinstance(error, Corrupt):
        advice = f"repair it with {REPAIR_COMMAND} --shard {shard_id}"
        advice = (
            "another replica takes over, and this one is copied anew" if has_others else advice
        )
        return ShardFailure(
            RestartPolicy.REPAIR, f"its database can't be used: {error}; {advice}", now_ms
        )
    if isinstance(error, Unavailable) and not isinstance(error, ExecutionFault):
        return ShardFailure(
            RestartPolicy.TIME, f"{error}; the shard will be reopened", now_ms, tries=1
        )
    reason = f"it failed ({type(error).__name__}: {error})"
    is_in_a_row = before is not None and now_ms - before.since_ms < SHARD_STEADY_MS
    tries = 1 + (before.tries if before is not None and is_in_a_row else 0)
    if tries > SHARD_RESTARTS_MAX:
        advice = "read its slave's log, then restart the slave"
        return ShardFailure(RestartPolicy.RESTART, f"{reason} repeatedly; {advice}", now_ms, tries)
    return ShardFailure(RestartPolicy.TIME, f"{reason} and will be reopened", now_ms, tries)
