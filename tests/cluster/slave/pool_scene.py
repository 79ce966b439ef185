"""Real slaves on one event loop, for stories about their waiting transactions."""

import asyncio
from contextlib import ExitStack, closing

from cluster.slave import crash_file, journal_file, txpool_driver
from cluster.slave.journal_file import JOURNAL_FILE
from cluster.slave.process import Slave
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Unavailable
from quarkparsec.root.topology import Move, first_topology
from quarkparsec.types import ShardId
from quarkparsec.wire.queries import Admit, Submission
from quarkparsec.wire.replication import SyncWanted
from quarkparsec.wire.session import Peer, Role
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import ALICE, make_identity
from tests.cluster.slave.first_slave import GATEWAY, Asker
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.system.attacks.forging import typed

SHARD = ShardId(2)
"""Alice's. The first slave leads it."""


class Scene:
    """Slaves without a master. Their messages about pools go straight to each other."""

    def __init__(self, folder, patch, **chain):
        self.identity, self.patch = make_identity(folder, **chain), patch
        self.topology = first_topology(self.identity.config.places(), 4)
        self.journal = folder / "slave-0" / JOURNAL_FILE
        self.slaves, self.open = {}, ExitStack()

    async def start(self, name="slave-0"):
        slave = self.slaves[name] = self.open.enter_context(closing(Slave(self.identity, name)))
        me = Asker(Peer(Role.SLAVE, name))

        async def request(other, message):
            if other not in self.slaves:
                raise Unavailable(f"{other} is away")
            return await self.slaves[other].handle(me, message)

        def notify(other, message):
            if isinstance(message, SyncWanted) and other in self.slaves:
                self.slaves[other].notice(me, message)

        slave.lanes.request, slave.lanes.notify = request, notify
        slave.lanes.connected = lambda: [other for other in self.slaves if other != name]
        slave.lanes.follow = lambda _: None
        slave.follow(self.topology)
        await asyncio.sleep(0)
        return slave

    def stop(self, name="slave-0"):
        self.slaves.pop(name).close()

    def crash(self, name="slave-0"):
        """The journal and the guard's record stay as they are now."""
        paths = [
            self.identity.folder / name / file for file in (JOURNAL_FILE, crash_file.CRASH_FILE)
        ]
        left = {path: path.read_bytes() for path in paths if path.exists()}
        self.stop(name)
        for path in paths:
            path.unlink(missing_ok=True)
        for path, contents in left.items():
            path.write_bytes(contents)

    def follow(self, topology):
        self.topology = topology
        for slave in self.slaves.values():
            slave.follow(topology)

    async def send(self, *raws, to="slave-0"):
        submissions = [Submission(SHARD, each, recipient_of(ALICE), 0, False) for each in raws]
        return (await self.slaves[to].handle(GATEWAY, Admit(4, submissions))).verdicts

    def shard(self, name="slave-0"):
        return self.slaves[name].registry.led.get(SHARD)

    def pool(self, name="slave-0"):
        shard = self.shard(name)
        return shard and {each.transaction.raw for each in shard.machine.pool}

    async def saved(self, raw):
        await until(lambda: self.journal.exists() and raw in self.journal.read_bytes())

    def moved(self):
        """The shard is the other slave's now."""
        folder = self.identity.folder
        (folder / "slave-1" / "shard-0002").mkdir(parents=True, exist_ok=True)
        return self.topology.moved(Move(SHARD, "slave-1"))


def played(**chain):
    def decorate(story):
        def test(tmp_path, monkeypatch, caplog):
            monkeypatch.setattr(journal_file, "JOURNAL_MS", 10)
            monkeypatch.setattr(journal_file, "JOURNAL_RETRY_MS", 10)
            monkeypatch.setattr(journal_file, "JOURNAL_WAIT_MS", 1_000 * PATIENCE_S)
            monkeypatch.setattr(crash_file, "RECORD_WAIT_MS", 1_000 * PATIENCE_S)
            monkeypatch.setattr(crash_file, "GUARD_TICK_MS", 10**9)
            monkeypatch.setattr(txpool_driver, "SYNC_MS", 10)

            async def play():
                scene = Scene(tmp_path, monkeypatch, **chain)
                scene.log = caplog
                with scene.open:
                    await scene.start()
                    await story(scene)

            run_steadily(play())

        return test

    return decorate


def payment(nonce, **changes):
    return typed(key=ALICE, nonce=nonce, **changes)


FIRST, LATER = payment(0), payment(5)
CALL = payment(1, gas=100_000)


async def with_replica(scene):
    """The other slave gets a replica of the shard."""
    await scene.start("slave-1")
    before, _ = scene.shard(), scene.moved()
    scene.follow(scene.topology.moved(Move(SHARD, "slave-1", is_more=True)))
    await until(lambda: scene.shard() not in (None, before))
    scene.shard().has_joined = True  # there is no master
    assert await scene.send(LATER) == [""]


def copies(scene):
    return {each.raw for each in scene.slaves["slave-1"].registry.pools.machine.store}


async def start_as_leader(scene):
    slave = await scene.start()
    scene.shard().has_joined = True
    await slave.registry.pools.complete(scene.shard())
