"""Catches the unexpected errors of a round's jobs, so that they cost the round and not the shard.

Such an error may come between any two steps, so the draft can't be trusted afterwards. But a job changes nothing else
that counts: the machine drops the round, and keeps its pool and its state. Errors of the database stop the shard.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from quarkparsec.errors import Corrupt, DiskFault
from quarkparsec.interfaces.effects import Job, Stopwatch
from quarkparsec.shard.lanes.open_round import OpenRound
from quarkparsec.state.journal import Fault


class FaultyResult(NamedTuple):
    """The result of a job in which something has gone wrong."""

    result: Any
    undone: tuple[Fault, ...]
    """The runs that were undone, and have left the draft sound."""
    error: Exception | None
    """What has ended the job, which then has no result."""


def guarded(open_round: OpenRound, job: Job) -> Job:
    """The job, but with a `FaultyResult` if it meets an unexpected error."""
    faults = open_round.draft.journal.faults

    def run(watch: Stopwatch) -> Any:
        known, result, error = len(faults), None, None
        try:
            result = job(watch)
        except (Corrupt, DiskFault, OSError):
            raise
        except Exception as caught:  # noqa: BLE001 - the machine drops the round
            error = caught
        if error is None and len(faults) == known:
            return result
        return FaultyResult(result, tuple(faults[known:]), error)

    return run
