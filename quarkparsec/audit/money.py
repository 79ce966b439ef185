"""Checks the money at each root block of an audit, to the wei.

All own balances and the pending fees must be the supply that the root block names. If the epoch before was summed,
too, each shard's balances must have changed by what its legs and fees say. If the epoch ends with a split, the old
shard is compared with the sum of its two halves.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from quarkparsec.audit.findings import Findings
from quarkparsec.audit.legs import EpochLegs
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.types import Epoch, ShardId, Wei

Sums = Mapping[ShardId, Wei | None]
"""The own balances of each shard; None if they couldn't be summed."""


class Money(NamedTuple):
    """The money at a root block, in wei."""

    epoch: Epoch
    balances: Wei
    """The sum of all own entries of all shards."""
    fees_pending: Wei
    supply: Wei
    """According to the root block: genesis supply + minted − burned."""
    genesis_supply: Wei

    @property
    def surplus(self) -> int:
        """How much money there is too much; negative if money is missing."""
        return self.balances + self.fees_pending - self.supply


class MoneyAudit:
    """The sums, one epoch after the other."""

    def __init__(
        self,
        genesis: Genesis,
        legs_of: Callable[[RootBlock, int], EpochLegs],
        findings: Findings,
    ) -> None:
        """`legs_of`: the legs of an epoch with the given number of shards."""
        self.latest: Money | None = None
        """The sums at the last epoch for which every shard could be summed."""
        self._genesis_supply: Final = genesis.supply
        self._first_block: Final = genesis.first_block
        self._legs_of: Final = legs_of
        self._findings: Final = findings
        self._before: tuple[int, Sums] = (-1, {})

    def remember(self, epoch: Epoch, sums: Sums) -> None:
        """Keep these sums for the check of the next epoch."""
        self._before = epoch, sums

    def check(self, root: RootBlock, sums: Sums) -> None:
        """Note everything that doesn't add up at `root`."""
        self._check_supply(root, sums)
        epoch, before = self._before
        if self._first_block <= epoch == root.number - 1:
            with self._findings.at(root.number, None, "legs"):
                self._check_gains(root, before, sums)
        self.remember(root.number, sums)

    def _check_supply(self, root: RootBlock, sums: Sums) -> None:
        known = [each for each in sums.values() if each is not None]
        if len(known) < len(sums):
            return
        self.latest = Money(
            root.number, Wei(sum(known)), root.fees_pending, root.supply, self._genesis_supply
        )
        surplus = self.latest.surplus
        if surplus:
            with self._findings.at(root.number, None, "supply") as report:
                report(f"balances and pending fees differ from the supply by {surplus:+} wei")

    def _check_gains(self, root: RootBlock, before: Sums, sums: Sums) -> None:
        legs = self._legs_of(root, len(before))
        for shard_id in legs.shards:
            then, now = before[shard_id], _with_half(sums, shard_id, len(before))
            if then is None or now is None:
                continue
            surplus = now - then - legs.gain(shard_id, root.summaries[shard_id])
            if surplus:
                with self._findings.at(root.number, shard_id, "legs") as report:
                    report(f"the balances differ by {surplus:+} wei from what the legs say")


def _with_half(sums: Sums, shard_id: ShardId, shard_count: int) -> Wei | None:
    """The balance of one of `shard_count` shards, including the half that may have been split off."""
    parts = [sums[ShardId(each)] for each in range(shard_id, len(sums), shard_count)]
    known = [part for part in parts if part is not None]
    return Wei(sum(known)) if len(known) == len(parts) else None
