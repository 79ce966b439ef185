"""A cluster that is behind its backup takes the place over only if it is told to, and lost records come back."""

import re

import pytest

from quarkparsec.errors import Corrupt
from quarkparsec.maintenance.backups.layout import BlockId
from quarkparsec.maintenance.backups.ownership import (
    NOTED_BLOCKS_MAX,
    BehindBackup,
    NotedBlocks,
    check_new_chain_hides_nothing,
)
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.retention import expire
from tests.maintenance.backups.worlds import (
    MemoryFiles,
    Running,
    add_full,
    backed_up,
    empty_chain,
    restore,
    store_all,
)


@pytest.mark.parametrize("mark", ["first", "another"], ids=["an old copy", "a new directory"])
@pytest.mark.parametrize(("head", "later"), [(0, 0), (5, 0), (5, 1), (5, 9)])
def test_a_cluster_that_lacks_the_last_block_writes_nothing_until_it_is_told(mark, head, later):
    lost = empty_chain()
    files, _ = backed_up(lost, 3, 3)
    behind, before = lost.copy(head, mark), dict(files.contents)
    behind.grow(later, after_s=2)
    with pytest.raises(
        BehindBackup, match=r"timeline 1 .* reaches block 6, .*--backup-take-over 1"
    ):
        behind.writer(files).store_next(9)
    assert files.contents == before
    assert store_all(behind.writer(files, takes_over=1), 9).timeline == 2
    assert restore(files, behind).head == behind.block(behind.head)
    assert restore(files, lost, timeline=1).head == lost.block(6)


def test_a_cluster_with_the_last_block_needs_no_permission():
    lost = empty_chain()
    files, _ = backed_up(lost, 3, 3)
    assert lost.copy(6, "restored").writer(files).store_next(9).timeline == 2


def test_a_permission_that_stays_in_a_service_file_gives_up_nothing_more():
    files, _ = backed_up(empty_chain(), 3)
    second = empty_chain().copy(0, "second")
    writer = second.writer(files, takes_over=1)
    second.grow(2, after_s=2)
    store_all(writer, 9)
    for other in (1, 3):
        with pytest.raises(BehindBackup, match="--backup-take-over 2"):
            empty_chain().copy(0, "third").writer(files, takes_over=other).store_next(10)
        with pytest.raises(BehindBackup, match="--backup-take-over 2"):
            check_new_chain_hides_nothing(Repository(files), 0, other)
    check_new_chain_hides_nothing(Repository(files), 0, 2)


@pytest.mark.parametrize("blocks", [0, 1])
def test_a_new_chain_is_refused_from_one_stored_block_on(blocks):
    files, _ = backed_up(empty_chain(), blocks)
    try:
        check_new_chain_hides_nothing(Repository(files), 0, 0)
    except BehindBackup:
        assert blocks
    else:
        assert not blocks


def test_a_restore_gives_up_only_the_blocks_that_it_has_seen():
    real = empty_chain()
    files, writer = backed_up(real, 3, 3)
    rehearsal = real.rewound(3, "rehearsal")
    real.grow()
    store_all(writer)
    with pytest.raises(BehindBackup, match="reaches block 7"):
        rehearsal.writer(files).store_next(9)


def test_a_timeline_counts_although_a_later_one_has_stopped_before_it():
    producer = empty_chain()
    files, writer = backed_up(producer, 3)
    store_all(producer.copy(3, "follower").writer(files), now_s=10)
    producer.grow(3)
    store_all(writer, now_s=11)
    with pytest.raises(BehindBackup, match=r"timeline 1 .* block 6, .*--backup-take-over 2"):
        producer.copy(4, "from an old file").writer(files).store_next(12)


def test_a_follower_waits_until_it_has_caught_up():
    producer = empty_chain()
    files, _ = backed_up(producer, 3, 3)
    follower = producer.copy(6, "follower")
    follower.head, follower.follows = 5, True
    writer = follower.writer(files)
    with pytest.raises(BehindBackup, match="until it has caught up"):
        writer.store_next(9)
    follower.head = 6
    assert writer.store_next(9).timeline == 2


@pytest.mark.parametrize("mark", ["first", "another"])
def test_pruning_does_not_turn_another_history_into_a_gap(mark):
    lost = empty_chain()
    files, _ = backed_up(lost, 3, 3)
    behind = lost.copy(3, mark)
    behind.grow(9, after_s=2)
    for behind.oldest in (0, 10):
        with pytest.raises(BehindBackup):
            behind.writer(files).store_next(9)


def test_a_timeline_whose_end_is_pruned_is_continued_by_who_has_stored_that():
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3)
    chain.grow(9)
    chain.oldest = 10
    assert chain.writer(files).store_next(9).timeline == 1


@pytest.mark.parametrize("mark", ["first", "another"])
def test_a_cluster_that_has_pruned_before_it_reaches_the_place_must_be_told_unless_it_follows(
    mark,
):
    files, _ = backed_up(lost := empty_chain(), 3, 3)
    chain = lost.copy(3, mark)
    chain.grow(9, after_s=2)
    chain.oldest = 10
    with pytest.raises(BehindBackup, match="may be behind its backup"):
        chain.writer(files).store_next(9)
    chain.follows = True
    assert chain.writer(files).store_next(9).timeline == 2


