"""What the model needs to know. All times are seconds of CPU time."""

from __future__ import annotations

import msgspec


class PerEpoch(msgspec.Struct, frozen=True):
    """What an epoch costs one process."""

    base: float
    per_shard: float

    def at(self, shards: int) -> float:
        return self.base + shards * self.per_shard


class EpochCosts(msgspec.Struct, frozen=True):
    """What an epoch costs however few transactions it has."""

    master: PerEpoch
    gateway: PerEpoch
    shard: float
    lane_master: float
    """What lane 2 or 3 adds for the master, per shard."""
    lane_shard: float
    exchange: float
    """A message between two shards and its answer, at both ends together."""


class TransferCosts(msgspec.Struct, frozen=True):
    """What one more transfer of a token costs."""

    gas: int
    gateway: float
    home: float
    """The cost in the sender's slave."""
    token: float
    """The cost in the token's slave, if that is another one."""


class MeasuredCosts(msgspec.Struct, frozen=True):
    """All of them, from one round."""

    epoch: EpochCosts
    in_shard: TransferCosts
    across: TransferCosts
    lent: TransferCosts
    lua: TransferCosts
    unspread: TransferCosts
    """The costs of one token that senders of all shards pay new accounts with."""
    spread: TransferCosts
    """The costs of that load with a spread token."""
