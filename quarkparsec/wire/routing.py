"""What the master hears about the load: the shards' tallies of their calls, and the slaves' use of cores."""

from __future__ import annotations

from typing import Annotated, Final

from msgspec import Meta, Struct

from quarkparsec.types import Recipient, ShardId, ShardKey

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
    """The shard that has this slot. Without one, the shard of their main contract."""
    calls: _Count
    time_us: _Count
    """The time of their runs."""
    hindered: _Count = 0
    """How many of them had to run again under a ticket, or for other sums."""
    holder: bytes = b""
    """The address whose entry of a mapping the slot is, if a formula knows it."""
    fill: float = 0
    """The share of the block's gas limit that they have used."""
    is_lone: bool = False
    """Whether all are from one sender, so that the block can't show what several would share."""
    is_sum: bool = False
    """Whether the calls only add to their shared slot, so that they can run in several shards at once."""


class StorageTally(Struct, frozen=True, array_like=True):
    """What one shard has changed in one block, wherever the calls ran."""

    changes: _Count
    """The accounts and the words."""
    contracts: tuple[tuple[Recipient, ShardKey, _Count], ...]
    """The plain contracts whose slots would divide, each with its changed words."""


class Routes(Struct, frozen=True, array_like=True):
    """Where release 0.10.0 runs calls. Later ones only read past this."""

    meetings: dict[bytes, ShardId] = {}
    leaving: dict[bytes, bool] = {}
    crowded: tuple[ShardId, ...] = ()


class CoreUse(Struct, frozen=True, array_like=True):
    """How many cores were in use since a slave's last report, on average."""

    own: float
    """By the slave's process."""
    idle: float
    """By nobody, of those that it may use."""
