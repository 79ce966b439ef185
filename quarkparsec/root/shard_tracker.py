"""Progress tracker: the master's state for each shard, with timeouts and retransmission.

A shard is *joined* once its join attempt has been answered with a Welcome, and *caught up* once it has reported that
it applied the root chain's head. Only shards that are caught up take part in an epoch. No epoch opens while a joined
shard lags behind. If that takes too long, the shard is excluded and must join again.

A joined shard is *dormant* while it has no work and no epoch needs it. The master neither tells it of new blocks nor
waits for it, and doesn't look at it in any step. It catches up when it is woken (`orders`).

A shard that stays silent is excluded. The master repeats a message that has no answer. A shard that is still working
says so, and gets more time, up to a limit. No fixed limit suits every host, and a shard that is always a little too
late would never be in a block. So both limits back off: they double when a shard exceeds them again and again.

A shard is *held* while it moves to another slave. It takes part in no epoch, and the master sends it nothing,
so its last block stays the last.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from functools import lru_cache
from typing import Any, Final

from quarkparsec.limits import RESEND_MS, RESPONSE_TIMEOUT_MS
from quarkparsec.primitives.effects import Effects
from quarkparsec.root.states import Excluded, Joined
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire import epoch as wire

WORKING_TIMEOUT_MS: Final = 60_000
"""A shard that reports that it is working is trusted for this long: ten times what a block may take, for a busy
machine."""

DOUBLINGS_MAX: Final = 6
"""How often a shard's time limits are doubled at most. Then it may be silent for five minutes, and work for an
hour."""

CALM_LIMITS: Final = 10
"""A shard's `overruns` are reset once this many times its `working_ms_max` has passed without another."""

REJOIN_MS: Final = 5_000
"""After a hold, a shard usually joins again at once. One that hasn't by this time counts as absent."""

NO_JOIN_ATTEMPT: Final = wire.JoinAttempt(0, 0)
"""Earlier than any shard's first join attempt."""


class Hold(Enum):
    """The stage of a hold: a pause in which a shard is kept out of the epochs, for a move or a change of its
    leader."""

    NONE = auto()
    WANTED = auto()
    """The shard is taken out as soon as no epoch is open and it has applied the last one."""
    TAKEN = auto()
    MOVED = auto()
    """The new topology is being written, so the shard can't be released any more."""


