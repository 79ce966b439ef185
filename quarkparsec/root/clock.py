"""A clock discipline: the wall clock sets the chain's time only while the monotonic clock agrees with it.

Timestamps never fall, so a block from the future can't be taken back, while a chain that is late can catch up at any
time. In doubt, the chain's time is therefore the earlier one, and blocks are made all the same.

*A running master* follows small steps of its wall clock. After a jump, in either direction, its time goes on by the
monotonic clock, which here includes suspensions. That lasts until the wall clock is back, or an operator confirms it.

*A master that begins* goes on with the time of the one that led before, if it has received that. Otherwise it trusts
its wall clock, unless that is before the head, or too long after it. An unconfirmed jump stays unconfirmed.

*A head that is ahead* of that time doesn't stop the chain's time: it runs a little slowly, until the two meet.

*A follower* imports no block from the future of its clock, beyond a drift. The producer's newest block is a second
clock for it: if that agrees with its wall clock, a jump needs no operator.

All times are in milliseconds. An *offset* is a time since 1970 minus the monotonic time, so only a jump changes it.
"""

from typing import Any, Final

import msgspec
from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import Corrupt, Rejected, malformed_as
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import Reader
from quarkparsec.root.importing.importer import Importer
from quarkparsec.root.states import ClockRead
from quarkparsec.root.store import CLOCK_ROW
from quarkparsec.wire.operations import ClockStatus

STEP_MS_MAX: Final = 30_000
"""A larger change of the wall clock is a jump. NTP corrects a running host by far less."""

STEP_RECOVERY: Final = 100
"""Consecutive steps add up towards STEP_MS_MAX, but 1 ms is forgiven for every so many ms that pass. No working
quartz drifts that fast."""

DRIFT_MS_MAX: Final = 2 * STEP_MS_MAX
"""How far a block may be ahead of a follower's clock. Both hosts may have taken a step."""

PAUSE_MS_MAX: Final = 180 * 86_400_000
"""The longest pause that a starting master accepts. Holidays are shorter, and a wrong year is longer."""

SLOW_PERCENT: Final = 90
"""The speed of the chain's time while it is ahead of the clock, in percent of real time. So contracts' deadlines
still arrive, and the lead shrinks."""

CONFIRMED_MS_MAX: Final = 600_000
"""How far the wall clock may differ from the time that an operator confirms."""

_REPORTED_MS_MAX: Final = 2**64 - 1
"""The largest integer that a message can carry. A timestamp may be that many seconds, so milliseconds are capped."""

_ROUNDING_MS: Final = 1_000
"""Timestamps are whole seconds."""

_CONFIRM: Final = "`quarkparsec confirm-clock`"
_ADVICE: Final = f"set the clock, or run {_CONFIRM} if it is right"

FOLLOWER_WAITS: Final = (
    "the next block is from the future of this follower's clock, so it waits; correct the clock "
    f"here or on the producer, or run {_CONFIRM} to accept the chain's time"
)

_UNITS_S: Final = ((86_400, "days"), (3_600, "hours"), (60, "minutes"))


class StoredClock(msgspec.Struct, frozen=True):
    """The part of the clock's state that is persisted, so that it survives a restart."""

    jump_ms: int = 0
    """By how much the wall clock has jumped ahead, while that is unconfirmed."""
    lead_ms: int = 0
    """By how much the chain is known to be ahead of the clock. A follower tolerates that in addition to
    DRIFT_MS_MAX."""
    is_lead_confirmed: bool = False

    @classmethod
    def read(cls, reader: Reader) -> StoredClock:
        """Load the clock's state from the root chain's database. Raises Corrupt."""
        with malformed_as(Corrupt, "the state of the chain's clock"):
            return read_typed_json(reader.get(CLOCK_ROW) or b"{}", cls)


