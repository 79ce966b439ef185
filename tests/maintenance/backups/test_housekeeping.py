"""A timeline recovers by itself from a full place and from lost files, and many kept backups cost the writer
nothing."""

from contextlib import suppress
from itertools import pairwise

import pytest
from msgspec.structs import replace

from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.housekeeping import INSPECTION_S, QUIET_FAILURES, RETRY_S
from quarkparsec.maintenance.backups.layout import BlockFileName, BlockId
from quarkparsec.maintenance.backups.repository import PlaceFull, Repository
from quarkparsec.maintenance.backups.retention import RETRY_S_MIN
from quarkparsec.root.members.certificates import Certificates
from tests.maintenance.backups.worlds import (
    Keys,
    MemoryFiles,
    Running,
    add_full,
    backed_up,
    empty_chain,
    restore,
    store_all,
    upload_full,
)
from tests.simulation.theft.blocks import HONEST, forge_of


def refuse(*_):
    raise Unavailable("the place is full")


def full_blocks(files):
    return [full.block.number for full in Repository(files).full_backups(1)]


def test_a_lower_number_of_kept_backups_makes_room_in_a_place_that_takes_no_block():
    chain = empty_chain()
    files, writer = backed_up(chain)
    for made_s in (1, 2):
        chain.grow(2)
        store_all(writer)
        add_full(files, 1, chain, made_s)
    files.write = refuse
    chain.grow()
    with pytest.raises(Unavailable, match="full"):
        Running(files, chain, keep=1).round()
    assert full_blocks(files) == [4]


@pytest.mark.parametrize(
    ("keep", "room", "fewest", "recovers"), [(3, 3, 2, True), (3, 2, 2, False), (1, 1, 1, False)]
)
def test_in_a_full_place_the_oldest_backup_makes_room_for_the_one_that_is_due(
    keep, room, fewest, recovers
):
    chain, files = empty_chain(), MemoryFiles()
    running, write = Running(files, chain, every_s=100, keep=keep), files.write
    while running.maker.started < keep or len(full_blocks(files)) < keep:
        running.round()

    def write_within_quota(path, contents):
        if path.endswith(".qpbackup") and len(full_blocks(files)) >= room:
            raise PlaceFull("the place is full")
        write(path, contents)

    files.write, counts = write_within_quota, set()
    chain.grow()
    for _ in range(50):
        status = running.round()
        counts.add(len(full_blocks(files)))
    assert min(counts) == fewest
    assert (status.full_block, bool(status.fault)) == ((1, False) if recovers else (0, True))
    assert len(full_blocks(files)) == (keep if recovers else fewest)


@pytest.mark.parametrize(("failure", "every_s"), [(PlaceFull, 10**6), (Unavailable, 1)])
def test_no_backup_expires_early_unless_the_place_is_full_and_the_next_is_due(failure, every_s):
    def fail(*_):
        raise failure("no")

    chain = empty_chain()
    files, _ = backed_up(chain, 2)
    add_full(files, 1, chain, made_s=1)
    chain.grow()
    files.write, running = fail, Running(files, chain, every_s=every_s, keep=2)
    for _ in range(3):
        with suppress(Unavailable):
            running.round()
    assert full_blocks(files) == [0, 2]


def test_a_new_backup_that_fills_the_place_lets_no_further_one_expire():
    chain = empty_chain()
    files, _ = backed_up(chain, 2)
    running = Running(files, chain, every_s=100, keep=2)
    running.round(100)
    running.round()
    running.writer.failure = PlaceFull("the place is full")
    for _ in range(2):
        running.housekeeper.step(106, 106)
    assert full_blocks(files) == [0, 2]


def test_failed_full_backups_leave_no_copies():
    chain, files = empty_chain(), MemoryFiles()
    running, write = Running(files, chain), files.write
    files.write = lambda path, contents: (
        refuse() if "/full/" in path and path.endswith(".json") else write(path, contents)
    )
    for _ in range(20):
        status = running.round()
        assert len(files.of_timeline(1, "full")) <= 1
    assert running.maker.started >= 3
    assert status.fault == "its full backup: the place is full"


