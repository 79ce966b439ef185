"""A shard machine that hears from a second shard, which the test plays."""

from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire import lanes
from tests.shard.cluster_of_one import TERM, DrivenShard, Said
from tests.simulation.scenery import genesis_of
from tests.simulation.wallet import wallets

GENESIS = genesis_of(2, 0, 0)

BOB = wallets(2, 3)[ShardId(1)][0].recipient
"""A user whose home is shard 1."""

HERE, THERE = ShardId(0), ShardId(1)

TAKEN = lanes.CreditsResponse(1, ())


def hear(
    driven: DrivenShard, *items: lanes.LaneItem, lane: int = 2, attempt: int = 0
) -> list[Said]:
    """Receive messages from shard 1."""
    said_in = wire.Round(Epoch(1), TERM, attempt)
    return driven.give(lanes.LaneMessages(THERE, HERE, said_in, lane, items))
