"""The autopilot's settings, and what it tells operators and the next leading master
(replication/placement/autopilot.py)."""

from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.codec.durations import duration_text
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import Recipient, ShardId, is_shard_count
from quarkparsec.wire.moves import MoveId

REPLACE_AFTER_MS: Final = 300_000
"""By default, a slave counts as failed after so long an absence. A reboot or an upgrade takes less."""

REPLACE_AFTER_RANGE_MS: Final = (5_000, 365 * 86_400_000)
"""What an operator may choose instead. The restart of a process takes a few seconds."""

COPY_MB_PER_S: Final = 64
"""By default, a slave fetches copies of shards at about half the speed of a gigabit link."""

COPY_RATE_RANGE_MB_PER_S: Final = (1, 100_000)
"""What an operator may choose instead. At a lower rate, sources would release their snapshots between two pieces."""

NO_AUTOPILOT: Final = (
    "there is no autopilot on a development chain, or until masters and gateways are upgraded"
)


NO_SPREADING: Final = (
    "an existing contract can't be spread until the masters are upgraded, "
    "and never on a development chain"
)


class AutopilotSettings(Struct, frozen=True, array_like=True):
    """What the operator lets the master do by itself."""

    is_on: bool = False
    max_shards: int = 0
    """No split leads to more shards. With 0, there is none."""
    replace_after_ms: int = REPLACE_AFTER_MS
    configured_max: int = 0
    """The `max_shards` that cluster.json had when these settings were made. A later change of that file holds."""
    copy_mb_per_s: int = COPY_MB_PER_S

    def changed_to(self, stored: AutopilotSettings | None) -> AutopilotSettings:
        """Return the settings in force, if these are cluster.json's, and `stored` those that an operator has made."""
        settings = stored or self
        if settings.configured_max == self.max_shards:
            return settings
        return replace(settings, max_shards=self.max_shards, configured_max=self.max_shards)

    @property
    def text(self) -> str:
        """The settings in words."""
        splits = f"splits up to {self.max_shards} shards" if self.max_shards else "never splits"
        does = f"replaces replicas after {duration_text(self.replace_after_ms)}, and {splits}"
        return f"on: it {does}" if self.is_on else f"paused; when on, it {does}"


class StepView(Struct, frozen=True, array_like=True):
    """A step that the autopilot has begun."""

    time_s: int
    """In seconds since 1970."""
    action: str
    reason: str
    error: str = ""


class CopyView(Struct, frozen=True, array_like=True):
    """A copy that is under way. The fields after `source` are those of its `root.topology.Move`."""

    id: MoveId
    source: str
    shard_id: ShardId
    slave: str
    instead_of: str
    is_more: bool
    is_preferred: bool
    reason: str = ""
    """Why the autopilot has begun the move; "" if somebody else has."""


class StorageSize(Struct, frozen=True, array_like=True):
    """The estimated number of slots in the own storage of a contract that is being spread."""

    contract: Recipient
    slots: int

    def slots_of(self, contract: Recipient) -> int | None:
        """Return the estimate if it is about `contract`, and otherwise None."""
        return self.slots if contract == self.contract else None


class SpreadingView(Struct, frozen=True, array_like=True):
    """What only the master knows about the spreading of existing contracts. The root chain has the progress."""

    contract: bytes = b""
    """The last one that was begun."""
    reason: str = ""
    candidates: tuple[Recipient, ...] = ()
    """The contracts that are next, or will be if the present load lasts."""
    exempt: tuple[Recipient, ...] = ()
    walked: tuple[Recipient, ...] = ()
    """The latest contracts that calls have walked, and that the node therefore doesn't spread by itself."""
    size: StorageSize | None = None
    """The last estimate from the shard of the contract that is being spread."""


class AutopilotView(Struct, frozen=True, array_like=True):
    """What the autopilot has done and learned."""

    settings: AutopilotSettings = AutopilotSettings()
    steps: tuple[StepView, ...] = ()
    """The last ones, in order."""
    waiting: str = ""
    """Why it leaves something undone; "" if it doesn't."""
    loads: tuple[float, ...] = ()
    """The shards' loads by which it spreads the leaders. Empty until the chain has had a lasting backlog."""
    vacated: tuple[tuple[ShardId, str, int], ...] = ()
    """The shards that were lately moved, each with the slave that it has left, and when."""
    spreading: SpreadingView | None = None
    copies: tuple[CopyView, ...] = ()
    """What the next leading master resumes."""
    leaving: tuple[str, ...] = ()
    """The slaves of the hosts that are being retired."""


def check_max_shards(count: int) -> None:
    """Raise InvalidInput unless splits can end at this number of shards."""
    if count and not (is_shard_count(count) and count <= SHARDS_MAX):
        raise InvalidInput(
            f"the maximum number of shards must be a power of two up to {SHARDS_MAX}, or 0 for no splits, not {count}"
        )


def check_copy_rate(mb_per_s: int) -> None:
    """Raise InvalidInput unless copies may be limited to this rate."""
    least, most = COPY_RATE_RANGE_MB_PER_S
    if not least <= mb_per_s <= most:
        raise InvalidInput(
            f"the rate limit for copying replicas must be between {least} and {most:,} MB/s"
        )


def check_replace_after(time_ms: int) -> None:
    """Raise InvalidInput unless a slave may count as lost after this time."""
    least_ms, most_ms = REPLACE_AFTER_RANGE_MS
    if not least_ms <= time_ms <= most_ms:
        raise InvalidInput(
            f"the wait before a replica is replaced must be between {duration_text(least_ms)} "
            f"and {duration_text(most_ms)}"
        )
