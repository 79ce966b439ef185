"""What decides where calls run: shards tally their calls, and the master answers with routes.

    shard ── LaneEnded, with tallies ──> master ── Open, with routes ──> every shard

So all shards of an epoch have the same routes. Blocks contain nothing of either.
"""

from __future__ import annotations

from typing import Annotated, Final

from msgspec import Meta, Struct

from quarkparsec.types import ShardId

_Count = Annotated[int, Meta(ge=0)]

OTHER_CONTRACTS: Final = b""
"""Stands for all contracts that have too few calls for a tally of their own, such as the Safes of many users."""


class Tally(Struct, frozen=True, array_like=True):
    """Similar calls that one shard has executed in one block."""

    contract: bytes
    """The contract that they have entered, or OTHER_CONTRACTS."""
    slot: bytes
    """The shared slot that they have changed: contract ‖ slot, or an account for its balance. b"" if there is
    none."""
    home: ShardId
    """The shard that has this slot. Without one, the shard of their main contract (shard/lanes/routes.py)."""
    calls: _Count
    time_us: _Count
    """The time of their runs."""
    hindered: _Count = 0
    """How many of them had a run that was undone, or had to let the batch of another shard go first."""
    holder: bytes = b""
    """The address whose entry of a mapping the slot is, if a formula knows it."""
    fill: float = 0
    """The share of the block's gas limit that they have used."""
    is_lone: bool = False
    """Whether all are from one sender, so that the block can't show what several would share."""


class Routes(Struct, frozen=True, array_like=True):
    """Where the calls of one epoch run, unless that is their home."""

    meetings: dict[bytes, ShardId] = {}
    """For each hot slot, the shard in which the calls meet that change it. The hottest comes first."""
    leaving: dict[bytes, bool] = {}
    """For busy contracts, whether their calls without a hot slot run in their senders' shards."""
    crowded: tuple[ShardId, ...] = ()
    """The shards whose other contracts' calls do that."""


NO_ROUTES: Final = Routes()


class CoreUse(Struct, frozen=True, array_like=True):
    """How many cores were in use since a slave's last report, on average."""

    own: float
    """By the slave's process."""
    idle: float
    """By nobody, of those that it may use."""
