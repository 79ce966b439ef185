"""A standby has the same chain as the leading master, and goes on with it."""

import asyncio
import re
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import CONFIG_FILE, Backup, MasterConfig, save_config
from cluster.disk.leveldb import LevelDBStore
from cluster.master.consensus.etcd_client import Etcd, delete, load_access
from cluster.master.consensus.etcd_log import Deposed, EtcdLog
from cluster.master.consensus.log_tools import leave_log, refill_log
from cluster.master.health import HealthMonitor
from cluster.master.loss_monitor import PacketLossMonitor
from cluster.master.process import run_master
from cluster.master.standby import Standby
from cluster.master.used_place import UsedPlace
from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.store import RootStore, block_batch
from quarkparsec.types import Epoch, Hash32
from tests.chain.blocks import header, root_block, summary
from tests.cluster.free_port import free_port
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import make_identity
from tests.cluster.running_etcd import ANSWER_MS, RunningEtcd
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

pytestmark = pytest.mark.slow

BLOCKS = 3_000


@pytest.fixture(autouse=True)
def _log_everything(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")


@pytest.fixture
def _lasting_lease(monkeypatch: pytest.MonkeyPatch) -> None:
    """The first master keeps the lead, even if the machine stands still for seconds."""
    monkeypatch.setattr("cluster.master.consensus.leadership.LEASE_S", 30)


@pytest.fixture
def identity(in_etcd: tuple[Identity, RunningEtcd], tmp_path: Path) -> Identity:
    """Two masters of a chain that no other test has."""
    etcd = in_etcd[0].config.etcd
    made = make_identity(tmp_path, timestamp=hex(free_port()))
    masters = [MasterConfig(f"master-{n}", "127.0.0.1", free_port()) for n in range(2)]
    config = msgspec.structs.replace(made.config, masters=masters, etcd=etcd)
    save_config(made.folder / CONFIG_FILE, config)  # running masters follow the file
    return made._replace(config=config)


def extend(identity: Identity, name: str, count: int, extra: bytes = b"") -> None:
    """Add blocks to the chain of a master that isn't running."""
    with closing(LevelDBStore(identity.folder / name)) as database:
        chain = open_root_chain(database, identity.genesis, identity.config.places())
        shards = [summary(shard) for shard in range(4)]
        for _ in range(count):
            head = chain.head()
            number = Epoch(head.number + 1)
            one = header(number=number, parent_hash=head.hash, extra_data=extra)
            database.write(block_batch(root_block(number, *shards, header=one)), sync=False)


def blocks(identity: Identity, name: str) -> list[Hash32]:
    """The hashes of all blocks of a master that isn't running."""
    with closing(LevelDBStore(identity.folder / name)) as database:
        return RootStore(database).last_hashes(BLOCKS + 1)


@asynccontextmanager
async def running(identity: Identity, name: str) -> AsyncIterator[asyncio.Task[None]]:
    stop = asyncio.Event()
    task = asyncio.create_task(run_master(identity, name, stop))
    try:
        yield task
    finally:
        stop.set()
        await asyncio.gather(task, return_exceptions=True)


async def until_logged(caplog: pytest.LogCaptureFixture, *phrases: str) -> str:
    """Wait for phrases in this order. Returns what was logged since the last call, and forgets it."""
    wanted = re.compile(".*".join(map(re.escape, phrases)), re.DOTALL)
    async with asyncio.timeout(PATIENCE_S):
        while not wanted.search(caplog.text):  # noqa: ASYNC110 - a log tells nobody
            await asyncio.sleep(0.02)
    said = caplog.text
    caplog.clear()
    return said


def end_lease(identity: Identity) -> None:
    """Spare the standbys the wait for a lasting lease whose master has stopped."""
    with closing(Etcd(load_access(identity.folder, identity.config.etcd))) as etcd:
        key = EtcdLog(etcd, identity.genesis.hash).leader_key
        etcd.commit([], [delete(key, key + "~")], [], ANSWER_MS)


@pytest.mark.usefixtures("_lasting_lease")
def test_a_chain_made_by_one_master_is_copied_and_continued(
    identity: Identity, caplog: pytest.LogCaptureFixture
) -> None:
    async def scene() -> None:
        async with running(identity, "master-1"):
            await until_logged(
                caplog, "the first master of the configuration has to begin the log"
            )
            async with running(identity, "master-0"):
                await until_logged(caplog, "following master-0")
            end_lease(identity)
            await until_logged(caplog, "master-1 leads")

    extend(identity, "master-0", BLOCKS)
    run_steadily(scene())
    with closing(LevelDBStore(identity.folder / "master-1")) as database:
        assert RootStore(database).term() >= 2
    assert blocks(identity, "master-1") == blocks(identity, "master-0")
    assert len(blocks(identity, "master-1")) == BLOCKS + 1


def with_config(identity, **fields):
    config = msgspec.structs.replace(identity.config, **fields)
    save_config(identity.folder / CONFIG_FILE, config)
    return identity._replace(config=config)


@pytest.mark.usefixtures("_lasting_lease")
def test_a_master_that_has_restored_nothing_waits_for_one_that_has_the_chain(identity, caplog):
    identity = with_config(identity, for_restore=True)

    async def scene() -> None:
        async with running(identity, "master-0"):
            await until_logged(caplog, "has restored nothing; waiting for a master")
        assert not (identity.folder / "master-0").exists(), "a restore would refuse that"
        extend(identity, "master-0", 10)
        async with running(identity, "master-1"):
            await until_logged(caplog, "has restored nothing; waiting for a master")
            async with running(identity, "master-0"):
                await until_logged(caplog, "following master-0")

    run_steadily(scene())
    assert len(blocks(identity, "master-1")) == 11


def test_a_standby_forgets_a_backup_that_is_switched_off(identity):
    place = UsedPlace(with_config(identity, backup=Backup("/mnt/former")))
    place.note()
    assert place.is_noted()
    identity = with_config(identity)

    async def scene() -> None:
        async with running(identity, "master-1"):
            await until(lambda: not place.is_noted())

    run_steadily(scene())


def test_a_single_master_without_data_refuses_once_its_backup_has_begun(tmp_path):
    identity = with_config(make_identity(tmp_path / "data"), backup=Backup("/mnt/away"))
    UsedPlace(identity).note()
    with pytest.raises(Rejected, match=r"has stored a chain in /mnt/away.*quarkparsec restore"):
        run_steadily(run_master(identity, "master-0", asyncio.Event()))


@pytest.mark.usefixtures("_lasting_lease")
def test_an_emptied_disk_is_filled_again(
    identity: Identity, caplog: pytest.LogCaptureFixture
) -> None:
    async def scene() -> None:
        async with running(identity, "master-0"):
            await until_logged(caplog, "master-0 leads in term")
            for _ in range(2):
                async with running(identity, "master-1"):
                    await until_logged(
                        caplog,
                        "copying the root chain from the leading master",
                        "following master-0",
                    )
                assert len(blocks(identity, "master-1")) == 11
                shutil.rmtree(identity.folder / "master-1")

    extend(identity, "master-0", 10)
    run_steadily(scene())


@pytest.mark.usefixtures("_lasting_lease")
def test_a_damaged_chain_is_put_aside_and_copied_from_the_others(
    identity: Identity, caplog: pytest.LogCaptureFixture
) -> None:
    async def scene() -> None:
        async with running(identity, "master-0"):
            await until_logged(caplog, "master-0 leads in term")
            async with running(identity, "master-1"):
                await until_logged(caplog, "the other masters have copies", "following master-0")

    for name in ("master-0", "master-1"):
        extend(identity, name, 10)
    (identity.folder / "master-1" / "CURRENT").write_text("nonsense")
    run_steadily(scene())
    assert len(blocks(identity, "master-1")) == 11
    assert (identity.folder / "master-1.damaged" / "CURRENT").read_text() == "nonsense"


@pytest.mark.usefixtures("_lasting_lease")
def test_a_chain_with_other_blocks_is_never_overwritten(
    identity: Identity, caplog: pytest.LogCaptureFixture
) -> None:
    async def scene() -> None:
        async with running(identity, "master-0"):
            await until_logged(caplog, "master-0 leads in term")
            async with running(identity, "master-1") as other:
                with pytest.raises(Corrupt, match="isn't the beginning of the leading master's"):
                    await other

    extend(identity, "master-0", 10)
    extend(identity, "master-1", 5, extra=b"another past")
    before = blocks(identity, "master-1")
    run_steadily(scene())
    assert blocks(identity, "master-1") == before


def test_a_lost_log_is_refilled_from_the_newest_master(
    identity: Identity, etcd: RunningEtcd, caplog: pytest.LogCaptureFixture
) -> None:
    async def scene() -> None:
        async with running(identity, "master-0"):
            await until_logged(caplog, "master-0 leads in term")
        with closing(Etcd(etcd.access)) as client:
            client.commit([], [delete("/quarkparsec/", "/quarkparsec0")], [], 5_000)
        async with running(identity, "master-0") as master:
            with pytest.raises(Corrupt, match="quarkparsec log refill"):
                await master
        await refill_log(identity, "master-0")
        async with running(identity, "master-0"):
            await until_logged(caplog, "master-0 leads in term")

    extend(identity, "master-0", 10)
    run_steadily(scene())


def test_one_master_goes_on_alone_and_others_can_join_it_again(
    identity: Identity, caplog: pytest.LogCaptureFixture
) -> None:
    alone = identity._replace(
        config=msgspec.structs.replace(
            identity.config, masters=identity.config.masters[:1], etcd=None
        )
    )

    async def scene() -> None:
        async with running(identity, "master-0"):
            await until_logged(caplog, "master-0 leads in term")
            async with running(identity, "master-1"):
                await until_logged(caplog, "following master-0")
        with pytest.raises(Rejected, match="quarkparsec log leave"):
            await run_master(alone, "master-0", asyncio.Event())
        await leave_log(identity, "master-0")
        extend(alone, "master-0", 10)
        async with running(identity, "master-1"):
            await until_logged(caplog, "master-0 went on without the log")
            async with running(identity, "master-0"):
                await until_logged(
                    caplog, "copying the root chain from the leading master", "following master-0"
                )
        assert len(blocks(identity, "master-1")) == 11

    run_steadily(scene())


@pytest.mark.usefixtures("_lasting_lease")
def test_a_master_whose_host_loses_packets_lets_others_take_over_first(
    identity: Identity, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    watch = PacketLossMonitor()
    monkeypatch.setattr(watch, "has_own_loss", lambda: True)
    monkeypatch.setattr(watch, "run", lambda *_: asyncio.Event().wait())
    monkeypatch.setattr("cluster.master.process.PacketLossMonitor", lambda: watch)
    monkeypatch.setattr("cluster.master.standby.GIVE_WAY_MS", 10**9)

    async def scene() -> None:
        async with running(identity, "master-0"):
            said = await until_logged(caplog, "another master that loses fewer packets may lead")
            assert "leads in term" not in said
            monkeypatch.setattr("cluster.master.standby.GIVE_WAY_MS", 0)
            await until_logged(caplog, "master-0 leads in term")
            watch.topology = None
            await until(lambda: watch.topology is not None)  # it goes on with the same watch

    run_steadily(scene())


def test_a_master_that_leads_again_knows_since_when_slaves_are_away(identity, monkeypatch):
    monitors, inherited = [], []

    def monitor(*arguments):
        monitors.append(HealthMonitor(*arguments))
        inherited.append(monitors[-1].latest)
        return monitors[-1]

    async def lose_the_lease(*_):
        await until(lambda: monitors[-1].latest.processes)
        raise Deposed("its lease has ended")

    async def scene():
        async with running(identity, "master-0"):
            await until(lambda: any(each.latest.processes for each in monitors[:-1]))

    monkeypatch.setattr("cluster.master.process.HealthMonitor", monitor)
    monkeypatch.setattr("cluster.master.consensus.leadership.Leadership.keep", lose_the_lease)
    run_steadily(scene())
    slaves = [each for each in inherited[-1].processes if each.kind == "slave"]
    assert [bool(each.away_since_s) for each in slaves] == [True, True]


@pytest.mark.parametrize(("owner", "step"), [(Etcd, "_connect"), (Standby, "_may_lead")])
def test_a_slow_takeover_leaves_the_new_master_a_whole_lease(identity, monkeypatch, owner, step):
    """Connecting takes longer than a lease, or the last look at the log takes half of one."""
    clock, quick, lefts_ms = SimpleNamespace(ms=0), getattr(owner, step), []

    def slow(*arguments):
        clock.ms += 60_000 if owner is Etcd else 15_000
        return quick(*arguments)

    async def lead(*arguments):
        lefts_ms.append(arguments[-1].leadership.left_ms())
        await asyncio.Event().wait()

    async def scene():
        async with running(identity, "master-0"):
            await until(lambda: lefts_ms)

    monkeypatch.setattr("cluster.master.consensus.leadership.LEASE_S", 30)
    monkeypatch.setattr("cluster.master.consensus.leadership.boot_time_ms", lambda: clock.ms)
    monkeypatch.setattr("cluster.master.process._lead", lead)
    monkeypatch.setattr(owner, step, slow)
    run_steadily(scene())
    assert lefts_ms[0] > 29_000
