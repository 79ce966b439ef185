"""What a restore believes of block files, and what it keeps of the members' certificates."""

import pytest

from quarkparsec.errors import Corrupt, Incompatible, Rejected
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.block_file import BlockFile
from quarkparsec.root.live_spreading import read_exempt
from quarkparsec.root.members import certificates
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.signers.role import StoredRole
from tests.maintenance.backups.worlds import backed_up, empty_chain, restore, store_all
from tests.simulation.clusters.consortium import members_named
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.theft.blocks import HONEST, LIAR, RETIRED, forge_of


def put_in_place(files, index, contents):
    """Replace a block file as somebody would who knows the format: its name gets the right checksum."""
    path = list(files.of_timeline(1, "blocks"))[index]
    del files.contents[path]
    name = layout.parse_block_file_name(path.rpartition("/")[2])
    files.contents[name._replace(checksum=layout.checksum_of(contents)).path(1)] = contents


def second_file_of(chain):
    return list(backed_up(chain, 3)[0].of_timeline(1, "blocks").values())[-1]


def other_history(chain):
    other = chain.copy(2, "other")
    other.grow(after_s=2)
    return second_file_of(other)


def other_signer(chain):
    other = chain.copy(3, "other")
    other.keys = {address_of(RETIRED): key_of("thief")}
    other.grow(3)
    packed = other.block_range(4, 3, is_signed=True).pack()
    return BlockFile(chain.genesis.hash, [packed], [], False).encode()


FOREIGN = {
    "another chain": lambda _: second_file_of(empty_chain(has_members=True)),
    "doesn't follow block 3": other_history,
    "is signed by 0x": other_signer,
    "isn't a block file": lambda _: b"a photograph",
    "malformed": lambda _: b"QuarkParsec blocks 1\n\xc1",
    "before its name says": lambda chain: BlockFile(chain.genesis.hash, [], [], False).encode(),
}


@pytest.mark.parametrize("reason", FOREIGN)
def test_a_foreign_file_is_named_with_the_last_good_block(reason):
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3, 3)
    put_in_place(files, 1, FOREIGN[reason](chain))
    with pytest.raises(
        Corrupt, match=f"0004-.*qpblocks can't be used: .*{reason}.* last good block is 3;"
    ):
        restore(files, chain)


@pytest.mark.parametrize(
    "damage", [lambda stored: stored[:-1], lambda stored: b"q" + stored[1:], lambda _: b""]
)
def test_a_changed_file_is_named_unless_a_second_writer_has_stored_its_blocks(damage):
    chain = empty_chain()
    files, _ = backed_up(chain, 3, 3)
    path = list(files.of_timeline(1, "blocks"))[-1]
    files.contents[path] = damage(files.contents[path])
    with pytest.raises(Corrupt, match=r"checksum is wrong.* last good block is 3;"):
        restore(files, chain)
    files.contents |= backed_up(empty_chain(), 2, 3, 2)[0].of_timeline(1, "blocks")
    assert restore(files, chain, block=6).head == chain.block(6)


def test_a_file_of_a_later_release_is_not_called_damaged():
    chain = empty_chain()
    files, _ = backed_up(chain, 3)
    put_in_place(files, 0, b"QuarkParsec blocks 2\n")
    with pytest.raises(Incompatible, match="has format 2"):
        restore(files, chain)


def test_a_time_ends_with_the_last_block_that_is_no_later():
    chain = empty_chain()
    files, writer = backed_up(chain, 2)
    chain.grow(2, after_s=0)
    chain.grow(2, after_s=10)
    store_all(writer)
    time_s = chain.block(2).header.timestamp
    found = [restore(files, chain, time_s=time_s + later_s) for later_s in (-1, 0, 9, 10, 20, 21)]
    assert [databases.head.number for databases in found] == [1, 4, 4, 5, 6, 6]
    assert ["before --to-time" in str(databases.notes) for databases in found] == [False] * 5 + [
        True
    ]


def test_the_role_is_that_of_the_last_file():
    chain = empty_chain()
    files, writer = backed_up(chain, 2)
    chain.follows = True
    chain.grow(2)
    store_all(writer)
    roles = [StoredRole.read(restore(files, chain, block=block).root) for block in (2, 4)]
    assert [bool(role.follows) for role in roles] == [False, True]


# --- signatures


def unsigned_after(chain, *counts):
    files, writer = backed_up(chain, *counts)
    keys, chain.keys = chain.keys, {}
    chain.grow(2)
    writer.store_next(0)
    store_all(writer)
    return files, writer, keys


