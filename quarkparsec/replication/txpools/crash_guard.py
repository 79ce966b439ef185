"""Poison detection: finds the transactions that keep crashing a process, and bans them for a while.

A process that dies can't name the cause. So after two crashes in a row, it writes down each call before the call can
run: those are its *suspects*. A call that was a suspect at three of the last five crashes is banned. An innocent call
is usually mined in between, and a slave that leads no shard has no suspects.

Every slave learns of a ban (`replicator`). Pools enforce it at their entrance, so it doesn't matter who brings the
transaction back: a journal, a replica, a gateway or a client.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Final, NamedTuple

from msgspec import Struct

from quarkparsec.limits import RESUBMISSION_MS
from quarkparsec.shard.candidate import Candidate, Kind, kind_of
from quarkparsec.types import Hash32
from quarkparsec.wire.replication import Ban

UNWATCHED_CRASHES: Final = 2
"""Crashes in a row after which a process writes its suspects down. Until then, no call waits for a write."""

STRIKES_MAX: Final = 3
"""A call that was a suspect at so many crashes is banned."""

CRASHES_MAX: Final = UNWATCHED_CRASHES + STRIKES_MAX
"""The most crashes that one call can cause in one slave, which is also the number of crashes that are remembered."""

STEADY_MS: Final = 600_000
"""After this uptime, a process resets its count of crashes. Before a call returns to a slave, it may crash each of
the other replicas.
"""

POOLED_SUSPECT_MS: Final = 60_000
"""A call that has been in a pool for this long without a crash is no suspect any more."""

ARRIVING_SUSPECT_MS: Final = 1_000
"""How long a new call stays a suspect on its way into a pool. That includes the wait for the record."""

RETURNING_SUSPECT_MS: Final = POOLED_SUSPECT_MS
"""How long a copy stays a suspect on its way back into a pool. Filling many full pools takes seconds."""

VISITING_SUSPECT_MS: Final = 10_000
"""How long a call from another shard's pool stays a suspect. Its round usually ends within a second."""

BAN_MS: Final = RESUBMISSION_MS
"""How long a ban lasts: until gateways have stopped offering the transaction."""

BAN_FORWARD_MIN_MS: Final = 30_000
"""A ban isn't passed on during its last moments, or it could reach a pool that has accepted the transaction anew."""

BANNED: Final = (
    f"banned for {BAN_MS // 60_000} minutes, because the node has failed repeatedly while this transaction waited; "
    "send it again later, or sign another one with its nonce"
)


class CrashRecord(Struct, frozen=True):
    """The crash guard's state on the disk, which the next process reads if this one dies."""

    crashes: tuple[tuple[Hash32, ...], ...] = ()
    """The suspects at each of the latest crashes in a row."""
    bans: tuple[tuple[Hash32, int], ...] = ()
    """Banned transactions, and when their bans end by the wall clock."""


class _Suspect(NamedTuple):
    version: int
    """The first version of the record that lists the call."""
    since_ms: int
    until_ms: int
    """When the suspicion ends if no pool has the call."""


def calls_among(candidates: Iterable[Candidate]) -> Iterator[Hash32]:
    """Yield the hashes of the transactions that have enough gas to run code."""
    for candidate in candidates:
        if kind_of(candidate.transaction) is not Kind.PAYMENT:
            yield candidate.transaction.hash


