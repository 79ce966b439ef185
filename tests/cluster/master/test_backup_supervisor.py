"""The leading master beside writers that report, crash and hang. Each is a real process that does only that."""

import asyncio
import sys
from contextlib import asynccontextmanager, suppress
from types import SimpleNamespace

import pytest

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import Backup, ClusterConfig
from cluster.master import backup_supervisor
from cluster.master.backup_supervisor import BackupSupervisor
from cluster.master.used_place import UsedPlace
from quarkparsec.root.health import NOBODY
from quarkparsec.root.retention import Window
from quarkparsec.wire.health import BackupStatus, ClusterHealth, ProcessView, Upkeep
from tests.patience import PATIENCE_S
from tests.root.idle_chain import IdleChain

pytestmark = pytest.mark.slow

REPORTING = """
import json, sys
def report(block, **more):
    status = {"timeline": 1, "block": block, **more} if block else more
    print(json.dumps({"status": status, "needed_from": block and block + 1}), flush=True)
"""

UNRESTORABLE = (
    '{"status": {"timeline": 1, "block": 10, "full_block": 0}, "restore_fault": "a file is lost"}'
)


@pytest.fixture
def supervising(tmp_path, monkeypatch):
    """Runs a supervisor whose writer is some code. The chain has 10 blocks, and the last one is 100 s old."""
    made = IdleChain(10)
    clock = SimpleNamespace(time_ms=lambda _: 1_000 * (made.blocks[-1].header.timestamp + 100))
    window = Window(made.genesis, made.store, None)
    machine = SimpleNamespace(window=window, head=made.blocks[-1], clock=clock)
    config = ClusterConfig("", "", "", [], [], [], backup=Backup("/mnt/private"))

    @asynccontextmanager
    async def supervise(code, before=NOBODY):
        command = [sys.executable, "-c", REPORTING + code]
        monkeypatch.setattr(backup_supervisor, "command_of", lambda *_: command)
        identity = Identity(tmp_path, config, made.genesis, b"")
        supervisor = BackupSupervisor(identity, "master-0", machine, made.chain, before)
        try:
            async with supervisor.running():
                yield supervisor
        finally:
            await supervisor._writer.communicate()

    supervise.window, supervise.machine, supervise.config = window, machine, config
    return supervise


async def until(holds):
    async with asyncio.timeout(PATIENCE_S):
        while not holds():  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(0.01)


def stop_after_first_report(supervising, code):
    """Run a supervisor whose writer is `code`, and cancel it as a stop does."""

    async def lead():
        async with supervising(code):
            await asyncio.Event().wait()

    async def scene():
        leading = asyncio.create_task(lead())
        await until(lambda: supervising.window.needed_from)
        leading.cancel()
        with suppress(asyncio.CancelledError):
            await leading

    asyncio.run(scene())


def test_a_failure_keeps_the_last_block_and_names_no_path(supervising):
    async def scene():
        code = "report(7); report(0, fault='/mnt/private/head.json: full'); sys.stdin.read()"
        async with supervising(code) as supervisor:
            await until(lambda: "full" in supervisor.status().fault)
            return supervisor.status()

    status = asyncio.run(scene())
    assert (status.block, status.lag_s, supervising.window.needed_from) == (7, 104, 8)
    assert status.fault == "<--backup-to>/head.json: full"


@pytest.mark.parametrize(
    "mishap", ["sys.exit(3)", "print('no report', flush=True); sys.stdin.read()"]
)
def test_a_writer_that_fails_is_replaced(supervising, tmp_path, mishap):
    code = f"""
import os
if not os.path.exists("{tmp_path}/begun"):
    os.mkdir("{tmp_path}/begun"); {mishap}
report(10); sys.stdin.read()
"""

    async def scene():
        async with supervising(code) as supervisor:
            await until(lambda: supervisor.status().block)
            return supervisor.status()

    status = asyncio.run(scene())
    assert (status.block, status.lag_s, status.fault) == (10, 0, "")


def test_a_silent_writer_is_said_to_hang_and_then_killed(supervising, monkeypatch):
    monkeypatch.setattr(backup_supervisor, "SILENCE_MS", -1)
    monkeypatch.setattr(backup_supervisor, "HANGING_MS", 50)

    async def scene():
        async with supervising("sys.stdin.read()") as supervisor:
            assert "hangs" in supervisor.status().fault
            await until(lambda: "exited with status -9" in supervisor.status().fault)

    asyncio.run(scene())


def test_a_master_that_is_stopped_lets_the_writer_store_the_last_blocks(supervising, monkeypatch):
    monkeypatch.setattr(backup_supervisor, "FINISH_MS", 1_000 * PATIENCE_S)

    stop_after_first_report(supervising, "report(7); sys.stdin.read(); report(10)")
    assert supervising.window.needed_from == 11


