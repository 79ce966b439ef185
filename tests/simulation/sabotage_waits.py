"""Planted bugs that lose nothing but starve some clients. Only `waits` finds them."""

from typing import Final

from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Wei
from tests.simulation.sabotage_lanes import Patch


def _serves_the_newest_first(
    self: Pool, base_fee: Wei, *limits: int, **options: bool
) -> list[Pooled]:
    """Takes one transaction per block, from the sender that arrived last."""
    chosen = _CANDIDATES(self, base_fee, *limits, **options)
    arrivals = {item.transaction.sender: item.sequence for item in self}
    return sorted(chosen, key=lambda each: (-arrivals[each.sender], each.nonce))[:1]  # type: ignore[index]


_CANDIDATES: Final = Pool.candidates

WAITS_PATCHES: Final[dict[str, Patch]] = {
    "serves the newest first": Patch(Pool, "candidates", _serves_the_newest_first),
}
