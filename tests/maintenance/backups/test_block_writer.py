"""Whatever fails, and whoever else writes, all that a writer reports as stored can be restored."""

import itertools
from contextlib import suppress
from random import Random

import pytest
from msgspec.structs import replace

from quarkparsec.errors import Corrupt, InvalidInput, Rejected, Unavailable
from quarkparsec.maintenance.backups import block_writer
from quarkparsec.maintenance.backups.block_file import BlockFile
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.restore_plan import certificates_in
from quarkparsec.maintenance.backups.retention import expire, is_full_due
from tests.maintenance.backups.worlds import (
    Keys,
    MemoryFiles,
    add_full,
    backed_up,
    empty_chain,
    failing,
    restore,
    store_all,
)
from tests.settings import amount
from tests.simulation.theft.blocks import HONEST, forge_of


def is_due(files, end, every_s, now_s):
    latest = next(Repository(files).latest_full_backups(end.timeline), None)
    return is_full_due(latest, end.head.gap_end, (), every_s, now_s)


@pytest.mark.parametrize("seed", range(amount("BACKUP_SEEDS", 60, quick=4)))
def test_failures_kills_and_second_writers_lose_no_stored_block(seed):
    chance, chain, files = Random(seed), empty_chain(), MemoryFiles()
    writers, keep = [chain.writer(files), chain.writer(files)], chance.randint(1, 3)
    reported, full_timeline = 0, 0

    def interfere():
        """Between two operations of one writer, the chain grows, and the other one runs a whole round."""
        failing(chance, 0.04)()
        if chance.random() < 0.05:
            files.before = files.after = failing(chance, 0.04)
            chain.grow(chance.randrange(3))
            with suppress(Unavailable):
                writers[1].store_next(0)

    for now_s in range(25):
        chain.grow(chance.randrange(5))
        if chance.random() < 0.2:
            writers[0] = chain.writer(files)
        files.before = files.after = interfere
        with suppress(Unavailable):
            end = writers[0].store_next(now_s)
            reported = max(reported, end.head.last.number)
            if is_due(files, end, 8, now_s):
                add_full(files, end.timeline, chain, now_s)
                full_timeline = end.timeline
                expire(Repository(files), end.timeline, keep)
        files.before = files.after = lambda: None
        if full_timeline and now_s % 5 == 4:
            head = restore(files, chain, timeline=end.timeline).head
            assert head.number >= reported
            assert head == chain.block(head.number)
    end = store_all(writers[0])
    if full_timeline != end.timeline:
        add_full(files, end.timeline, chain)
    assert restore(files, chain, timeline=end.timeline).head == chain.block(chain.head)


def test_an_idle_chain_writes_nothing_and_a_restart_lists_no_block_files():
    chain = empty_chain()
    files, _ = backed_up(chain, 4, 4)
    before, files.listed = dict(files.contents), []
    assert store_all(chain.writer(files), now_s=99).head.last.number == 8
    assert files.contents == before
    assert set(files.listed) == {"timelines", "timelines/1/full"}


@pytest.mark.parametrize("limit", ["FILE_BLOCKS", "FILE_BYTES"])
def test_a_writer_that_is_behind_writes_several_files_without_a_rest(limit, monkeypatch):
    monkeypatch.setattr(block_writer, limit, 3)
    chain = empty_chain()
    files, writer = backed_up(chain)
    chain.grow(8)
    assert [writer.store_next(0).is_behind for _ in range(3)] == [True, True, False]
    assert len(files.of_timeline(1, "blocks")) == 3


def test_large_ranges_are_stored_without_compression(monkeypatch):
    sizes = []
    for limit_bytes in (0, -1):
        monkeypatch.setattr(block_writer, "COMPRESSED_BODY_BYTES_MAX", limit_bytes)
        files, _ = backed_up(chain := empty_chain(), 3)
        assert restore(files, chain).head.number == 3
        sizes += map(len, files.of_timeline(1, "blocks").values())
    assert 2 * sizes[0] < sizes[1]


def test_a_file_that_comes_back_changed_does_not_count():
    chain = empty_chain()
    files, writer = backed_up(chain, 2)
    good = files.of_timeline(1)

    def damage():
        for path in files.of_timeline(1).keys() - good:
            files.contents[path] = files.contents[path][:-1]

    files.after = damage
    chain.grow()
    with pytest.raises(Unavailable, match="other bytes"):
        writer.store_next(0)
    assert files.of_timeline(1) == good


def test_blocks_that_a_restore_would_refuse_are_not_stored():
    chain = empty_chain()
    files, writer = backed_up(chain, 2)
    chain.grow()
    chain.blocks[3] = chain.blocks[3]._replace(bodies=(b"a body that no shard has made",))
    with pytest.raises(InvalidInput, match="bodies of block 3"):
        writer.store_next(0)
    assert len(files.of_timeline(1, "blocks")) == 1


