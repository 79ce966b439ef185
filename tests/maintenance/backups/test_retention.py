"""When a full backup is due, and what goes once it is verified."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.retention import FullBackupRetries, expire, is_full_due
from tests.maintenance.backups.worlds import add_full, backed_up, empty_chain, restore, store_all


@pytest.fixture
def three_fulls():
    """Full backups of the blocks 0, 6 and 12, and files of four blocks each up to block 16."""
    chain = empty_chain()
    files, writer = backed_up(chain)
    for block in range(1, 17):
        chain.grow()
        if not block % 4:
            store_all(writer)
        if not block % 6:
            add_full(files, 1, chain, made_s=block)
    return files, chain


@pytest.mark.parametrize(
    ("keep", "earliest", "block_files"), [(1, 12, 2), (2, 6, 3), (3, 0, 4), (9, 0, 4)]
)
def test_every_block_since_the_oldest_kept_full_backup_stays(
    three_fulls, keep, earliest, block_files
):
    files, chain = three_fulls
    expire(Repository(files), 1, keep)
    assert len(files.of_timeline(1, "full")) == 2 * min(keep, 3)
    assert len(files.of_timeline(1, "blocks")) == block_files
    for block in range(earliest, 17):
        assert restore(files, chain, block=block).head.number == block
    if earliest:
        with pytest.raises(Rejected, match=f"earliest full backup is of block {earliest}, at "):
            restore(files, chain, block=earliest - 1)


@pytest.mark.parametrize("flaw", ["unverified", "missing", "cut short", "with a damaged manifest"])
def test_a_full_backup_that_is_not_whole_lets_no_older_one_go(three_fulls, flaw):
    files, chain = three_fulls
    manifest, backup = list(files.of_timeline(1, "full"))[-2:]
    if flaw in ("unverified", "missing"):
        del files.contents[manifest if flaw == "unverified" else backup]
    else:
        files.contents[backup if flaw == "cut short" else manifest] = b""
    expire(Repository(files), 1, 1)
    assert [full.block.number for full in Repository(files).full_backups(1)] == [6]
    assert restore(files, chain).head.number == 16


def test_old_drafts_go_but_neither_a_later_upload_nor_a_file_of_somebody_else(three_fulls):
    files, _ = three_fulls
    folder, first_file = layout.full_folder(1), next(iter(files.of_timeline(1, "blocks")))
    old = {f"{folder}/{9:012}-9-{'0' * 32}.qpbackup.77.new", f"{first_file}.77.new"}
    others = {f"{folder}/{16:012}-16-{'0' * 32}.qpbackup", f"{folder}/notes.txt"}
    others.add(f"{layout.group_folder(1, 0)}/notes.txt")
    files.contents |= dict.fromkeys(old | others, b"?")
    expire(Repository(files), 1, 1)
    assert (old | others) & files.contents.keys() == others


def test_a_full_backup_is_due_at_first_on_schedule_and_for_new_recipients():
    chain = empty_chain()
    full, keys = (
        add_full(backed_up(chain, 2)[0], 1, chain, 1_000, ("age1a", "age1b")),
        ("age1b", "age1a"),
    )
    assert is_full_due(None, 0, (), 100, 1_000)
    due = [now_s for now_s in (900, 901, 1_099, 1_100) if is_full_due(full, 0, keys, 100, now_s)]
    assert due == [900, 1_100]
    assert is_full_due(full, 0, ("age1a",), 100, 1_000)
    assert [is_full_due(full, first, keys, 100, 1_000) for first in (2, 3)] == [False, True]


def test_failed_full_backups_are_tried_ever_more_rarely_up_to_a_limit():
    retries, rests = FullBackupRetries(), []
    for has_failed in [True] * 12 + [False]:
        retries.note(0, has_failed=has_failed)
        rests.append(next(now_s for now_s in range(4_000) if retries.allows(now_s)))
    assert rests[:3] + rests[-3:] == [5, 10, 20, 3_600, 3_600, 0]
