"""With an anchor, the first producer's key deceives no way of joining a chain whose members came late."""

from contextlib import suppress
from functools import cache
from itertools import product

import pytest

from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.maintenance.audit.backup_proof import prove_backup
from quarkparsec.network.block_proof import BlockProof, Proven
from quarkparsec.network.certified_chain import check_certified
from quarkparsec.network.follower import OTHER_HISTORY
from quarkparsec.network.root_download import RootDownload, certified_page
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root import store as rows
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.signers.anchor import LATE_MEMBERS, has_anchor
from quarkparsec.root.signers.tenures import stored_authority
from quarkparsec.root.store import RootStore
from tests.simulation.clusters.consortium import members_named, with_approvers
from tests.simulation.theft.blocks import HONEST, LIAR, MEMBERS, RETIRED, UNAPPROVED, forge_of
from tests.simulation.theft.master import NOW_MS, Master, store_of

INTRODUCTION, ANCHOR, LAST = 2, 4, 6
NAMED = {
    "true": MEMBERS,
    "false": UNAPPROVED["members"],
    "mixed": {"members": members_named("M0", LIAR), "threshold": 2},
    "one other member": MEMBERS | {"members": members_named(*HONEST[1:], LIAR, "thief")},
    "other approvers": MEMBERS | {"members": with_approvers(*HONEST, LIAR)},
    "another threshold": MEMBERS | {"threshold": 4},
}
FALSE = [
    (None, 0, LAST),
    ("true", INTRODUCTION + 1, LAST),
    *product(["false", "mixed"], [1, INTRODUCTION, ANCHOR + 1], [LAST]),
    *product(["false", "true"], [INTRODUCTION], [ANCHOR - 1]),
    *product(["one other member", "other approvers", "another threshold"], [INTRODUCTION], [LAST]),
]
"""Histories without the anchor: which members come in which block, and the last block."""


@cache
def history(members="true", at=INTRODUCTION, last=LAST):
    forge = forge_of(True)
    blocks = [forge.first]
    for number in range(1, last + 1):
        blocks.append(
            forge.changing(blocks[-1], NAMED[members]) if number == at else forge.child(blocks[-1])
        )
    return blocks


def follower_of(blocks, anchor):
    forge = forge_of(True)
    master = Master(
        forge.genesis, store_of(blocks[:1]), ["heir"], "M0", anchor=anchor and anchor.hash
    )
    if anchor:
        master.request(master.role.anchor.take, anchor)
    for each in blocks[1:]:
        master.take(forge.packed([each], RETIRED))
    return master


def accepting_ways(blocks, anchor):
    """The ways in that take a history."""
    genesis, store, ways = forge_of(True).genesis, store_of(blocks), []
    if not follower_of(blocks, anchor).follower.status(NOW_MS).hides_blocks:
        ways.append("full sync")
    with suppress(InvalidInput):
        page = certified_page(genesis, RootStore(store), len(blocks) - 1, 0, True)
        proven = Proven(blocks[-1], stored_authority(genesis, store), "")
        RootDownload(genesis, MemoryStore(), anchor).take_certified(page, BlockProof([]), proven)
        ways.append("snap sync")
    with suppress(Rejected):
        prove_backup(genesis, store, anchor and anchor.hash, lambda _: True)
        ways.append("restore")
    return ways


@pytest.mark.parametrize("number", [INTRODUCTION, ANCHOR, LAST])
def test_every_way_in_takes_the_history_with_the_anchor(number):
    assert len(accepting_ways(history(), history()[number])) == 3


@pytest.mark.parametrize("false", FALSE, ids=str)
def test_only_the_anchor_keeps_every_way_in_from_another_history(false):
    assert len(accepting_ways(history(*false), None)) == 3
    assert accepting_ways(history(*false), history()[ANCHOR]) == []


@pytest.mark.parametrize("false", [(), *FALSE], ids=str)
def test_the_members_decide_where_the_anchors_hash_is_pruned(false, monkeypatch):
    store = store_of(history(*false))
    authority = stored_authority(forge_of(True).genesis, store)
    monkeypatch.setattr(RootStore, "hash_of", lambda *_: None)
    assert has_anchor(RootStore(store), authority, history()[ANCHOR]) == (not false)


def test_a_member_neither_signs_nor_takes_over_before_its_anchor():
    blocks = history("mixed", 1)
    assert follower_of(blocks, None).attest()
    member = follower_of(blocks, history()[ANCHOR])
    assert (member.head.number, member.attest()) == (ANCHOR - 1, [])
    with pytest.raises(Rejected, match="lacks the block of its --anchor"):
        member.role.appointment(member.head)


def test_a_follower_that_gets_an_anchor_later_learns_that_it_was_deceived():
    anchor = history()[ANCHOR]
    master = Master(forge_of(True).genesis, store_of(history("false")), anchor=anchor.hash)
    master.request(master.role.anchor.take, anchor)
    status = master.follower.status(NOW_MS)
    assert (status.hides_blocks, status.trouble) == (True, OTHER_HISTORY)


def test_a_restart_needs_no_source_with_an_anchor_that_is_pruned_since():
    forge, blocks = forge_of(True), history()
    master = Master(forge.genesis, store_of(blocks[:-1]), anchor=blocks[ANCHOR].hash)
    master.take(forge.packed(blocks[-1:], RETIRED))
    master.store.write(
        rows.forget_batch(blocks[ANCHOR])
        | rows.pruned_to_batch(LAST, [it.hash for it in blocks[:-1]]),
        sync=False,
    )
    master.start()
    assert not master.role.lacks_anchor


def test_members_that_come_after_the_anchor_spare_a_backup_no_execution():
    blocks, replayed = history("false", LAST), []
    said = prove_backup(
        forge_of(True).genesis,
        store_of(blocks),
        blocks[1].hash,
        lambda it: not replayed.append(it),
    )
    assert (replayed, said) == ([1], [f"Warning: {LATE_MEMBERS}"])


def test_a_backup_without_members_may_have_no_certificate():
    forge, store = forge_of(True), store_of(blocks := history(None, 0))
    store.write(
        Certificates(forge.genesis, store).add(forge.certificate(blocks[-1], [LIAR])), sync=False
    )
    with pytest.raises(InvalidInput, match="without members has a certificate"):
        check_certified(forge.genesis, store)


def test_a_backup_that_was_pruned_before_the_members_came_opens_with_a_warning():
    forge, store = forge_of(True), store_of(blocks := history())
    store.write(
        Certificates(forge.genesis, store).add(forge.certificate(blocks[-1], HONEST))
        | rows.kept_batch(INTRODUCTION),
        sync=False,
    )
    assert "of pruned blocks" in str(prove_backup(forge.genesis, store, None, lambda _: True))
    with pytest.raises(Rejected, match="lacks the state"):
        prove_backup(forge.genesis, store, None, lambda _: False)
