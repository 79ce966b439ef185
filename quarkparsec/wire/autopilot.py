"""The autopilot's settings, and what it tells operators and the next leading master (placement/autopilot.py)."""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import is_shard_count

REPLACE_AFTER_MS: Final = 300_000
"""By default, a slave is lost after so long an absence. A reboot or an upgrade takes less."""


class AutopilotSettings(Struct, frozen=True, array_like=True):
    """What the operator lets the master do by itself."""

    is_on: bool = False
    max_shards: int = 0
    """No split leads to more shards. With 0, there is none."""
    replace_after_ms: int = REPLACE_AFTER_MS


class StepView(Struct, frozen=True, array_like=True):
    """A step that the autopilot has begun."""

    time_s: int
    """In seconds since 1970."""
    action: str
    reason: str
    error: str = ""


class AutopilotView(Struct, frozen=True, array_like=True):
    """What the autopilot has done and learned."""

    settings: AutopilotSettings = AutopilotSettings()
    steps: tuple[StepView, ...] = ()
    """The last ones, in order."""
    waiting: str = ""
    """Why it leaves something undone; "" if it doesn't."""
    loads: tuple[float, ...] = ()
    """The shards' loads by which it spreads the leaders. Empty until the chain has had a lasting backlog."""


def check_max_shards(count: int) -> None:
    """Raise InvalidInput unless splits can end at this number of shards."""
    if count and not (is_shard_count(count) and count <= SHARDS_MAX):
        raise InvalidInput(
            f"the maximum number of shards is a power of two up to {SHARDS_MAX}, or 0 for no splits, not {count}"
        )
