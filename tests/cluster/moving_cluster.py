"""A cluster in one event loop. Tests can use its master directly to move shards."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from cluster.bus.connection import listen
from cluster.bus.identity import Identity
from cluster.disk.leveldb import LevelDBStore
from cluster.gateway.admission import Admission
from cluster.gateway.router import Router
from cluster.master.leading import Master
from cluster.metrics.master_meter import MasterMeter
from cluster.slave.process import run_slave
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.topology import Move
from quarkparsec.types import ShardId
from quarkparsec.wire.moves import MoveStage
from quarkparsec.wire.session import Role
from tests.cluster.one_loop import settled, unhurried, until_started
from tests.patience import PATIENCE_S


class MovingCluster:
    """The master, and a gateway's router and admission."""

    def __init__(self, master: Master, router: Router, admission: Admission) -> None:
        self.master = master
        self.router = router
        self.admission = admission

    async def move(self, shard_id: int, slave: str) -> str:
        """Move a shard. Returns the reason if that failed, otherwise ""."""
        self.master.moves.begin(Move(ShardId(shard_id), slave))
        await until(lambda: not self.master.moves.movers.under_way)
        last = self.master.moves.movers.statuses[-1]
        return last.reason if last.stage is MoveStage.FAILED else ""

    @property
    def holders(self) -> tuple[str, ...]:
        return self.master.machine.topology.holders


@asynccontextmanager
async def running(identity: Identity) -> AsyncIterator[MovingCluster]:
    """Run a master and slaves, and connect a gateway's router to them."""
    stop = asyncio.Event()
    config, genesis = identity.config.masters[0], identity.genesis
    database = LevelDBStore(identity.folder / config.name)
    open_root_chain(database, genesis, identity.config.places())
    credentials = identity.credentials(Role.MASTER, config.name)
    master = Master(identity, credentials, database, MasterMeter(database.path))
    bus = await listen(config.host, config.port, credentials, master)
    master.start()
    names = [slave.name for slave in identity.config.slaves]
    processes = [asyncio.create_task(run_slave(identity, name, stop)) for name in names]
    router = Router(identity, identity.credentials(Role.GATEWAY, "gateway"))
    admission = Admission(router)
    links = asyncio.create_task(router.run())
    try:
        with unhurried():
            await until_started(router, names)
            yield MovingCluster(master, router, admission)
    finally:
        await settled()
        links.cancel()
        admission.close()
        stop.set()
        await asyncio.gather(*processes, links, return_exceptions=True)
        bus.close()
        master.close()
        database.close()
        await settled()


async def until(holds: Callable[[], bool]) -> None:
    """Wait until a condition holds."""
    async with asyncio.timeout(PATIENCE_S):
        while not holds():  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(0.01)