def test_a_missing_signature_is_awaited_for_one_round():
    chain = empty_chain()
    _, writer = backed_up(chain, 2)
    chain.keys = {}
    stored = []
    for _ in range(3):
        chain.grow()
        stored.append(writer.store_next(0).head.last.number)
    assert stored == [2, 4, 5]


def test_after_a_gap_a_full_backup_is_due_and_both_sides_can_be_restored():
    chain = empty_chain()
    files, writer = backed_up(chain, 4)
    chain.grow(10)
    chain.oldest = 6
    end = store_all(writer)
    assert (end.timeline, end.head.gap_end) == (1, 14)
    assert is_due(files, end, 1_000, 0)
    chain.grow(2)
    store_all(writer)
    with pytest.raises(Corrupt, match=r"up to 14 were pruned .* last good block is 4;"):
        restore(files, chain)
    add_full(files, 1, chain)
    chain.grow(2)
    end = store_all(writer)
    assert not is_due(files, end, 1_000, 0)
    assert [restore(files, chain, block=block).head.number for block in (4, None)] == [4, 18]


def test_an_empty_mount_point_gets_no_backup_and_the_disk_that_returns_catches_up():
    chain = empty_chain()
    files, writer = backed_up(chain, 4)
    disk, files.contents = files.contents, {}
    chain.grow(2)
    for attempt in (writer, chain.writer(files, has_begun=True)):
        with pytest.raises(Unavailable, match="mount its disk"):
            attempt.store_next(0)
    assert not files.contents
    files.contents = disk
    assert writer.store_next(0).head.last.number == 6


def test_a_deleted_timeline_is_begun_again():
    chain = empty_chain()
    files, writer = backed_up(chain, 4)
    before = writer.progress
    files.contents = {"repository.json": files.contents["repository.json"]}
    after = writer.store_next(0)
    assert (after.timeline, after.head.last.number) == (1, 4)
    assert writer.progress.opening != before.opening


def test_the_repository_of_another_chain_is_left_alone():
    files, _ = backed_up(empty_chain(), 2)
    before = dict(files.contents)
    with pytest.raises(Rejected, match="another chain"):
        empty_chain(has_members=True).writer(files).store_next(0)
    assert files.contents == before


@pytest.mark.parametrize("encrypted", ["full backup", "blocks", "nothing yet"])
@pytest.mark.parametrize("is_restored", [False, True])
def test_a_writer_without_keys_never_adds_to_an_encrypted_place(encrypted, is_restored):
    chain, files = empty_chain(), MemoryFiles()
    first = chain.writer(files, Keys("age1key"))
    first.store_next(0)
    if encrypted == "blocks":
        chain.grow()
        store_all(first)
    elif encrypted == "full backup":
        add_full(files, 1, chain, recipients=("age1key",))
    if encrypted != "nothing yet":  # as release 0.11.0 has written it
        Repository(files).write_head(1, replace(first.progress.head, keys=None, record=None))
    later, before = (
        chain.copy(chain.head, "second") if is_restored else chain,
        dict(files.contents),
    )
    later.grow()
    without_keys = later.writer(files)
    for _ in range(2):
        with pytest.raises(InvalidInput, match="has backups that are encrypted"):
            without_keys.store_next(0)
    assert files.contents == before


@pytest.mark.parametrize("failing_path", [".qpblocks", "head.json"])
def test_rounds_that_keep_failing_leave_one_file(failing_path):
    chain, files = empty_chain(), MemoryFiles()
    writer, write = chain.writer(files, Keys("key")), files.write
    add_full(files, writer.store_next(0).timeline, chain)

    def write_without_an_answer(path, contents):
        if failing_path not in path or failing_path == ".qpblocks":
            write(path, contents)
        if failing_path in path:
            raise Unavailable("no answer")

    files.write = write_without_an_answer
    for _ in range(4):
        chain.grow()
        with pytest.raises(Unavailable):
            writer.store_next(0)
    assert len(files.of_timeline(1, "blocks")) == 1
    files.write = write
    assert writer.store_next(0).is_behind
    store_all(writer)
    assert restore(files, chain, keys=Keys("key")).head.number == 4


@pytest.mark.parametrize("extra", [0, 1])
def test_a_head_has_a_limited_number_of_certificates_and_none_is_skipped(extra, monkeypatch):
    monkeypatch.setattr(block_writer, "CERTIFICATES_MAX", 3)
    chain = empty_chain(has_members=True)
    files, writer = backed_up(chain, 4)
    for number in range(1, 4 + extra):
        chain.certificates.append(forge_of(False).certificate(chain.block(number), HONEST))
    in_head = [found.number for found in certificates_in(writer.store_next(0).head)]
    assert in_head == [1, 2, 3 + extra]
    for _ in range(2):
        chain.grow()
        store_all(writer)
    stored = [
        BlockFile.decode(contents, chain.genesis).certificates
        for contents in files.of_timeline(1, "blocks").values()
    ]
    assert [*itertools.chain(*stored)] == [found.encode() for found in chain.certificates]