class CrashGuard:
    """The suspects and the bans of one process. Its driver writes `record` whenever `version` has risen."""

    def __init__(self) -> None:
        self.version = 1
        """Counts the changes of the record. Invariant: `recorded <= version`."""
        self.recorded = 0
        """The latest version that the driver has written, or has timed out writing. Its suspects may run."""
        self._crashes: tuple[tuple[Hash32, ...], ...] = ()
        """The suspects at each of the latest consecutive crashes, the oldest first."""
        self._steady_at_ms: int | None = None
        """When the count of crashes will be reset; None if it has been."""
        self._suspects: dict[Hash32, _Suspect] = {}
        self._banned_until_ms: dict[Hash32, int] = {}

    def load(self, now_ms: int, clock_ahead_ms: int, record: CrashRecord) -> int:
        """Initialize from the previous process's `record`, and ban the calls that were suspects at too many crashes.

        `clock_ahead_ms` is the wall clock minus `now_ms`. Returns the number of newly banned calls.
        """
        wall_ms = now_ms + clock_ahead_ms
        self.ban(now_ms, ((banned, until_ms - wall_ms) for banned, until_ms in record.bans))
        strikes = Counter(chain(*record.crashes))
        guilty = [call for call, count in strikes.items() if count >= STRIKES_MAX]
        self.ban(now_ms, ((call, BAN_MS) for call in guilty))
        self._crashes = tuple(
            tuple(call for call in suspects if strikes[call] < STRIKES_MAX)
            for suspects in record.crashes[1 - CRASHES_MAX :]
        )
        self._steady_at_ms = now_ms + STEADY_MS
        return len(guilty)

    def record(self, clock_ahead_ms: int) -> CrashRecord:
        """Return the suspects and bans to write to disk, for the next process to read if this one dies now."""
        bans = self._banned_until_ms.items()
        return CrashRecord(
            () if self._steady_at_ms is None else (*self._crashes, tuple(self._suspects)),
            tuple((banned, until_ms + clock_ahead_ms) for banned, until_ms in bans),
        )

    def tick(self, now_ms: int, is_pooled: Callable[[Hash32], bool]) -> None:
        """Expire suspects, bans and the count of crashes. `is_pooled` says whether a transaction is in a txpool."""
        if self._steady_at_ms is not None and now_ms >= self._steady_at_ms:
            self.forget_crashes()
        suspects = {
            call: suspect
            for call, suspect in self._suspects.items()
            if now_ms < suspect.until_ms
            or (now_ms - suspect.since_ms < POOLED_SUSPECT_MS and is_pooled(call))
        }
        bans = {call: end_ms for call, end_ms in self._banned_until_ms.items() if now_ms < end_ms}
        if len(suspects) < len(self._suspects) or len(bans) < len(self._banned_until_ms):
            self._suspects, self._banned_until_ms = suspects, bans
            self.version += 1

    # --- suspects

    @property
    def is_watching(self) -> bool:
        """Whether the process has crashed so often that calls must be written to the record before they run."""
        return len(self._crashes) >= UNWATCHED_CRASHES

    def suspect(
        self, now_ms: int, calls: Iterable[Hash32], lasts_ms: int = ARRIVING_SUSPECT_MS
    ) -> int:
        """Note `calls` as possible causes of the next crash, if the process keeps crashing. Call this before they
        run.

        Returns the version of the record that must be on disk (`recorded`) before they may run; 0 if they needn't
        wait.
        """
        needed, new = 0, _Suspect(self.version + 1, now_ms, now_ms)
        for call in calls if self.is_watching else ():
            if not self.is_banned(call):
                version, since_ms, until_ms = self._suspects.get(call, new)
                self._suspects[call] = _Suspect(
                    version, since_ms, max(until_ms, now_ms + lasts_ms)
                )
                needed = max(needed, version)
        self.version = max(self.version, needed)
        return needed

    def forget_crashes(self) -> None:
        """Reset the count of crashes, so that no call is blamed if this process ends, either."""
        if self._steady_at_ms is not None:
            self._crashes, self._suspects, self._steady_at_ms = (), {}, None
            self.version += 1

    # --- bans

    @property
    def banned(self) -> list[Hash32]:
        """The hashes of all banned transactions."""
        return list(self._banned_until_ms)

    def is_banned(self, transaction_hash: Hash32) -> bool:
        """Return whether txpools must refuse the transaction."""
        return transaction_hash in self._banned_until_ms

    def ban(self, now_ms: int, bans: Iterable[Ban]) -> list[Hash32]:
        """Add `bans`, and return the newly banned hashes.

        A known ban keeps its expiry, so that slaves can't prolong it by passing it back and forth.
        """
        new = {
            banned: now_ms + min(left_ms, BAN_MS)
            for banned, left_ms in bans
            if left_ms > 0 and not self.is_banned(banned)
        }
        self._banned_until_ms |= new
        self.version += bool(new)
        return list(new)

    def bans_to_send(self, now_ms: int, hashes: Iterable[Hash32]) -> tuple[Ban, ...]:
        """Return the bans among `hashes` with their remaining times, except those that are about to expire."""
        bans = ((banned, self._banned_until_ms.get(banned, now_ms) - now_ms) for banned in hashes)
        return tuple((banned, left_ms) for banned, left_ms in bans if left_ms > BAN_FORWARD_MIN_MS)