@pytest.mark.parametrize("later_blocks", [0, 2])
def test_unsigned_blocks_count_once_the_producer_signs_them_or_a_later_one(later_blocks):
    chain = empty_chain()
    files, writer, keys = unsigned_after(chain, 3)
    with pytest.raises(Rejected, match=r"blocks after 3\. .* last good block is 3; .*--force"):
        restore(files, chain)
    assert "Warning: no signature" in restore(files, chain, unsigned=True).notes[0]
    chain.keys = keys
    chain.grow(later_blocks)
    store_all(writer)
    databases = restore(files, chain)
    assert (databases.head.number, databases.notes) == (5 + later_blocks, [])
    assert databases.chain.last_signature().is_of(databases.head)


@pytest.mark.parametrize("is_signed", [False, True])
def test_a_new_producer_vouches_for_nothing_unless_the_old_one_has_signed_the_handover(is_signed):
    chain = empty_chain()
    files, writer = backed_up(chain, 3)
    chain.keys = {address_of("heir"): key_of("heir"), **(chain.keys if is_signed else {})}
    chain.add(forge_of(True).changing(chain.block(3), {"producer": address_of("heir")}))
    chain.grow(2)
    writer.store_next(0)
    assert store_all(writer).head.last.number == 6
    if is_signed:
        assert restore(files, chain).head.producer == address_of("heir")
    else:
        with pytest.raises(Rejected, match=r"blocks after 3\."):
            restore(files, chain)


# --- certificates


def certify(chain, number, signers=HONEST):
    chain.certificates.append(forge_of(False).certificate(chain.block(number), signers))


def stored_in(databases):
    return Certificates(databases.genesis, databases.root)


def test_checkpoints_and_a_certificate_that_comes_after_its_block_are_restored(monkeypatch):
    monkeypatch.setattr(certificates, "CHECKPOINT_BLOCKS", 4)
    chain = empty_chain(has_members=True)
    files, writer = backed_up(chain, 5)
    certify(chain, 4)
    chain.grow(6)
    store_all(writer)
    certify(chain, 8)
    certify(chain, 10)
    store_all(writer)
    stored = stored_in(restore(files, chain))
    assert [stored.from_block(block).number for block in (1, 5, 9)] == [4, 8, 10]
    assert restore(files, chain, block=10).notes == []


@pytest.mark.parametrize("is_head_lost", [False, True])
def test_a_chain_that_ends_before_a_certified_block_is_refused_or_can_only_follow(is_head_lost):
    chain = empty_chain(has_members=True)
    files, writer = backed_up(chain, 3)
    chain.grow(3)
    certify(chain, 5)
    store_all(writer)
    if is_head_lost:
        del files.contents["timelines/1/head.json"]
    targets = (
        [{"block": 2}]
        if is_head_lost
        else [{"block": 4}, {"time_s": chain.block(2).header.timestamp}]
    )
    for target in targets:
        with pytest.raises(Rejected, match=r"certified block 5, .*--before-certified"):
            restore(files, chain, **target)
        databases = restore(files, chain, before_certified=True, **target)
        assert stored_in(databases).missed == chain.certificates[0]
        assert StoredRole.read(databases.root).follows


def test_the_certificate_in_another_timeline_binds_too_unless_it_is_false():
    chain = empty_chain(has_members=True)
    files, _ = backed_up(chain, 3)
    later = chain.copy(3, "follower")
    later.grow(2)
    certify(later, 5, [LIAR])
    writer = later.writer(files)
    store_all(writer)
    assert restore(files, chain, timeline=1).head.number == 3
    later.grow()
    certify(later, 6)
    store_all(writer)
    with pytest.raises(Rejected, match="certified block 6,"):
        restore(files, chain, timeline=1)


def test_a_false_certificate_in_a_file_is_refused():
    chain = empty_chain(has_members=True)
    files, writer = backed_up(chain, 3)
    chain.grow(2)
    certify(chain, 5, [LIAR])
    store_all(writer)
    with pytest.raises(Corrupt, match=r"certificate of block 5 is wrong.* last good block is 3;"):
        restore(files, chain)


def test_other_members_are_restored_with_their_boundary_and_bind_an_earlier_end():
    chain = empty_chain(has_members=True)
    files, writer = backed_up(chain, 3)
    others = {"members": members_named("N0"), "threshold": 1}
    chain.add(forge_of(False).changing(chain.block(3), others, HONEST))
    chain.grow(2)
    certify(chain, 4)
    certify(chain, 6, ["N0"])
    store_all(writer)
    stored = stored_in(restore(files, chain))
    assert (stored.certified, stored.of_boundary(4)) == (6, chain.certificates[0])
    assert stored_in(restore(files, chain, block=2, before_certified=True)).missed.number == 4


@pytest.mark.parametrize("target", [{}, {"block": 1}])
def test_a_restore_has_the_latest_exemptions_from_spreading(target):
    chain = empty_chain()
    files, writer = backed_up(chain, 2)
    for chain.exempt in ((b"a" * 20, b"b" * 20), (b"b" * 20,), ()):
        store_all(writer)
        assert read_exempt(restore(files, chain, **target).root) == chain.exempt