@pytest.mark.parametrize("oldest", [0, 4], ids=["kept", "pruned"])
@pytest.mark.parametrize("is_deleted", [True, False], ids=["deleted", "damaged"])
def test_whole_backups_get_their_lost_manifests_back_and_only_broken_ones_go(oldest, is_deleted):
    chain = empty_chain()
    files, writer = backed_up(chain, 3)
    add_full(files, 1, chain, made_s=1)
    chain.grow(2)
    store_all(writer)
    before, broken = files.of_timeline(1, "full"), upload_full(files, 1, chain, 2)
    files.contents[f"timelines/1/full/{broken.file_name}"] = b"cut short"
    for path in before:
        if path.endswith(".json"):
            files.contents[path] = b"{"
            if is_deleted:
                del files.contents[path]
    chain.oldest, running = oldest, Running(files, chain)
    assert running.settle().full_block == 3
    assert (running.maker.started, files.of_timeline(1, "full").keys()) == (0, before.keys())
    assert oldest or files.of_timeline(1, "full") == before
    assert [restore(files, chain, block=block).head.number for block in (1, 5)] == [1, 5]


@pytest.mark.parametrize("cause", ["another master leads", "the listing is late"])
def test_a_file_that_may_be_a_good_backup_is_not_taken_for_a_failed_one(cause):
    chain = empty_chain()
    files, _ = backed_up(chain, 2)
    running = Running(files, chain)
    running.settle()
    manifest, listing = upload_full(files, 1, chain, 10**6), files.list
    files.contents[f"timelines/1/full/{manifest.file_name}"] = bytes(
        32
    )  # not all of it has arrived
    if cause == "another master leads":
        chain.kept = refuse
    else:
        Repository(files).write_manifest(1, manifest)
        files.list = lambda folder: {
            name: size for name, size in listing(folder).items() if name != f"{manifest.stem}.json"
        }
    running.housekeeper.step(running.now_s, running.now_s + INSPECTION_S)
    assert f"timelines/1/full/{manifest.file_name}" in files.contents


@pytest.mark.parametrize("lost", range(4))
def test_a_lost_block_file_is_stored_again_with_its_certificates(lost):
    chain = empty_chain(has_members=True)
    files, writer = backed_up(chain)
    for number in (2, 4, 6, 8):
        chain.grow(2)
        chain.certificates.append(forge_of(False).certificate(chain.block(number), HONEST))
        store_all(writer)
        if number == 4:
            add_full(files, 1, chain, made_s=1)
    running = Running(files, chain)
    running.settle()
    del files.contents[[*files.of_timeline(1, "blocks")][lost]]
    running.settle()
    assert (running.maker.started, len(files.of_timeline(1, "blocks"))) == (0, 4)
    end = 2 * lost + 2
    restored = restore(files, chain, block=end, full_block=0, before_certified=True)
    assert Certificates(chain.genesis, restored.root).certified == end


@pytest.mark.parametrize(("oldest", "fulls"), [(3, [0]), (4, [0, 9])])
def test_a_lost_file_whose_blocks_are_pruned_is_shown_and_bridged_by_a_full_backup(oldest, fulls):
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3, 3)
    del files.contents[[*files.of_timeline(1, "blocks")][1]]
    chain.oldest, running = oldest, Running(files, chain)
    assert running.round().gap_end == (6 if oldest == 4 else 0)
    assert running.settle().gap_end == 0
    assert full_blocks(files) == fulls
    assert restore(files, chain).head.number == 9


def test_pruning_may_take_just_the_blocks_that_the_backup_no_longer_needs():
    for beyond in (0, 1):
        chain = empty_chain()
        running = Running(backed_up(chain, 3)[0], chain)
        running.settle()
        first_kept = running.housekeeper.report()[1] + beyond
        chain.grow(3)
        chain.oldest = first_kept - 1
        assert (first_kept, running.round().gap_end) == ((5, 6) if beyond else (4, 0))


