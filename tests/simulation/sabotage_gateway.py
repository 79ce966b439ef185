"""Planted bugs in the gateway's decisions."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.jsonrpc.gateway.routing import Placement
from quarkparsec.jsonrpc.gateway.search import Search
from quarkparsec.types import Epoch, Recipient
from quarkparsec.wire.root_queries import Location
from tests.simulation.sabotage_lanes import Patch


def _never_asks_again(self: Search[Any], answers: Sequence[Any]) -> tuple[tuple[str, ...], int]:
    """A slave with an old topology may hold a shard that the others have just given up."""
    return (), 0


def _counts_every_answer(self: Search[Any], answers: Sequence[Any]) -> bool:
    """Counts an answer even if a shard has moved between the slaves in the meantime."""
    return True


def _ignores_missed_blocks(self: Placement, block: RootBlock) -> None:
    """Assumes that it has seen every block."""
    self._head = Epoch(block.number - 1)
    _TAKE(self, block)


def _remembers_late_answers(
    self: Placement, locations: Mapping[Recipient, Location], asked_at: Epoch
) -> None:
    """Ignores the blocks that arrived after the query."""
    _LEARN(self, locations, self._head)


_TAKE: Final = Placement.take
_LEARN: Final = Placement.learn

GATEWAY_PATCHES: Final[dict[str, Patch]] = {
    "never asks again": Patch(Search, "_lagging_slaves", _never_asks_again),
    "counts every answer": Patch(Search, "_share_topology", _counts_every_answer),
    "ignores missed blocks": Patch(Placement, "take", _ignores_missed_blocks),
    "remembers late answers": Patch(Placement, "learn", _remembers_late_answers),
}