class ChainClock:
    """The source of block timestamps in the leading master. Until the first `read`, the time is simply `now_ms`."""

    def __init__(
        self, genesis: Genesis, reader: Reader, importer: Importer, effects: Effects[Any]
    ) -> None:
        self._genesis_ms: Final = 1_000 * genesis.timestamp
        self._importer: Final = importer
        self._effects: Final = effects
        self._stored = StoredClock.read(reader)
        self._asleep_ms = 0
        self._read_ms: int | None = None
        """The monotonic time of the last reading."""
        self._wall = 0
        """The offset of the wall clock."""
        self._trusted: int | None = 0
        """The offset from which the chain's time is derived; None while no reading has been plausible for the head's
        timestamp."""
        self._base = 0
        """The offset against which a change of the wall clock is judged to be a step or a jump. It slowly follows
        `_trusted`."""
        self._slow_since: tuple[int, int] | None = None
        """While the chain's time is ahead and runs slowly: its value at some moment, and the monotonic time of that
        moment."""
        self._head_ms = self._head_number = 0
        self._follows = False

    # --- what can be read

    def time_ms(self, now_ms: int) -> int:
        """Return the chain's current time, in milliseconds since 1970: the trusted clock or, while the chain is ahead
        of that, a slowed time. A new block gets this time, unless its parent's is later."""
        monotonic_ms = now_ms + self._asleep_ms
        time_ms = 0 if self._trusted is None else monotonic_ms + self._trusted
        if self._slow_since is None:
            return time_ms
        head_ms, since_ms = self._slow_since
        return max(time_ms, head_ms + (monotonic_ms - since_ms) * SLOW_PERCENT // 100)

    def trusted_ms(self, now_ms: int) -> int:
        """Return the time to pass on to the next leading master, or 0 if no clock reading is trusted."""
        return 0 if self._trusted is None else now_ms + self._asleep_ms + self._trusted

    def latest_s(self, now_ms: int) -> int:
        """Return the latest timestamp that a follower may import now."""
        clock_ms = max(self._wall_ms(now_ms), self.trusted_ms(now_ms))
        return (clock_ms + self._stored.lead_ms + DRIFT_MS_MAX) // 1_000

    def status(self, now_ms: int) -> ClockStatus:
        """Return the wall clock's time and the chain's, and what is wrong with them."""
        wall_ms = self._wall_ms(now_ms)
        is_unsure = self._trusted is None and self._follows and wall_ms > self._head_ms
        chain_ms = wall_ms if is_unsure else max(self.time_ms(now_ms), self._head_ms)
        if (early := self._importer.early) is not None:  # the time that `confirm` would accept
            chain_ms = 1_000 * early.header.timestamp
        chain_ms = min(chain_ms, _REPORTED_MS_MAX)
        return ClockStatus(max(0, wall_ms), chain_ms, self._warning(wall_ms - chain_ms))

    def _warning(self, ahead_ms: int) -> str:
        """Return the warning about the clock, or "". `ahead_ms`: the wall clock's time minus the chain's."""
        if self._importer.early is not None:
            return FOLLOWER_WAITS
        if self._trusted is not None and self._trusted != self._wall:
            return jumped(self._wall - self._trusted)
        if ahead_ms > DRIFT_MS_MAX:
            return long_pause(ahead_ms)
        is_ahead = -ahead_ms > DRIFT_MS_MAX and self._is_dated
        return ahead(-ahead_ms) if is_ahead and not self._stored.is_lead_confirmed else ""

    # --- what changes it

    def read(self, now_ms: int, reading: ClockRead, head: RootBlock, *, follows: bool) -> None:
        """Update the trusted time from a new `reading` of the wall clock: follow a small step, and ignore but record
        a jump.

        `follows`: this cluster is a follower. It also trusts its wall clock if that agrees with `head`, provided that
        `head` has just arrived and is the newest known block.
        """
        self._asleep_ms, self._wall = reading.asleep_ms, reading.ahead_ms - reading.asleep_ms
        monotonic_ms, is_first = now_ms + reading.asleep_ms, self._read_ms is None
        is_fresh = not is_first and head.number != self._head_number
        is_fresh &= not follows or self._importer.is_last(head)
        self._head_ms, self._head_number = 1_000 * head.header.timestamp, head.number
        self._follows, is_set = follows, False
        if is_first or self._trusted is None:
            self._trust(self._first_offset(monotonic_ms, reading.inherited))
            is_set = not is_first and self._trusted is not None
        self._take_step(now_ms)
        if follows and is_fresh and abs(self._head_ms - self._wall_ms(now_ms)) <= STEP_MS_MAX:
            self._trust(self._wall)
        self._advance_from_head(now_ms)
        self._note_lead(now_ms, is_first=is_first, may_end=is_fresh or is_set)
        self._note_jump()

    def confirm(self, now_ms: int, seen_ms: int | None) -> None:
        """Trust the wall clock from now on, because an operator has confirmed it, and accept that the chain is ahead
        of it, if it is. Raises Rejected if `seen_ms`, the time shown to the operator, is too far from the wall
        clock."""
        wall_ms = self._wall_ms(now_ms)
        if seen_ms is not None and abs(seen_ms - wall_ms) > CONFIRMED_MS_MAX:
            raise Rejected(other_time(wall_ms - seen_ms))
        self._trust(self._wall)
        self._advance_from_head(now_ms)
        lead_ms = self._head_ms - wall_ms
        if (early := self._importer.early) is not None:
            # The waiting block may be old by now. When it was made, it added to the lead at most the time between its
            # parent and itself.
            leap_ms = 1_000 * early.header.timestamp - self._head_ms
            last_ms = 1_000 * self._importer.tip(early).header.timestamp
            lead_ms = max(last_ms - wall_ms, self._stored.lead_ms + leap_ms)
        if lead_ms > 0:
            self._store(lead_ms=max(lead_ms, self._stored.lead_ms), is_lead_confirmed=True)
        self._note_jump()

    # --- internals

    @property
    def _is_dated(self) -> bool:
        """Whether the head's timestamp came from a clock, and not from the genesis file, which may name any time."""
        return self._head_ms > self._genesis_ms

    def _wall_ms(self, now_ms: int) -> int:
        return now_ms + self._asleep_ms + self._wall

    def _trust(self, offset: int | None) -> None:
        self._trusted, self._base = offset, offset or 0
        if offset is not None:
            self._slow_since = None

    def _first_offset(self, monotonic_ms: int, inherited: int | None) -> int | None:
        """Choose the offset that a starting master trusts. Prefer the offset `inherited` from the previous leading
        master, then the wall clock without its unconfirmed jump, then the wall clock itself. Return None if none of
        them is plausible for the head's timestamp."""
        stored, head = self._stored, self._head_ms - monotonic_ms
        # `head` is the offset at which it would now be the head's time. The head may be ahead of a sound clock, but
        # only by the drift, and by a lead that an operator has accepted.
        earliest = head - DRIFT_MS_MAX - (stored.lead_ms if stored.is_lead_confirmed else 0)
        if inherited is not None and inherited >= earliest:
            return inherited
        # If the wall clock still has its jump, `unjumped` is at the head or after it. If the jump has been reverted
        # meanwhile, `unjumped` lies before the head by about the jump. Half the jump separates the two cases.
        unjumped = self._wall - stored.jump_ms
        has_jump = stored.jump_ms and unjumped >= head - stored.jump_ms // 2
        if has_jump and earliest <= unjumped <= head + PAUSE_MS_MAX:
            return unjumped
        is_too_late = self._is_dated and self._wall > head + PAUSE_MS_MAX
        return None if self._wall < earliest or is_too_late else self._wall

    def _take_step(self, now_ms: int) -> None:
        """Follow the wall clock if it is within STEP_MS_MAX of `_base`. A larger change is a jump, and is ignored."""
        monotonic_ms = now_ms + self._asleep_ms
        passed_ms = 0 if self._read_ms is None else monotonic_ms - self._read_ms
        self._read_ms = monotonic_ms
        if self._trusted is None:
            return
        recovered_ms = max(0, passed_ms) // STEP_RECOVERY
        self._base += max(-recovered_ms, min(recovered_ms, self._trusted - self._base))
        if abs(self._wall - self._base) <= STEP_MS_MAX:
            if self._wall < self._trusted - _ROUNDING_MS:
                self._slow_since = self.time_ms(now_ms), monotonic_ms
            self._trusted = self._wall

    def _advance_from_head(self, now_ms: int) -> None:
        """If the head's timestamp is ahead of the chain's time, continue from that timestamp at SLOW_PERCENT of real
        time."""
        if self._is_dated and self._head_ms > self.time_ms(now_ms):
            self._slow_since = self._head_ms, now_ms + self._asleep_ms

    def _note_lead(self, now_ms: int, *, is_first: bool, may_end: bool) -> None:
        """Persist by how much the head is ahead of the clock at the first reading (`is_first`), and reset that lead
        once the clock has caught up.

        `may_end` allows the reset: the head is the newest block, or the clock has just been corrected.
        """
        lead_ms = self._head_ms - max(self._wall_ms(now_ms), self.trusted_ms(now_ms))
        if is_first and self._is_dated and lead_ms > self._stored.lead_ms + DRIFT_MS_MAX:
            self._store(lead_ms=lead_ms, is_lead_confirmed=False)
        elif may_end and lead_ms <= 0:
            self._store(lead_ms=0, is_lead_confirmed=False)

    def _note_jump(self) -> None:
        """Store by how much the wall clock is ahead of the trusted time."""
        if self._trusted is not None:
            jump_ms = max(0, self._wall - self._trusted)
            if abs(jump_ms - self._stored.jump_ms) > _ROUNDING_MS:
                self._store(jump_ms=jump_ms)

    def _store(self, **changes: Any) -> None:
        before, self._stored = self._stored, replace(self._stored, **changes)
        if self._stored != before:
            self._effects.persist({CLOCK_ROW: msgspec.json.encode(self._stored)}, sync=True)


# --- messages for operators


def jumped(by_ms: int) -> str:
    """Return the warning for a wall clock that differs by `by_ms` from the time that the master has kept or
    inherited."""
    way = "ahead of" if by_ms > 0 else "behind"
    return (
        f"the master's clock is {duration(by_ms)} {way} the time that the cluster has kept, "
        f"and the chain doesn't follow it; {_ADVICE}"
    )


def long_pause(pause_ms: int) -> str:
    """Return the warning for a wall clock that was too far after the head when the master started."""
    return (
        f"the master's clock is {duration(pause_ms)} after the last block, which is too long for a "
        f"usual pause, so the chain's time goes on from that block; {_ADVICE}"
    )


def ahead(lead_ms: int) -> str:
    """Return the warning for a head that is later than the wall clock."""
    return (
        f"the chain's time is {duration(lead_ms)} ahead of the master's clock, and can't go back; "
        f"{_ADVICE}"
    )


def other_time(by_ms: int) -> str:
    """Return the error for a confirmation that differs by `by_ms` from the wall clock."""
    way = "later" if by_ms > 0 else "earlier"
    return f"the master's clock is {duration(by_ms)} {way} than the time that was to be confirmed"


def duration(span_ms: int) -> str:
    """Format `span_ms` as text such as "3 hours", without its sign, in the largest unit that fits at least twice."""
    seconds = round(abs(span_ms) / 1_000)
    size, unit = next(
        (candidate for candidate in _UNITS_S if seconds >= 2 * candidate[0]), (1, "seconds")
    )
    return f"{round(seconds / size):,} {unit}"
