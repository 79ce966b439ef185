"""The shards of a slave share its memory, however many they are."""

from cluster.disk import leveldb
from cluster.slave.process import Slave
from quarkparsec.primitives.cache import FULL_CACHE_SHARDS
from quarkparsec.root.topology import first_topology
from quarkparsec.shard.lanes.caches import DEALT_MAX
from quarkparsec.state.missing import STALE_WORDS_MAX
from quarkparsec.wire.borrowing import EntryCopy
from tests.cluster.one_loop import make_identity
from tests.cluster.slave.first_slave import open_slave
from tests.cluster.steady_loop import run_steadily


def test_twice_as_many_shards_each_remember_half_as_much_of_the_others(tmp_path):
    async def scene():
        slave = open_slave(
            make_identity(tmp_path, slave_count=1, shard_count=2 * FULL_CACHE_SHARDS)
        )
        caches = slave.registry.led[0].machine.caches
        slave.close()
        return caches

    caches = run_steadily(scene())
    keys = [number.to_bytes(52) for number in range(STALE_WORDS_MAX)]
    for key in keys[: DEALT_MAX - 1]:
        caches.dealt.put(key, 1)
    for key in keys[: STALE_WORDS_MAX // 2]:
        caches.stale.remember(EntryCopy(key[:20], b"", slots=((key[20:], b"\1"),)))
    assert len(caches.dealt) == DEALT_MAX // 2 - 1
    assert [caches.stale.seen_word(keys[at]) for at in (0, STALE_WORDS_MAX // 4)] == [None, 1]


def test_the_databases_of_secondaries_share_the_memory_with_those_of_leaders(
    tmp_path, monkeypatch
):
    sharers, really_open = {}, leveldb._open

    def open_and_note(path, given):
        sharers[path.name] = given.databases
        return really_open(path, given)

    async def scene():
        identity = make_identity(tmp_path, slave_count=3, shard_count=8)
        monkeypatch.setattr(leveldb, "_open", open_and_note)
        slave = Slave(identity, "slave-0")
        slave.follow(first_topology(identity.config.places(), 8, 3))
        await slave.registry.all_retired()
        slave.close()

    run_steadily(scene())
    assert list(sharers.values()) == [8] * 8
