"""Which files a restore reads."""

from itertools import pairwise

import pytest
from msgspec.structs import replace

from quarkparsec.errors import Corrupt, Incompatible, InvalidInput, Rejected
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import BlockFileName, BlockId, TimelineHead
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.restore_plan import RestorePlan, RestoreTarget
from quarkparsec.maintenance.backups.retention import expire
from tests.maintenance.backups.worlds import (
    MemoryFiles,
    add_full,
    backed_up,
    empty_chain,
    restore,
    store_all,
)


@pytest.mark.parametrize(("lost", "last_good"), [(0, 0), (1, 3), (2, 6)])
def test_a_missing_file_is_noticed_before_anything_is_read(lost, last_good):
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3, 3)
    del files.contents[list(files.of_timeline(1, "blocks"))[lost]]
    plan = RestorePlan(Repository(files), RestoreTarget())
    with pytest.raises(
        Corrupt, match=f"block {last_good + 1}. The last good block is {last_good};"
    ):
        plan.check_is_complete()
    with pytest.raises(Corrupt, match=f"last good block is {last_good};"):
        restore(files, chain, time_s=2**35)
    assert restore(files, chain, block=last_good).head.number == last_good


@pytest.mark.parametrize("head", [None, b"{"])
def test_without_its_head_a_timeline_needs_a_named_block(head):
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3)
    files.contents["timelines/1/head.json"] = head
    files.contents = {path: stored for path, stored in files.contents.items() if stored}
    with pytest.raises(Corrupt, match=r"head\.json is missing or damaged.* last good block is 6;"):
        restore(files, chain)
    assert restore(files, chain, block=6).head.number == 6


def test_a_file_whose_writer_was_killed_before_the_head_counts():
    chain = empty_chain()
    files, writer = backed_up(chain, 3)
    head = files.contents["timelines/1/head.json"]
    chain.grow(2)
    store_all(writer)
    files.contents["timelines/1/head.json"] = head
    assert restore(files, chain).head.number == 5
    with pytest.raises(Rejected, match="ends with block 5, before block 6"):
        restore(files, chain, block=6)


def test_the_latest_full_backup_before_the_target_is_taken_unless_another_is_named():
    chain = empty_chain()
    files, writer = backed_up(chain, 4)
    time_s = add_full(files, 1, chain).block_time_s
    chain.grow(2)
    store_all(writer)

    def begins_with(**target):
        return RestorePlan(Repository(files), RestoreTarget(**target)).full.block.number

    assert [begins_with(block=block) for block in (3, 4, None)] == [0, 4, 4]
    assert [begins_with(time_s=time_s + later_s) for later_s in (-1, 0)] == [0, 4]
    assert begins_with(full_block=0) == 0
    with pytest.raises(Rejected, match="no full backup of block 2"):
        begins_with(full_block=2)


@pytest.mark.slow
def test_blocks_that_have_expired_in_a_branch_point_to_the_other_timelines():
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3)
    branch = chain.rewound(3, "restored")
    writer = branch.writer(files)
    for _ in range(3):
        branch.grow(2)
        store_all(writer)
    add_full(files, 2, branch)
    expire(Repository(files), 2, 1)
    with pytest.raises(Corrupt, match=r"have expired\. Another timeline may have them"):
        RestorePlan(Repository(files), RestoreTarget(block=5, timeline=2)).check_is_complete()


@pytest.mark.parametrize("further", [1, 9])
def test_a_full_backup_that_is_copied_in_from_another_history_never_counts(further):
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3)
    other, elsewhere = chain.copy(2, "restored"), MemoryFiles()
    other.grow(further)
    store_all(other.writer(elsewhere))
    foreign = add_full(elsewhere, 1, other)
    own = [*files.of_timeline(1, "full")]
    files.contents |= elsewhere.of_timeline(1, "full")
    plan = RestorePlan(Repository(files), RestoreTarget())
    assert (plan.full.block.number, plan.last) == (0, 6)
    files.contents = {path: stored for path, stored in files.contents.items() if path not in own}
    with pytest.raises(Rejected, match=f"{foreign.file_name} was made for another history"):
        RestorePlan(Repository(files), RestoreTarget())


def test_of_thousands_of_files_only_the_groups_on_the_way_are_listed_and_each_once():
    chain = empty_chain()
    files, _ = backed_up(chain)
    ends = [BlockId(number, "00" * 8) for number in range(0, 100_001, 7)]
    for parent, last in pairwise(ends):
        files.contents[BlockFileName(parent, last, "0" * 32, False).path(1)] = b"?"
    Repository(files).write_head(1, TimelineHead("first", 0, ends[-1], 0))
    plan = RestorePlan(Repository(files), RestoreTarget(block=45_000))
    files.listed.clear()
    plan.check_is_complete()
    assert files.listed == [layout.group_folder(1, group) for group in range(0, 45_000, 10_000)]


def test_what_is_no_repository_of_this_release_is_named():
    files = MemoryFiles()
    with pytest.raises(InvalidInput, match="has no continuous backup"):
        RestorePlan(Repository(files), RestoreTarget())
    empty_chain().writer(files).store_next(0)
    with pytest.raises(Rejected, match="no complete full backup"):
        RestorePlan(Repository(files), RestoreTarget())
    files.contents[layout.MARK_FILE] = b'{"format": 2}'
    with pytest.raises(Incompatible, match="has format 2"):
        RestorePlan(Repository(files), RestoreTarget())


@pytest.mark.parametrize("manifest", [None, b""])
def test_a_full_backup_without_its_manifest_is_the_last_resort(manifest):
    chain = empty_chain()
    files, writer = backed_up(chain, 3)
    add_full(files, 1, chain, made_s=1)
    chain.grow(2)
    store_all(writer)
    for path in reversed(
        [path for path in files.of_timeline(1, "full") if path.endswith(".json")]
    ):
        assert restore(files, chain).notes == []
        files.contents[path] = manifest
        files.contents = {
            path: stored for path, stored in files.contents.items() if stored is not None
        }
    restored = restore(files, chain)
    assert restored.head == chain.block(5)
    assert "/000000000003-1-" in str(*restored.notes)


def test_a_manifest_with_a_wrong_time_gives_no_block_after_the_target():
    chain = empty_chain()
    files, _ = backed_up(chain, 3)
    Repository(files).write_manifest(
        1, replace(add_full(files, 1, chain, made_s=1), block_time_s=0)
    )
    with pytest.raises(Corrupt, match="doesn't match its manifest"):
        restore(files, chain, time_s=chain.block(1).header.timestamp)
