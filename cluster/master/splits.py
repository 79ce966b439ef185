"""Splits in the master's process: lets the slaves prepare, and waits for the root block that doubles the shards."""

import asyncio
import logging
from collections.abc import Mapping
from typing import Final

from cluster.bus.connection import Connection
from cluster.limits import REQUESTED_BLOCK_MS, SLOW_BLOCK_MS
from cluster.master.moves import MasterMoves
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import Unavailable
from quarkparsec.root.blocks import check_split
from quarkparsec.root.machine import RootMachine
from quarkparsec.types import Epoch
from quarkparsec.wire.operations import MakeReady, Resharded

MAKE_READY_MS: Final = 2_000
"""The time for the slaves to prepare for a split. Writing a few megabytes takes 0.1 seconds."""

log = logging.getLogger("master")


class MasterSplits:
    """The splits that an operator or the autopilot has asked one leading master for."""

    def __init__(
        self,
        machine: RootMachine,
        driver: Driver,
        moves: MasterMoves,
        slaves: Mapping[str, Connection],
    ) -> None:
        """`slaves` are the connected ones."""
        self._machine: Final = machine
        self._driver: Final = driver
        self._moves: Final = moves
        self._slaves: Final = slaves
        self._awaited: Final[dict[int, asyncio.Future[Epoch]]] = {}
        """The futures of the requests that wait for a split, by the new number of shards."""
        self._requested_ms = 0

    @property
    def delay(self) -> str | None:
        """What a split waits for, if it has waited unusually long."""
        is_slow = self._awaited and now_ms() >= self._requested_ms + SLOW_BLOCK_MS
        return "the split needs a root block, and none has been committed" if is_slow else None

    def check(self, shard_count: int) -> None:
        """Raise Rejected unless a split into `shard_count` shards is possible, apart from moves in progress."""
        self._machine.role.check_produces()
        check_split(self._machine.head, shard_count)

    async def split(self, shard_count: int) -> Resharded:
        """Split the shards, and wait for the root block that does it. Raises Rejected, Unavailable."""
        self.check(shard_count)
        self._moves.check_no_move()
        preparing = (slave.request(MakeReady(), MAKE_READY_MS) for slave in self._slaves.values())
        await asyncio.gather(*preparing, return_exceptions=True)  # it only makes the split quicker
        await self._moves.settle()
        self._moves.check_no_move()  # a move may have begun meanwhile
        self._driver.run(lambda: self._machine.reshard(now_ms(), shard_count))
        split = self._awaited[shard_count] = asyncio.get_running_loop().create_future()
        self._requested_ms = now_ms()
        log.info("splitting the shards: there will be %d", shard_count)
        return Resharded(await asyncio.shield(split), shard_count)

    def tick(self) -> None:
        """Give up a split that no root block has made in time, because it keeps all shards from moving."""
        if not self._awaited or now_ms() < self._requested_ms + REQUESTED_BLOCK_MS:
            return
        self._driver.run(lambda: self._machine.withdraw_split(now_ms()))
        count, split = next(iter(self._awaited.items()))
        if not self._machine.splits and self._machine.topology.shard_count != count:
            del self._awaited[count]
            reason = "no root block was committed in time, so the shards stay as they are"
            log.warning("%s", reason)
            split.set_exception(Unavailable(reason))

    def committed(self, block: RootBlock) -> None:
        """Answer the request that a new root block fulfils, if any."""
        if (split := self._awaited.pop(block.shard_count, None)) is not None:
            split.set_result(block.number)
