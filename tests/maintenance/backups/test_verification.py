"""`backup --verify` passes if, and only if, a restore would work at each block that the place promises."""

import pytest

from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.retention import expire
from quarkparsec.maintenance.backups.verification import CATCH_UP_S, NoKey
from tests.maintenance.backups.worlds import (
    Keys,
    MemoryFiles,
    add_full,
    backed_up,
    empty_chain,
    restore,
    store_all,
    verify,
)
from tests.simulation.theft.blocks import HONEST, forge_of


def three_fulls():
    """Full backups of the blocks 0, 4 and 8, and files of two blocks each up to block 10."""
    chain = empty_chain()
    files, writer = backed_up(chain)
    for block in range(2, 11, 2):
        chain.grow(2)
        store_all(writer)
        if not block % 4:
            add_full(files, 1, chain, made_s=block)
    return files, chain, writer


def certify_head(chain):
    chain.certificates.append(forge_of(False).certificate(chain.block(chain.head), HONEST))


def test_a_sound_place_promises_all_blocks_from_its_oldest_full_backup_on():
    files, chain, _ = three_fulls()
    verified = verify(files, chain)
    assert (verified.failures, verified.notes, verified.reached) == ([], [], ["block 10"])
    assert [*verified.promises()] == ["timeline 1 restores each block from 0 to 10"]
    assert verify(files, chain, is_latest_only=True).spans == [(1, 8, 10)]


@pytest.mark.parametrize("damage", ["deleted", "changed", "cut short"])
@pytest.mark.parametrize("kind", [".qpblocks", ".qpbackup"])
def test_damage_to_any_file_is_found(kind, damage):
    files, chain, _ = three_fulls()
    sound = dict(files.contents)
    for path, stored in ((path, stored) for path, stored in sound.items() if kind in path):
        files.contents = sound | {path: b"x" + stored[1:] if damage == "changed" else stored[:-1]}
        if damage == "deleted":
            del files.contents[path]
        verified = verify(files, chain)
        assert [type(failure) for failure in verified.failures] == [Corrupt], path
        assert verified.spans


def test_an_idle_chain_has_each_of_its_equal_full_backups_verified():
    chain = empty_chain()
    files, _ = backed_up(chain)
    add_full(files, 1, chain, made_s=1)
    files.contents[next(path for path in files.contents if path.endswith(".qpbackup"))] = bytes(32)
    assert "/000000000000-0-" in str(*verify(files, chain).failures)


def test_an_abandoned_timeline_is_verified_too_unless_one_is_named():
    files, chain, _ = three_fulls()
    restored = chain.rewound(8, "restored")
    store_all(restored.writer(files), now_s=9)
    assert "timeline 1 reaches block 10" in verify(files, chain).notes[0]
    del files.contents[[*files.of_timeline(1, "blocks")][-1]]
    assert "lacks the file with block 9" in str(*verify(files, chain).failures)
    assert not verify(files, chain, timeline=2).failures


def test_a_recorded_gap_is_a_warning_once_a_full_backup_follows_it():
    chain = empty_chain()
    files, writer = backed_up(chain, 3)
    chain.grow(3)
    chain.oldest = 5
    store_all(writer)
    assert "were pruned" in str(*verify(files, chain).failures)
    add_full(files, 1, chain, made_s=1)
    verified = verify(files, chain)
    assert (verified.failures, sorted(verified.spans)) == ([], [(1, 0, 3), (1, 6, 6)])
    assert "gap after block 3" in str(*verified.notes)


def test_a_former_key_is_needed_only_for_its_own_blocks():
    chain, files = empty_chain(), MemoryFiles()
    for made_s, key in enumerate(("former", "present")):
        writer = chain.writer(files, Keys(key))
        add_full(files, writer.store_next(0).timeline, chain, made_s, (key,))
        chain.grow(2)
        store_all(writer)
    verified = verify(files, chain, keys=Keys("present"))
    assert (verified.failures, verified.spans) == ([], [(1, 2, 4)])
    assert "from 0 to 2 aren't verified" in str(*verified.notes)
    assert not verify(files, chain, keys=Keys("present", "former")).notes
    with pytest.raises(NoKey):
        verify(files, chain, keys=Keys("former"))


@pytest.mark.parametrize("rehearsal", range(3))
def test_files_that_expire_meanwhile_are_no_damage(rehearsal):
    files, chain, writer = three_fulls()
    turns = iter(range(9))

    def go_on():
        if next(turns) == rehearsal:
            chain.grow(2)
            store_all(writer)
            add_full(files, 1, chain, made_s=12)
            expire(Repository(files), 1, 1)

    verified = verify(files, chain, meanwhile=go_on)
    assert (verified.failures, verified.reached) == ([], [f"block {10 if rehearsal else 12}"])


def beside_a_follower():
    """A producer with members, and a follower whose timeline has a certified block that the producer's lacks."""
    producer = empty_chain(has_members=True)
    files, writer = backed_up(producer, 3)
    follower = producer.copy(3, "follower")
    follower.blocks, follower.certificates = producer.blocks, producer.certificates
    followers_writer = follower.writer(files)
    store_all(followers_writer)

    def grow():
        producer.grow()
        certify_head(producer)
        follower.head = producer.head
        store_all(followers_writer, now_s=producer.head)

    grow()
    return files, producer, writer, grow


def test_blocks_that_are_certified_meanwhile_are_not_missing():
    files, producer, writer, grow = beside_a_follower()

    def go_on():
        store_all(writer, now_s=producer.head)
        grow()

    verified = verify(files, producer, timeline=1, meanwhile=go_on)
    assert (verified.failures, verified.reached) == ([], ["block 4"])
    assert "needs --timeline" in str(verify(files, producer, meanwhile=go_on).notes)


@pytest.mark.parametrize(("delay_s", "is_verified"), [(CATCH_UP_S, True), (CATCH_UP_S + 1, False)])
def test_a_timeline_that_stays_behind_a_certified_block_fails_as_its_restore_would(
    delay_s, is_verified
):
    files, producer, writer, _ = beside_a_follower()
    with pytest.raises(Rejected, match="certified block 4"):
        restore(files, producer, timeline=1)
    seconds = iter(range(1, 99))
    verified = verify(
        files,
        producer,
        timeline=1,
        meanwhile=lambda: next(seconds) == delay_s and store_all(writer),
    )
    assert ["certified block 4" in str(failure) for failure in verified.failures] == (
        [] if is_verified else [True]
    )