@dataclass(slots=True)
class TrackedShard:
    """One shard, as the master sees it."""

    shard_id: ShardId
    join_attempt: wire.JoinAttempt = NO_JOIN_ATTEMPT
    """The shard's latest join attempt."""
    joined: bool = False
    absence: str = "it has not joined yet"
    """Why the shard isn't joined, while it isn't."""
    applied: Epoch | None = None
    """The last root block that the shard has reported as applied in this join attempt, like Raft's matchIndex."""
    joined_at: int = 0
    """The last root block when the shard joined, even if that block was still being written."""
    was_dormant: bool = False
    """Whether the shard has been dormant since it joined. If so, each Commit for it carries all block hashes after
    `applied`."""
    work: wire.Work = wire.Work.NONE
    """The most urgent kind of work in the shard's txpool."""
    asked_ms: int | None = None
    """When the shard was first sent the message that it hasn't answered yet; None if it has answered everything."""
    said_ms: int = 0
    """When the master last sent the shard a message that needs an answer. Invariant: asked_ms <= said_ms, if set."""
    working_ms: int = 0
    """When the shard, or another one that it may be waiting for, last reported that it is still working."""
    hold: Hold = Hold.NONE
    rejoins_by_ms: int = 0
    """The time by which the shard should have rejoined after its last hold."""
    silences: int = 0
    """How often the shard has timed out by silence, less the quick epochs in which it has taken part since."""
    overruns: int = 0
    """How often the shard has timed out although it kept reporting that it was working."""
    overrun_ms: int = 0
    """When the shard last worked for too long."""

    @property
    def silence_ms_max(self) -> int:
        """The timeout for a silent shard. It doubles only from the second timeout on, because a single one is usually
        a real failure."""
        return RESPONSE_TIMEOUT_MS << min(max(0, self.silences - 1), DOUBLINGS_MAX)

    @property
    def working_ms_max(self) -> int:
        """The timeout for one message while the shard keeps reporting that it is working. It doubles with each
        overrun."""
        return max(WORKING_TIMEOUT_MS << min(self.overruns, DOUBLINGS_MAX), self.silence_ms_max)

    @property
    def is_held(self) -> bool:
        """Whether the shard is paused for a move or a new leader. The master then exchanges no messages with it."""
        return self.hold in (Hold.TAKEN, Hold.MOVED)

    @property
    def is_ready(self) -> bool:
        """Whether the shard has joined, and has pending transactions that can run, or may be able to."""
        return self.joined and self.work >= wire.Work.STUCK

    @property
    def has_all_blocks(self) -> bool:
        """Whether the shard's leader is known to have every committed block: it has applied those from before it
        joined, and has sealed the later ones itself."""
        return self.joined and self.applied is not None and self.applied >= self.joined_at

    def is_caught_up(self, head: Epoch) -> bool:
        """Return whether the shard has joined and applied block `head`, so that it may take part in the next
        epoch."""
        return self.joined and self.applied == head

    def is_changing(self, now_ms: int) -> bool:
        """Return whether the shard is getting another slave or leader, or has just got one and is about to join
        again."""
        return self.hold is not Hold.NONE or (not self.joined and now_ms < self.rejoins_by_ms)

    def end_hold(self, now_ms: int) -> None:
        """Let the shard join again."""
        self.hold, self.rejoins_by_ms = Hold.NONE, now_ms + REJOIN_MS

    def is_lost(self, now_ms: int) -> bool:
        """Return whether the shard has timed out: it has been silent, or working, for too long."""
        if self.asked_ms is None:
            return False
        waited_ms = now_ms - self.asked_ms
        silent_ms = min(waited_ms, now_ms - self.working_ms)
        return silent_ms >= self.silence_ms_max or waited_ms >= self.working_ms_max

    def back_off(self, now_ms: int) -> None:
        """Count a timeout, so that the shard gets more time after it has joined again."""
        if now_ms - self.working_ms < self.silence_ms_max:
            self.overruns, self.overrun_ms = self.overruns + 1, now_ms
        else:
            self.silences += 1

    def record_epoch(self, now_ms: int, took_ms: int) -> None:
        """Relax the timeouts' back-off after the shard has completed an epoch that took `took_ms`: a quick epoch
        cancels one silence, and overruns expire with time."""
        if self.silences and took_ms < self.silence_ms_max // 2:
            self.silences -= 1
        if now_ms - self.overrun_ms >= CALM_LIMITS * self.working_ms_max:
            self.overruns = 0

    def begin_join_attempt(self, join_attempt: wire.JoinAttempt) -> None:
        """Note that the shard has started over, so its earlier reports no longer count."""
        self.join_attempt = join_attempt
        self.joined = False
        self.applied, self.was_dormant = None, False
        self.work = wire.Work.NONE

    def follow(self, epoch: Epoch, work: wire.Work) -> None:
        """Record that the shard has applied root block `epoch`, and has `work` pending. A report of an older block is
        ignored, and one of the same block can only raise `work`."""
        if self.applied is None or epoch > self.applied:
            self.applied, self.work = epoch, work
        elif epoch == self.applied:
            self.work = max(self.work, work)


@lru_cache(maxsize=1)
def _all_but(shard_count: int, away: tuple[ShardId, ...]) -> tuple[ShardId, ...]:
    """Return the ids of all shards except those in `away`. Cached, because every epoch needs them, and they seldom
    change."""
    return tuple(sorted({*map(ShardId, range(shard_count))}.difference(away)))


