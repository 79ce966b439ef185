"""Master failover: whether a master that isn't leading may lead, waits, or first gets what it lacks.

A master may lead only if its database has every entry of the root log (`root_log`). Its rules:

1. Only the first master of the configuration begins a log, and only if its database has never been in one. So masters
   that start with an empty etcd can't begin two chains.
2. If the database was in a log and etcd has lost it, or has an older one, this master stops: etcd may have been
   replaced or restored from a backup. An operator decides.
3. A database that isn't in the log but has the state with which the log began joins there. That is how the other
   masters of a new chain begin.
4. Any other database that isn't in the log has to copy the chain from the leading master.
"""

from typing import Final, NamedTuple

from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.primitives.store import Reader
from quarkparsec.root.failover.leader_transfer import Reach, Transferee
from quarkparsec.root.root_log import Position, beginning, read_position

REFILL: Final = "quarkparsec log refill"
LEAVE: Final = "quarkparsec log leave"


class LogState(NamedTuple):
    """What etcd says about the log. Positions are None if there is no log."""

    leader: str
    """The name of the leading master; "" if none leads."""
    first: Position | None
    last: Position | None
    left_by: str
    """The master that continued without the log; "" if none did."""
    reach: Reach | None = None
    """The reach that the leading master publishes (`leader_transfer`)."""
    transferee: Transferee | None = None


class BeginLog(NamedTuple):
    """Begin a log at this position, then lead."""

    position: Position


class Lead(NamedTuple):
    """The database has every entry of the log, so the master may lead."""


class JoinLog(NamedTuple):
    """Store this position. The database has the state that belongs to it."""

    position: Position


class CatchUp(NamedTuple):
    """Apply the entries after this position. If they are no longer kept, or don't fit, copy the chain."""

    position: Position


class CopyChain(NamedTuple):
    """Copy the chain from the leading master."""


class Wait(NamedTuple):
    """The step of a master that can do nothing yet."""

    reason: str


Step = BeginLog | Lead | JoinLog | CatchUp | CopyChain | Wait


def next_step(mine: Position | None, chain: Reader, log: LogState, *, is_first: bool) -> Step:
    """Return the next step for a master that isn't leading, by comparing `mine`, the log position of its database
    `chain`, with the `log` in etcd. `is_first`: whether it is the configuration's first master. Raises Corrupt if an
    operator must decide."""
    if log.left_by:
        return _after_leaving(mine, chain, log, is_first=is_first)
    if log.first is None or log.last is None:
        return _without_log(mine, chain, is_first=is_first)
    if mine is None:
        start = beginning(log.first.number, chain)
        return JoinLog(start) if start == log.first else CopyChain()
    if mine.number > log.last.number:
        raise Corrupt(
            f"etcd has an older log than this master: it ends at entry {log.last.number}, not {mine.number}. "
            f"If etcd was restored from a backup, stop all masters and run `{REFILL}` with the newest one"
        )
    if mine == log.last:
        return Lead()
    return CopyChain() if mine.number == log.last.number else CatchUp(mine)


def check_alone(chain: Reader) -> None:
    """Raise Rejected if `chain` belongs to a root log. A master must not run on it alone, because another master may
    have later blocks."""
    if read_position(chain) is not None:
        raise Rejected(
            "this chain is kept by several masters, so another one may have more of it. "
            f"To continue with this master alone, run `{LEAVE}` first, while etcd is running"
        )


def _without_log(mine: Position | None, chain: Reader, *, is_first: bool) -> Step:
    """Return the next step if etcd has no log: the first master creates it, and the others wait. Raises Corrupt if
    the database has been in a log, which etcd must then have lost."""
    if mine is not None:
        raise Corrupt(
            "etcd has lost the log of this chain. If etcd's data can't be restored, "
            f"stop all masters and run `{REFILL}` with the newest one"
        )
    if is_first:
        return BeginLog(beginning(1, chain))
    return Wait("the first master of the configuration has to begin the log")


def _after_leaving(mine: Position | None, chain: Reader, log: LogState, *, is_first: bool) -> Step:
    """Return the next step after a single master has left the log. Only that master may return, and it starts a
    new log."""
    if mine is None and is_first and log.last is not None:
        return BeginLog(beginning(log.last.number + 1, chain))
    return Wait(f"{log.left_by} went on without the log; start it as the first master")
