"""What decides where calls run: after lane 1, shards count their waiting calls, and the master plans the legs.

Calls that must share a leg form a *group*, which has a number from 0 on. Blocks contain nothing of this.
"""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from quarkparsec.types import ShardId

SEVERAL_GROUPS: Final = -1
"""The group of the calls that belong to several. Its leg is the last one."""

NO_GROUP: Final = -2
"""For calls that can run in any leg."""

UNKNOWN_GROUP: Final = -3
"""For calls of a function that their source hasn't studied. A census counts them under NO_GROUP."""


class Census(Struct, frozen=True, array_like=True):
    """The transactions that lane 1 has left in one shard."""

    room: int
    """The gas for which this shard's leg has room and time."""
    calls: int = 0
    """How many can run by sums."""
    demands: tuple[tuple[int, int, int], ...] = ()
    """The class of a tip, a group, and the gas of such calls."""
    homes: dict[int, ShardId] = {}
    """For each group, the shard in which its calls borrow least."""
    reserved: dict[ShardId, int] = {}
    """The gas that the other transactions need in each shard's block."""
    summing_senders: int = 0
    ticket_senders: int = 0


class LegPlan(Struct, frozen=True, array_like=True):
    """One shard's part of the master's plan."""

    legs: tuple[ShardId, ...]
    """The shards that execute a leg, in the serial order."""
    owners: tuple[ShardId, ...]
    """The shards that take part from the first exchange on."""
    ticket_share: float
    """The share of lane 2's time that tickets get afterwards."""
    sources: tuple[ShardId, ...] = ()
    """The shards that deal calls to this one's leg."""
    places: dict[int, ShardId] = {}
    """The leg of each group."""
    grouped_gas: dict[ShardId, int] = {}
    """What each leg takes of this shard's calls that have a group."""
    free_gas: dict[ShardId, int] = {}
    """What each leg takes of this shard's other calls."""
