"""If one shard fails, the others continue. The shard is reopened when the cause is gone."""

import asyncio
import shutil
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from cluster.disk.leveldb import LevelDBStore
from cluster.slave import replicas
from cluster.slave.process import Slave
from quarkparsec.errors import Corrupt, DiskFull, InvariantBroken, Unavailable
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Down, Invite, JoinAttempt
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import make_identity
from tests.cluster.slave.first_slave import open_slave
from tests.cluster.steady_loop import run_steadily

LUCKY, UNLUCKY = ShardId(0), ShardId(2)


class Scene:
    """The first slave of a new chain, and its messages to the master."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.identity = make_identity(folder)
        self.said: list[object] = []
        monkeypatch.setattr(Slave, "notify_master", lambda _, message: self.said.append(message))
        self.slave = open_slave(self.identity)

    def downs(self) -> list[str]:
        return [each.reason for each in self.said if isinstance(each, Down)]

    def is_up(self, shard_id: ShardId = UNLUCKY) -> bool:
        return shard_id in self.slave.registry.led

    def fail(self, error: Exception) -> None:
        self.slave.registry.led[UNLUCKY].driver.fail(error)


def play(folder: Path, scene: Callable[[Scene], object]) -> None:
    async def run() -> None:
        with pytest.MonkeyPatch.context() as monkeypatch:
            monkeypatch.setattr(replicas, "DISK_CHECK_MS", 10)
            played = Scene(folder, monkeypatch)
            try:
                await scene(played)  # type: ignore[misc]
            finally:
                played.slave.close()

    run_steadily(run())


def test_only_the_shard_with_a_damaged_database_stops_and_it_reports_why(tmp_path: Path) -> None:
    async def scene(one: Scene) -> None:
        one.fail(Corrupt("a checksum"))
        await until(lambda: not one.is_up())
        assert one.is_up(LUCKY)
        (words,) = one.downs()
        assert "a checksum; repair it with quarkparsec repair --shard 2" in words
        with pytest.raises(Unavailable, match="shard 2 is down: "):
            await one.slave.registry.led_shard(UNLUCKY)
        await asyncio.sleep(0.1)
        assert not one.is_up()
        one.slave._step(Invite(UNLUCKY, 1, JoinAttempt(0, 0)))
        assert one.downs() == [words, words]

    play(tmp_path, scene)


def test_a_shard_is_reopened_when_its_damaged_folder_has_been_replaced(
    tmp_path: Path,
) -> None:
    async def scene(one: Scene) -> None:
        folder = one.slave.registry.folders.shard(UNLUCKY)
        one.fail(Corrupt("a checksum"))
        await one.slave.registry.retired(UNLUCKY)
        whole = folder.rename(folder.with_name("aside"))
        await asyncio.sleep(0.1)
        assert not one.is_up()
        replacement = tmp_path / "replacement"
        replacement.mkdir()
        for file in whole.iterdir():
            (replacement / file.name).write_bytes(file.read_bytes())
        replacement.rename(folder)
        await until(one.is_up)

    play(tmp_path, scene)


def test_a_shard_that_failed_because_of_a_bug_is_reopened(tmp_path: Path) -> None:
    async def scene(one: Scene) -> None:
        before = one.slave.registry.led[UNLUCKY]
        one.fail(InvariantBroken("a fact"))
        await until(lambda: not one.is_up())
        await until(one.is_up)
        assert one.slave.registry.led[UNLUCKY] is not before

    play(tmp_path, scene)


def test_a_shard_that_failed_because_of_a_full_disk_is_reopened_when_there_is_room(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene(one: Scene) -> None:
        words = ["no room"]
        monkeypatch.setattr("cluster.disk.monitor.shortage", lambda _: words[0])
        write = LevelDBStore.write

        def fail(self: LevelDBStore, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
            if words[0] and self.path == one.slave.registry.folders.shard(UNLUCKY):
                raise DiskFull("the disk is full")
            write(self, batch, sync=sync)

        monkeypatch.setattr(LevelDBStore, "write", fail)
        one.slave.registry.led[UNLUCKY].driver.do(
            lambda: one.slave.registry.led[UNLUCKY].store.write({}, sync=True), lambda _: None
        )
        await until(lambda: not one.is_up())
        await asyncio.sleep(0.1)
        assert not one.is_up()
        words[0] = ""
        await until(one.is_up)

    play(tmp_path, scene)


def test_a_missing_folder_is_not_created_again(tmp_path: Path) -> None:
    async def first(one: Scene) -> None:
        assert one.is_up()

    async def second(one: Scene) -> None:
        assert one.is_up(LUCKY)
        assert not one.is_up()
        assert "slave-0/shard-0002 is missing" in one.downs()[0]
        assert not folder.exists()

    play(tmp_path, first)
    folder = tmp_path / "slave-0" / "shard-0002"
    folder.rename(tmp_path / "lost")
    play(tmp_path, second)


def test_an_open_shard_stops_when_its_folder_is_moved_and_resumes_when_it_is_back(
    tmp_path: Path,
) -> None:
    async def scene(one: Scene) -> None:
        folder = one.slave.registry.folders.shard(UNLUCKY)
        lost = folder.rename(tmp_path / "lost")
        await until(lambda: not one.is_up())
        assert one.is_up(LUCKY)
        assert "slave-0/shard-0002 is missing" in one.downs()[0]
        await one.slave.registry.retired(UNLUCKY)
        lost.rename(folder)
        await until(one.is_up)

    play(tmp_path, scene)


def test_an_open_shard_whose_folder_was_replaced_is_reopened_from_the_new_one(
    tmp_path: Path,
) -> None:
    async def scene(one: Scene) -> None:
        folder = one.slave.registry.folders.shard(UNLUCKY)
        before = one.slave.registry.led[UNLUCKY]
        replacement = tmp_path / "replacement"
        shutil.copytree(folder, replacement)
        folder.rename(tmp_path / "aside")
        replacement.rename(folder)
        await until(lambda: one.slave.registry.led.get(UNLUCKY) not in (None, before))

    play(tmp_path, scene)
