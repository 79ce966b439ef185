"""Only the leading master writes the log, and writes each entry once."""

import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from cluster.disk.leveldb import LevelDBStore
from cluster.master.consensus.etcd_client import Etcd, delete, get, get_range, put
from cluster.master.consensus.etcd_log import Claim, Deposed, EtcdLog, LogStore
from quarkparsec.errors import Incompatible
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.root_log import (
    LOG_ENTRIES_MAX,
    LOG_PART_BYTES,
    TRIM_INTERVAL,
    append,
    beginning,
    position_batch,
    read_position,
)
from quarkparsec.root.store import term_batch, tickets_batch, upgrade_batch
from quarkparsec.types import Hash32
from quarkparsec.versions import FIRST_MARK, FORMAT_MARK
from tests.cluster.running_etcd import ANSWER_MS, RunningEtcd
from tests.root.two_shards import GENESIS, SLAVES

pytestmark = pytest.mark.slow


class Scene:
    """A leading master whose lease never ends."""

    def __init__(self, etcd: Etcd, database: LevelDBStore) -> None:
        etcd.commit([], [delete("/", "0")], [], ANSWER_MS)
        self.etcd = etcd
        self.database = database
        self.log = EtcdLog(etcd, Hash32(bytes(32)))
        self.claim = self.win()
        start = beginning(1, database)
        self.log.begin(self.claim, None, start)
        database.write(position_batch(start), sync=True)
        self.store = LogStore(database, self.log, self.claim)

    def win(self) -> Claim:
        """Create the leader key anew, as the next master does."""
        key = self.log.leader_key
        self.etcd.commit([], [delete(key, key + "~")], [], ANSWER_MS)
        self.etcd.commit([], [put(key, b"master-0")], [], ANSWER_MS)
        ((leader,),) = self.etcd.read([get(key)], ANSWER_MS)
        return Claim(leader.created, lambda: ANSWER_MS)

    def numbers(self) -> list[int]:
        """The entries that etcd has."""
        folder = self.log.leader_key.removesuffix("leader") + "entries/"
        (entries,) = self.etcd.read([get_range(folder, folder + "~", 0)], ANSWER_MS)
        return [int(entry.key.rpartition("/")[2]) for entry in entries]


@pytest.fixture
def scene(etcd: RunningEtcd, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Scene]:
    monkeypatch.setattr("cluster.master.consensus.etcd_client.ETCD_TIMEOUT_MS", ANSWER_MS)
    with (
        closing(Etcd(etcd.access)) as client,
        closing(LevelDBStore(tmp_path / "master-0")) as database,
    ):
        open_root_chain(database, GENESIS, SLAVES)
        yield Scene(client, database)


def test_a_synced_batch_is_in_the_log_and_in_the_database(scene: Scene) -> None:
    start = read_position(scene.database)
    assert start is not None
    scene.store.write(tickets_batch(5), sync=True)
    scene.store.write({b"derived": b"data"}, sync=False)
    ((position, batch),) = scene.log.batches_after(start)
    assert batch == tickets_batch(5)
    assert read_position(scene.database) == position == scene.log.state().last
    assert scene.store.get(b"derived") == b"data"


def test_a_master_that_was_replaced_cannot_write(scene: Scene) -> None:
    before = scene.log.state().last
    scene.win()
    with pytest.raises(Deposed, match="another master leads"):
        scene.store.write(tickets_batch(5), sync=True)
    assert scene.log.state().last == before == read_position(scene.database)


def test_an_entry_that_is_sent_again_is_written_once(scene: Scene) -> None:
    last = read_position(scene.database)
    assert last is not None
    entry = append(last, scene.database, tickets_batch(5))
    for _ in range(2):
        scene.log.append(scene.claim, last, entry)
    assert [position for position, _ in scene.log.batches_after(last)] == [entry.position]


def test_a_log_that_is_begun_again_by_a_late_request_keeps_its_entries(scene: Scene) -> None:
    start = read_position(scene.database)
    assert start is not None
    scene.store.write(tickets_batch(5), sync=True)
    with pytest.raises(Deposed):
        scene.log.begin(scene.claim, None, start)
    assert len(scene.numbers()) == 1


def test_an_entry_cannot_replace_another_one(scene: Scene) -> None:
    last = read_position(scene.database)
    assert last is not None
    scene.store.write(tickets_batch(5), sync=True)
    with pytest.raises(Deposed):
        scene.log.append(scene.claim, last, append(last, scene.database, tickets_batch(6)))


def test_a_master_without_a_lease_writes_nothing(scene: Scene) -> None:
    store = LogStore(scene.database, scene.log, scene.claim._replace(left_ms=lambda: 0))
    with pytest.raises(Deposed, match="can't be written"):
        store.write(tickets_batch(5), sync=True)
    assert scene.numbers() == []


