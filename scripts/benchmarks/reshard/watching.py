"""Records when each root block arrives. Its process does nothing else, so that the times are exact."""

import asyncio
import time
from collections.abc import Callable
from typing import Final, NamedTuple

from cluster.bus.identity import Identity
from cluster.gateway.root_tracker import RootNotices, RootTracker
from quarkparsec.chain.block import SWEPT, RootBlock
from quarkparsec.errors import Unavailable
from quarkparsec.root.topology import Topology
from quarkparsec.wire.session import Role


class BlockArrival(NamedTuple):
    """The arrival of a root block."""

    at_s: float
    """Seconds of time.perf_counter."""
    shard_count: int
    is_swept: bool
    transactions: int


class BlockRecorder:
    """Subscribes to the cluster's root blocks, as long as `run` runs."""

    def __init__(self, identity: Identity) -> None:
        self.arrivals: Final[list[BlockArrival]] = []
        self._holders: tuple[str, ...] = ()
        credentials = identity.credentials(Role.GATEWAY, "watch")
        self._root: Final = RootTracker(
            identity.config.masters,
            credentials,
            RootNotices(self._record_block, self._record_topology),
        )

    @property
    def holders(self) -> tuple[str, ...]:
        """The slave of each shard."""
        return self._holders

    async def run(self) -> None:
        await self._root.run()

    async def until(self, holds: Callable[[], bool], timeout_s: float) -> None:
        """Wait until `holds` returns true. Raises Unavailable after `timeout_s`."""
        try:
            async with asyncio.timeout(timeout_s):
                while not holds():  # noqa: ASYNC110 - polling is enough
                    await asyncio.sleep(0.05)
        except TimeoutError as error:
            raise Unavailable(f"timed out after {timeout_s:g} s") from error

    def _record_block(self, block: RootBlock) -> None:
        is_swept = all(summary.sweep == SWEPT for summary in block.summaries)
        transactions = sum(summary.transaction_count for summary in block.summaries)
        self.arrivals.append(
            BlockArrival(time.perf_counter(), block.shard_count, is_swept, transactions)
        )

    def _record_topology(self, topology: Topology) -> None:
        self._holders = topology.holders