def test_pruning_waits_for_a_full_backup_in_progress():
    chain = empty_chain()
    running = Running(backed_up(chain, 3)[0], chain, every_s=100)
    running.round(100)
    needed = []
    for _ in range(2):
        chain.grow(2)
        running.round()
        needed.append(running.housekeeper.report()[1])
    assert needed == [3, 8]


def test_keys_that_change_and_change_back_get_a_full_backup():
    chain, files = empty_chain(), MemoryFiles()
    Running(files, chain, Keys("alice")).settle()
    chain.grow(2)
    store_all(chain.writer(files, Keys("bob")))
    Running(files, chain, Keys("alice")).settle()
    assert restore(files, chain, keys=Keys("alice")).head.number == 2


def test_a_plain_writer_stops_when_its_place_becomes_encrypted():
    chain, files = empty_chain(), MemoryFiles()
    running = Running(files, chain)
    running.settle()
    chain.copy(0, "follower").writer(files, Keys("key")).store_next(0)
    with pytest.raises(InvalidInput, match="are encrypted"):
        running.settle()


def test_a_full_backup_follows_soon_after_an_outage_however_often_it_has_failed():
    chain, files = empty_chain(), MemoryFiles()
    running = Running(files, chain)
    running.maker.is_stored = refuse
    while running.maker.started < 6:
        running.round()
    files.before = refuse
    with suppress(Unavailable):
        running.round()
    files.before = lambda: None
    running.round(running.now_s + RETRY_S_MIN)
    assert running.maker.started == 7


def test_a_failed_inspection_is_reported_once_it_lasts():
    chain = empty_chain()
    files, _ = backed_up(chain, 3)
    add_full(files, 1, chain, made_s=1)
    files.delete, running = refuse, Running(files, chain, keep=1)
    faults = [running.round(RETRY_S * step).fault for step in range(QUIET_FAILURES + 1)]
    assert faults == [""] * QUIET_FAILURES + ["deleting old files: the place is full"]
    assert running.round().full_block == 3


def test_a_year_of_kept_backups_costs_a_writer_and_an_inspection_one_manifest_each():
    chain = empty_chain()
    files, _ = backed_up(chain, 3)
    for made_s in range(1, 366):
        add_full(files, 1, chain, made_s)

    def manifests_read(work):
        files.reads.clear()
        work()
        return sum("/full/" in path for path in files.reads)

    running = Running(files, chain, keep=1_000)
    assert manifests_read(lambda: running.writer.store_next(0)) == 1
    running.round()
    assert manifests_read(lambda: running.writer.store_next(0)) == 0
    assert manifests_read(lambda: running.round(running.now_s + INSPECTION_S)) == 1
    assert manifests_read(lambda: chain.copy(3, "restored").writer(files).store_next(0)) == 2
    assert manifests_read(lambda: restore(files, chain, timeline=1)) == 2  # and its file


def test_after_the_first_inspection_each_lists_few_groups_and_all_get_their_turn():
    chain = empty_chain()
    files, writer = backed_up(chain)
    ends = [BlockId(number, "00" * 8) for number in range(0, 80_001, 4_000)]
    for parent, last in pairwise(ends):
        files.contents[BlockFileName(parent, last, "0" * 32, False).path(1)] = b"?"
    running = Running(files, chain)
    running.writer.opener.is_open = True
    running.writer.progress = writer.progress._replace(
        head=replace(writer.progress.head, last=ends[-1])
    )
    listed = []
    for step in range(11):
        files.listed.clear()
        running.housekeeper.step(0, step * INSPECTION_S)
        listed.append({folder for folder in files.listed if "/blocks/" in folder})
    groups = {layout.group_folder(1, group) for group in range(0, 80_000, layout.GROUP_BLOCKS)}
    assert listed[0] == set().union(*listed[1:]) == groups
    assert max(map(len, listed[1:])) <= 2