def test_an_entry_larger_than_a_transaction_arrives_whole(scene: Scene) -> None:
    start = read_position(scene.database)
    assert start is not None
    large = {b"large": random.Random(1).randbytes(2 * LOG_PART_BYTES)}
    scene.store.write(large, sync=True)
    ((_, batch),) = scene.log.batches_after(start)
    assert batch == large


def test_no_reply_is_larger_than_old_releases_allow(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    position, sizes, read = read_position(scene.database), [], scene.etcd.read
    assert position is not None
    lengths = [LOG_PART_BYTES - 1_000] * 5 + [5 * LOG_PART_BYTES]
    batches = [{b"large": random.Random(1).randbytes(length)} for length in lengths]
    for batch in batches:
        scene.store.write(batch, sync=True)

    def measured(*arguments: Any) -> Any:
        found = read(*arguments)
        sizes.append(sum(len(pair.value) for some in found for pair in some))
        return found

    monkeypatch.setattr(scene.etcd, "read", measured)
    found: list[object] = []
    while entries := list(scene.log.batches_after(position)):
        position = entries[-1][0]
        found += [batch for _, batch in entries]
    assert found == batches
    assert max(sizes) < 4_000_000


def test_every_entry_is_written_once_while_the_members_restart(
    scene: Scene, etcd: RunningEtcd
) -> None:
    start = read_position(scene.database)
    assert start is not None
    lease, count = scene.etcd.request("lease/grant", {"TTL": 600}, 60_000)["ID"], 0
    with ThreadPoolExecutor(1) as thread:
        restarts = thread.submit(lambda: list(map(etcd.restart, range(3))))
        while not restarts.done():
            count += 1
            scene.store.write(tickets_batch(count), sync=True)
            assert int(scene.etcd.request("lease/keepalive", {"ID": lease}, 60_000)["TTL"]) > 0
        restarts.result()
    last = scene.log.state().last
    assert last is not None
    assert (last, last.number) == (read_position(scene.database), start.number + count)


def test_a_full_etcd_says_so_and_the_log_goes_on_afterwards(scene: Scene) -> None:
    before = scene.log.state().last
    member = scene.etcd.request("maintenance/status", {}, ANSWER_MS)["header"]["member_id"]
    alarm = {"memberID": member, "alarm": "NOSPACE"}
    scene.etcd.request("maintenance/alarm", alarm | {"action": "ACTIVATE"}, 60_000)
    try:
        store = LogStore(scene.database, scene.log, scene.claim._replace(left_ms=lambda: 2_000))
        with pytest.raises(Deposed, match="etcdctl alarm disarm"):
            store.write(tickets_batch(5), sync=True)
        assert scene.log.state().last == before
    finally:
        scene.etcd.request("maintenance/alarm", alarm | {"action": "DEACTIVATE"}, 60_000)
    scene.store.write(tickets_batch(5), sync=True)
    assert scene.log.state().last == read_position(scene.database) != before


def test_etcd_keeps_only_the_last_entries(scene: Scene) -> None:
    count = LOG_ENTRIES_MAX + TRIM_INTERVAL
    start = read_position(scene.database)
    assert start is not None
    skipped = start._replace(number=count)  # as if most entries had been written already
    scene.log.begin(scene.claim, start, skipped)
    scene.database.write(position_batch(skipped), sync=True)
    scene.etcd.commit(
        [], [put(scene.log.leader_key[:-6] + "entries/000000000009", b"")], [], ANSWER_MS
    )
    for bound in range(TRIM_INTERVAL):
        scene.store.write(tickets_batch(bound), sync=True)
    assert scene.numbers() == list(range(count + 1, count + TRIM_INTERVAL + 1))


def test_a_log_without_a_mark_gets_one_and_a_newer_log_is_refused(scene: Scene) -> None:
    key = scene.log.leader_key.removesuffix("leader") + "format"
    scene.etcd.commit([], [delete(key, key + "~")], [], ANSWER_MS)
    assert scene.log.state().last is not None
    scene.store.write(term_batch(2), sync=True)
    assert scene.etcd.read([get(key)], ANSWER_MS)[0][0].value == FIRST_MARK
    for batch in (upgrade_batch(), term_batch(3)):
        scene.store.write(batch, sync=True)
        assert scene.etcd.read([get(key)], ANSWER_MS)[0][0].value == FORMAT_MARK
    scene.etcd.commit([], [put(key, b"99")], [], ANSWER_MS)
    with pytest.raises(Incompatible, match="the root log in etcd has data format 99"):
        scene.log.state()