def test_the_next_leading_master_expects_a_backup_only_in_the_same_place(supervising):
    async def scene(before):
        async with supervising("report(7); sys.stdin.read()", before) as supervisor:
            at_first = supervisor.status().place
            await until(lambda: supervisor.status().timeline)
            return at_first, supervisor.status()

    def told(status):
        master = ProcessView("master", "master-1", True, 0, None, upkeep=Upkeep(backup=status))
        return ClusterHealth([master], [])

    at_first, status = asyncio.run(scene(NOBODY))
    assert (at_first, bool(status.place)) == ("", True)
    assert asyncio.run(scene(told(status)))[0] == status.place
    assert asyncio.run(scene(told(BackupStatus(place="another"))))[0] == ""


@pytest.mark.parametrize(("place", "lag_s"), [("same", 37), ("", 37), ("another", 7)])
def test_the_lag_of_a_place_that_is_away_goes_on_after_a_failover(
    supervising, tmp_path, monkeypatch, place, lag_s
):
    identity = Identity(tmp_path, supervising.config, IdleChain(0).genesis, b"")
    status = BackupStatus(lag_s=30, place=UsedPlace(identity).digest if place == "same" else place)
    leader = ProcessView("master", "master-1", True, 0, None, upkeep=Upkeep(backup=status))
    monkeypatch.setattr(backup_supervisor, "now_ms", lambda: 1_000)
    before = ClusterHealth([leader], [])
    supervisor = BackupSupervisor(identity, "master-0", supervising.machine, None, before)
    monkeypatch.setattr(backup_supervisor, "now_ms", lambda: 8_000)
    assert supervisor.status().lag_s == lag_s


@pytest.mark.parametrize(
    ("code", "said"),
    [
        ("sys.stdin.read(); report(10, full_block=0)", ""),
        ("sys.stdin.read(); report(9, full_block=0)", "lacks block 10. "),
        ("sys.stdin.read(); report(9, full_block=10)", ""),
        ("sys.stdin.read(); report(0, fault='full')", "lacks the blocks 8 to 10 (full). "),
        ("sys.stdin.read(); report(10)", "has no full backup yet. "),
        ("sys.stdin.read(); report(10, full_block=0, gap_end=9)", "ends before block 9. "),
        (f"sys.stdin.read(); print({UNRESTORABLE!r})", "can't be restored: a file is lost. "),
        ("import time; time.sleep(999)", "lacks the blocks 8 to 10. "),
    ],
)
def test_a_stop_says_what_the_backup_lacks(supervising, monkeypatch, code, said):
    lines = []
    monkeypatch.setattr(backup_supervisor, "say_while_stopping", lines.append)
    monkeypatch.setattr(
        backup_supervisor, "FINISH_MS", 50 if "sleep" in code else 1_000 * PATIENCE_S
    )
    monkeypatch.setattr(backup_supervisor, "NOTICE_MS", 1_000 * PATIENCE_S)

    stop_after_first_report(supervising, f"report(7, full_block=0); {code}")
    warnings = [line for line in lines if line.startswith("Warning")]
    assert [said in line for line in warnings] == [True] * bool(said)
    assert any(line.startswith("Waiting") for line in lines) == ("sleep" in code)


@pytest.mark.parametrize("hosts", [("a", "a"), ("a", "b")], ids=["one machine", "several hosts"])
def test_blocks_that_other_hosts_acknowledge_during_a_stop_are_named(
    supervising, monkeypatch, hosts
):
    lines = []
    monkeypatch.setattr(backup_supervisor, "say_while_stopping", lines.append)
    supervising.config.masters.extend(SimpleNamespace(host=host) for host in hosts)

    async def lead():
        async with supervising("report(10, full_block=0); sys.stdin.read()"):
            await until(lambda: supervising.window.needed_from)
            asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
            try:
                await asyncio.Event().wait()
            finally:
                later = SimpleNamespace(number=12)
                asyncio.get_running_loop().call_soon(setattr, supervising.machine, "head", later)

    with suppress(asyncio.CancelledError):
        asyncio.run(lead())
    warnings = [line for line in lines if line.startswith("Warning")]
    assert ["lacks the blocks 11 to 12" in line for line in warnings] == [True] * (
        len(set(hosts)) - 1
    )


def test_a_deposed_master_keeps_what_the_backup_lacks(supervising):
    async def scene():
        async with supervising("report(7, full_block=0); sys.stdin.read()") as supervisor:
            await until(lambda: supervising.window.needed_from)
        return supervisor.left_undone

    assert asyncio.run(scene()) == "the continuous backup lacks the blocks 8 to 10"
