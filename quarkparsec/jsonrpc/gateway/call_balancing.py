"""Load balancing of calls: chooses another slave for a call while the slave of its contract is busy.

A call has the same answer in any shard (`shard.calls.cluster_state`), but is cheapest where its contract is. So other
replicas of that shard come first, and then the leaders of the following shards. The order is fixed, so that few
sandboxes have to cache the contract. If all are busy, the call waits at its own slave: a flood of calls for one
contract takes a bounded part of the others.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Final

from quarkparsec.limits import OPEN_CALLS_MAX
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId


class CallBalancer:
    """Chooses slaves by the number of calls that one gateway has in flight."""

    def __init__(self) -> None:
        self.open: Final[Counter[str]] = Counter()
        """By slave, the messages that it hasn't answered yet."""

    def choose(
        self,
        topology: Topology,
        shard_id: ShardId,
        is_connected: Callable[[str], bool],
        *,
        needs_shard: bool,
    ) -> tuple[str, ShardId] | None:
        """Return another slave and its shard for a call of `shard_id`, or None to use that shard's leader. With
        `needs_shard`, only its replicas qualify.
        """
        if self.open[topology.holder(shard_id)] < OPEN_CALLS_MAX:
            return None
        for slave, other in _candidates(topology, shard_id, needs_shard=needs_shard):
            if self.open[slave] < OPEN_CALLS_MAX and is_connected(slave):
                return slave, other
        return None


def _candidates(
    topology: Topology, shard_id: ShardId, *, needs_shard: bool
) -> Iterator[tuple[str, ShardId]]:
    for replica in topology.groups[shard_id].replicas:
        yield replica, shard_id
    count = topology.shard_count
    for step in () if needs_shard else range(1, count):
        other = ShardId((shard_id + step) % count)
        yield topology.holder(other), other