class ShardTracker:
    """All shards of the root chain, in shard order."""

    def __init__(self, shard_count: int, term: int, effects: Effects[Any]) -> None:
        self._shards: Final[list[TrackedShard]] = []
        self._awake: Final[dict[ShardId, TrackedShard]] = {}
        """The shards that aren't dormant. Invariant: a shard that hasn't joined is awake."""
        self._term: Final = term
        self._effects: Final = effects
        self.grow(shard_count)

    def __iter__(self) -> Iterator[TrackedShard]:
        return iter(self._shards)

    def __len__(self) -> int:
        return len(self._shards)

    def __getitem__(self, shard_id: ShardId) -> TrackedShard:
        return self._shards[shard_id]

    @property
    def awake(self) -> Collection[TrackedShard]:
        """The shards that aren't dormant, whether they have joined or not."""
        return self._awake.values()

    @property
    def present(self) -> tuple[ShardId, ...]:
        """The shards that have joined."""
        return _all_but(len(self), self.away)

    @property
    def away(self) -> tuple[ShardId, ...]:
        """The shards that haven't joined."""
        return tuple(sorted([shard.shard_id for shard in self.awake if not shard.joined]))

    @property
    def ready(self) -> set[ShardId]:
        """The shards with transactions that may be able to run."""
        return {shard.shard_id for shard in self.awake if shard.is_ready}

    def have_joined(self, shards: Iterable[ShardId]) -> bool:
        """Return whether all of `shards` have joined."""
        return all(self[shard_id].joined for shard_id in shards)

    def are_caught_up(self, head: Epoch) -> bool:
        """Return whether all shards that have joined have applied `head`, or are dormant."""
        return all(shard.applied == head for shard in self.awake if shard.joined)

    def grow(self, shard_count: int) -> None:
        """Add the new shards of a split; they have to join."""
        for shard_id in map(ShardId, range(len(self), shard_count)):
            self._shards.append(TrackedShard(shard_id))
            self.wake(shard_id)

    def is_dormant(self, shard_id: ShardId) -> bool:
        """Return whether `shard_id` is dormant: idle, and not sent the Commits of new blocks."""
        return shard_id not in self._awake

    def make_dormant(self, shard: TrackedShard) -> None:
        """Stop sending Commits to a joined `shard` until it is woken."""
        shard.was_dormant = True
        del self._awake[shard.shard_id]

    def wake(self, shard_id: ShardId) -> None:
        """Mark `shard_id` as not dormant, so that the master waits for it again, and resends what it doesn't
        answer."""
        self._awake[shard_id] = self[shard_id]

    def exclude(self, shard: TrackedShard, reason: str) -> None:
        """Continue without a shard until it joins again."""
        self.wake(shard.shard_id)
        shard.was_dormant = False
        if shard.joined or shard.absence != reason:
            self._effects.announce(Excluded(shard.shard_id, reason))
        shard.joined, shard.absence = False, reason

    def include(self, shard: TrackedShard, last: Epoch) -> None:
        """Record that `shard` has joined, while block `last` is the head or is being written."""
        if not shard.joined:
            self._effects.announce(Joined(shard.shard_id))
        shard.joined, shard.joined_at = True, last

    # --- messages to the shards

    def invite_all(self, now_ms: int) -> None:
        """Invite every shard that hasn't joined, unless it is held."""
        for shard in self._shards:
            self.invite(now_ms, shard)

    def invite(self, now_ms: int, shard: TrackedShard) -> None:
        """Ask a shard to join, unless it has joined or is held."""
        if not (shard.joined or shard.is_held):
            shard.said_ms = now_ms
            self._effects.send(wire.Invite(shard.shard_id, self._term, shard.join_attempt))

    def request(self, now_ms: int, message: wire.FromMaster) -> None:
        """Send a new message that needs an answer."""
        shard = self[message.shard_id]
        shard.said_ms = shard.asked_ms = now_ms
        self._effects.send(message)

    def ask_again(self, now_ms: int, message: wire.FromMaster) -> bool:
        """Resend `message` if RESEND_MS has passed since the last message to its shard. If the shard has timed out,
        count that for the back-off instead, and return False."""
        shard = self[message.shard_id]
        if shard.joined and shard.is_lost(now_ms):
            shard.back_off(now_ms)
            return False
        if now_ms - shard.said_ms >= RESEND_MS:
            shard.said_ms = now_ms
            shard.asked_ms = now_ms if shard.asked_ms is None else shard.asked_ms
            self._effects.send(message)
        return True

    # --- messages from the shards

    def joined_sender(self, now_ms: int, message: wire.FromShard) -> TrackedShard | None:
        """Return the sender of `message`. If it hasn't joined, invite it and return None: its message doesn't
        count."""
        shard = self[message.shard_id]
        if shard.joined:
            return shard
        self.invite(now_ms, shard)
        return None

    def on_committed(self, now_ms: int, message: wire.Committed) -> TrackedShard | None:
        """Record that a shard has applied a root block, and return the shard; None if it hasn't joined or has
        answered an earlier master."""
        shard = self.joined_sender(now_ms, message)
        if shard is None or message.term != self._term:
            return None
        shard.follow(message.epoch, message.work)
        return shard

    def on_working(self, now_ms: int, message: wire.Working, together: Iterable[ShardId]) -> None:
        """Extend the timeout of a working shard, and of the shards `together` with it in a round, which may be
        waiting for it."""
        shard = self.joined_sender(now_ms, message)
        if shard is not None and message.term == self._term:
            for shard_id in (shard.shard_id, *together):
                self[shard_id].working_ms = now_ms