def test_a_new_chain_that_began_on_a_bare_mount_point_does_not_take_the_disk_over():
    files, _ = backed_up(empty_chain(), 3, 3)
    disk, files.contents, chain = files.contents, {}, empty_chain().copy(0, "new")
    writer = chain.writer(files)
    chain.grow(9, after_s=2)
    assert store_all(writer).timeline == 1
    files.contents = dict(disk)
    with pytest.raises(BehindBackup):
        writer.store_next(9)
    assert files.contents == disk


@pytest.mark.parametrize("lost", ["/full/", "/full/.*json"], ids=["all", "the manifest"])
def test_a_timeline_without_a_usable_full_backup_is_not_hidden_either(lost):
    files, _ = backed_up(empty_chain(), 3)
    files.contents = {
        path: stored for path, stored in files.contents.items() if not re.search(lost, path)
    }
    with pytest.raises(BehindBackup, match="reaches block 3"):
        check_new_chain_hides_nothing(Repository(files), 0, 0)


@pytest.mark.parametrize("has_begun", [False, True])
def test_a_permission_that_is_given_without_need_is_used_up_too(has_begun):
    chain = empty_chain()
    files = backed_up(chain, 2)[0] if has_begun else MemoryFiles()
    writer = chain.writer(files, takes_over=1)
    for _ in range(2):
        chain.grow()
        assert (
            store_all(writer).timeline
            == chain.writer(files, takes_over=1).store_next(0).timeline
            == 2
        )
    with pytest.raises(BehindBackup):
        check_new_chain_hides_nothing(Repository(files), 0, 1)


@pytest.mark.parametrize(
    "lost", [["2/head.json"], ["2/head.json", "2/timeline.json"], ["2/"]], ids=" and ".join
)
@pytest.mark.parametrize("has_note", [True, False])
def test_damage_never_revives_an_abandoned_timeline(lost, has_note):
    former = empty_chain()
    files, _ = backed_up(former, 5, 5)
    chain = former.rewound(5, former.mark)
    chain.grow(9, after_s=2)
    store_all(chain.writer(files), 100)
    add_full(files, 2, chain, 100)
    abandoned = files.of_timeline(1)
    for path in files.of_timeline(2):
        if any(name in path for name in lost):
            files.contents[path] = b""
    if not has_note:  # as on another host
        chain.note.write(NotedBlocks())
    chain.oldest = 12
    chain.grow(2, after_s=2)
    if not has_note and lost != ["2/head.json"]:
        with pytest.raises(BehindBackup, match="may be behind"):
            chain.writer(files).store_next(200)
        assert files.of_timeline(1) == abandoned
        return
    end = store_all(chain.writer(files), 200)
    add_full(files, end.timeline, chain, 200)
    expire(Repository(files), end.timeline, 1)
    assert end.timeline == (2 if lost == ["2/head.json"] else 3)
    assert files.of_timeline(1) == abandoned
    assert restore(files, chain, timeline=end.timeline).head == chain.block(16)


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("damage", [None, b"{"], ids=["deleted", "damaged"])
@pytest.mark.parametrize(
    "names",
    [["repository"], ["timeline"], ["head"], ["repository", "timeline"], ["repository", "head"]],
    ids=" and ".join,
)
def test_lost_records_are_written_again(names, damage, is_restarted):
    chain, files = empty_chain(), MemoryFiles()
    running = Running(files, chain)
    running.settle()
    chain.grow(3)
    running.round()
    before = dict(files.contents)
    for path in before:
        if path.removesuffix(".json").endswith(tuple(names)):
            files.contents[path] = damage
    files.contents = {path: stored for path, stored in files.contents.items() if stored}
    chain.grow(2)
    status = (Running(files, chain, has_begun=True) if is_restarted else running).settle()
    assert (status.timeline, status.block, status.full_block, status.fault) == (1, 5, 0, "")
    del before["timelines/1/head.json"]
    assert before.items() <= files.contents.items()
    assert restore(files, chain).head.number == 5


def test_a_running_writer_outlives_all_records_and_an_empty_bucket():
    chain, files = empty_chain(), MemoryFiles()
    files.can_be_unmounted = False
    running = Running(files, chain)
    running.settle()
    for ending in (".json", ""):
        files.contents = {
            path: stored for path, stored in files.contents.items() if not path.endswith(ending)
        }
        chain.grow(2)
        assert running.settle().timeline == 1
        assert restore(files, chain).head == chain.block(chain.head)


def test_a_file_of_somebody_else_is_not_taken_for_a_damaged_mark():
    files = MemoryFiles()
    files.contents = {"repository.json": b'{"name": "my packages"}'}
    with pytest.raises(Corrupt, match=r"repository\.json is damaged"):
        empty_chain().writer(files).store_next(0)
    assert [*files.contents.values()] == [b'{"name": "my packages"}']


@pytest.mark.parametrize("beyond", [0, 1])
def test_the_note_keeps_the_latest_blocks(beyond):
    blocks = [BlockId(number, "00") for number in range(NOTED_BLOCKS_MAX + beyond)]
    assert [*NotedBlocks().giving_up(blocks).given_up] == blocks[beyond:]
