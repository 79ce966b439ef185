"""Conservation of money: checks the supply at each root block of an audit, to the wei.

The balances that the shards own, plus the pending fees, must equal the supply in the root block. If the previous
epoch was summed, too, each shard's balances must have changed by what its legs and fees say. If the epoch ends with a
split, the old shard is compared with the sum of its two halves.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock, ShardBlock, ShardSummary
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.legs import Credit, WriteSet
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import Corrupt, InvalidInput, Rejected
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.shard.checks.legs import Executed, LegAgreement
from quarkparsec.state.copies import account_of
from quarkparsec.types import Epoch, ShardId, Wei
from quarkparsec.wire.borrowing import EntryCopy

Sums = Mapping[ShardId, Wei | None]
"""By shard, the sum of the balances that it owns; None if they couldn't be read."""


class Money(NamedTuple):
    """The money at a root block, in wei."""

    epoch: Epoch
    balances: Wei
    """The sum of the balances that all shards own."""
    fees_pending: Wei
    supply: Wei
    """According to the root block: genesis supply + minted − burned."""
    genesis_supply: Wei

    @property
    def surplus(self) -> int:
        """The wei by which balances and pending fees exceed the supply; negative if money is missing."""
        return self.balances + self.fees_pending - self.supply


class MoneyAudit:
    """Checks the sums of balances, one epoch after the other."""

    def __init__(
        self,
        genesis: Genesis,
        legs_of: Callable[[RootBlock, int], EpochLegs],
        findings: Findings,
    ) -> None:
        """`legs_of(root, shard_count)` returns the legs of the epoch of `root`, which had that many shards."""
        self.latest: Money | None = None
        """The sums at the last epoch for which every shard could be summed."""
        self._genesis_supply: Final = genesis.supply
        self._first_block: Final = genesis.first_block
        self._legs_of: Final = legs_of
        self._findings: Final = findings
        self._before: tuple[int, Sums] = (-1, {})
        """The last epoch that was summed, and its sums."""

    def remember(self, epoch: Epoch, sums: Sums) -> None:
        """Store the `sums` after `epoch` for the check of the next epoch, without checking them."""
        self._before = epoch, sums

    def check(self, root: RootBlock, sums: Sums) -> None:
        """Check `sums`, each shard's total balance after `root`, and record a finding for each mismatch.

        With the pending fees, they must add up to the supply. If the previous epoch was summed, each must also have
        changed by what the epoch's fees and cross-shard payments explain.
        """
        self._check_supply(root, sums)
        epoch, before = self._before
        if epoch == root.number - 1 and epoch >= self._first_block:
            with self._findings.at(root.number, None, "legs"):
                self._check_gains(root, before, sums)
        self.remember(root.number, sums)

    def _check_supply(self, root: RootBlock, sums: Sums) -> None:
        known = [total for total in sums.values() if total is not None]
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
        """Report each shard whose change of balances, from `before` to `sums`, its block doesn't explain."""
        legs = self._legs_of(root, len(before))
        for shard_id in legs.shards:
            then, now = before[shard_id], _sum_with_successors(sums, shard_id, len(before))
            if then is None or now is None:
                continue
            surplus = now - then - legs.gain(shard_id, root.summaries[shard_id])
            if surplus:
                with self._findings.at(root.number, shard_id, "legs") as report:
                    report(f"the balances differ by {surplus:+} wei from what the legs say")


def _sum_with_successors(sums: Sums, shard_id: ShardId, shard_count: int) -> Wei | None:
    """Return the total balance in `sums` of what was shard `shard_id` when there were `shard_count` shards.

    If it has been split since, that is the sum of both halves. Returns None if any part is unknown.
    """
    parts = [sums[ShardId(successor)] for successor in range(shard_id, len(sums), shard_count)]
    known = [part for part in parts if part is not None]
    return Wei(sum(known)) if len(known) == len(parts) else None


class EpochLegs(LegAgreement):
    """The cross-shard records (legs) of all shard blocks of one epoch. Construction raises Corrupt if unreadable."""

    def __init__(self, blocks: Mapping[ShardId, ShardBlock], shard_count: int) -> None:
        legs = {shard_id: block.legs for shard_id, block in blocks.items()}
        super().__init__(
            legs, {shard_id: _transfers(blocks[shard_id]) for shard_id in blocks}, shard_count
        )
        self._blocks: Final = blocks

    @property
    def shards(self) -> tuple[ShardId, ...]:
        """The shards whose blocks are known."""
        return tuple(self._blocks)

    def gain(self, shard_id: ShardId, summary: ShardSummary) -> Wei:
        """Return the wei by which fees and cross-shard payments should have changed the total balance of `shard_id`.

            gain = fees − tips − burned + minted
                 + credits that arrived − credits that left
                 + what its calls withdrew from accounts that they borrowed
                 − what calls in other shards withdrew from its accounts

        A call's withdrawal is the balance that it borrowed less the balance that it returned, and can be negative. A
        forwarding pointer has no balance: the account's money moved to the new contract. An account that isn't
        returned is unchanged.

        So if a shard creates or loses a single wei, the audit finds it in that shard, and not only in the total.
        """
        block = self._blocks[shard_id]
        gain = block.fees - summary.tips - summary.burned + summary.minted
        received = [credit for arrived in block.legs.credits for credit in arrived.credits]
        gain += sum(credit.amount for credit in received if isinstance(credit, Credit))
        for (source, _), shipped in self._shipped.items():
            if source == shard_id:
                gain -= sum(credit.amount for credit in shipped if isinstance(credit, Credit))
        for write_set in self._write_sets:
            executed = self._executed.get(write_set.leg.ticket)
            if executed is not None:
                taken = _withdrawn(executed, write_set.leg)
                gain += taken if executed.shard_id == shard_id else 0
                gain -= taken if write_set.shard_id == shard_id else 0
        return Wei(gain)


def _withdrawn(executed: Executed, leg: WriteSet) -> int:
    """Return the wei that the cross-shard calls in `executed` took from the accounts that one shard had lent them.

    That is the balances as they were lent, minus the balances that `leg` writes back. It can be negative.
    """
    lent = executed.lent
    return sum(
        _balance(lent[copy.recipient]) - _balance(copy)
        for copy in leg.returned
        if copy.recipient in lent
    )


def _balance(copy: EntryCopy) -> int:
    account = account_of(copy)
    return 0 if account is None else account.balance


def _transfers(block: ShardBlock) -> Iterator[Credit]:
    """Yield the credits that the lane 3 transfers of `block` send. Raises Corrupt for a malformed transfer."""
    for entry in block.transfers:
        try:
            transaction = decode_transaction(entry.raw, entry.sender)
        except (InvalidInput, Rejected) as error:
            raise Corrupt(f"a transfer is not a transaction: {error}") from error
        if transaction.to is None:
            raise Corrupt("a transfer has no recipient")
        yield Credit(transaction.to, entry.frame_key, Wei(transaction.value))
