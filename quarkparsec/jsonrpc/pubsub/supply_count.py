"""An incremental count of all balances at one root block, a few accounts at a time, to verify the supply.

The supply in a root block comes from bookkeeping: that of genesis, less what was burned. This count reads every
balance from the shards' databases instead. With the pending fees, they must equal the supply, to the wei. A shard
whose state root hasn't changed since the last count isn't counted again, so an idle chain costs nothing.
"""

from typing import Any, Final, NamedTuple

from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.codec.quantities import quantity
from quarkparsec.shard.queries.activity import Subtotal, SumBalances
from quarkparsec.types import ShardId


class _ShardSum(NamedTuple):
    balances: int = 0
    accounts: int = 0


class SupplyCount:
    """The count at one root block."""

    def __init__(self, block: RootBlock, earlier: SupplyCount | None = None) -> None:
        """`earlier` is a complete count whose sums are reused for unchanged shards."""
        self.block: Final = block
        self._sums: Final[dict[ShardId, _ShardSum]] = {}
        if earlier is not None and earlier.block.shard_count == block.shard_count:
            for then, now in zip(earlier.block.summaries, block.summaries, strict=True):
                if _has_same_state(then, now):
                    self._sums[now.shard_id] = earlier._sums[now.shard_id]
        self._left: Final = [
            summary.shard_id for summary in block.summaries if summary.shard_id not in self._sums
        ]
        self._after = b""

    def query(self) -> SumBalances | None:
        """Return the next query to send, or None if the count is complete."""
        if not self._left:
            return None
        return SumBalances(self._left[-1], self.block.number, self.block.shard_count, self._after)

    def take(self, answer: Subtotal) -> None:
        """Add the `answer` to the last `query`."""
        shard_id = self._left[-1] if answer.last else self._left.pop()
        balances, accounts = self._sums.get(shard_id, _ShardSum())
        self._sums[shard_id] = _ShardSum(
            balances + int.from_bytes(answer.balances), accounts + answer.accounts
        )
        self._after = answer.last

    @property
    def is_exact(self) -> bool:
        """Whether the money that was found is the supply."""
        return self._balances + self.block.fees_pending == self.block.supply

    def view(self) -> dict[str, Any]:
        """Return the JSON of a complete count."""
        return {
            "number": self.block.number,
            "accounts": sum(shard_sum.accounts for shard_sum in self._sums.values()),
            "balances": quantity(self._balances),
            "feesPending": quantity(self.block.fees_pending),
            "supply": quantity(self.block.supply),
        }

    @property
    def _balances(self) -> int:
        return sum(shard_sum.balances for shard_sum in self._sums.values())


def _has_same_state(then: ShardSummary, now: ShardSummary) -> bool:
    if then.header == now.header:
        return True
    return then.shard_header().state_root == now.shard_header().state_root
