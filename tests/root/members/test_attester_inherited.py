"""A change that revision 4 has scheduled beyond the first members is finalized only if they accept it."""

import pytest

from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import Rejected
from quarkparsec.maintenance.audit.backup_proof import prove_backup
from quarkparsec.network.sources import Answer
from tests.simulation.clusters.node import address_of
from tests.simulation.theft.blocks import HONEST, MEMBERS, RETIRED, UNAPPROVED, forge_of
from tests.simulation.theft.master import NOW_MS, SOURCE, Master, store_of

LAST = 3
"""The last block before the change."""


def chain_with(wish):
    forge = forge_of(True, 4)
    upcoming = RuleChange(2, **MEMBERS), RuleChange(LAST + 1, **UNAPPROVED[wish])
    blocks = [forge.first, forge.child(forge.first, upcoming=upcoming)]
    while len(blocks) <= LAST:
        blocks.append(forge.child(blocks[-1]))
    return forge, blocks


def follower_of(forge, blocks, member=None):
    master = Master(forge.genesis, store_of(blocks[:1]), member=member)
    for each in blocks[1:]:
        master.take(forge.packed([each], RETIRED))
    return master


def signed(member):
    return max((each.statement.number for each in member.attest()), default=0)


@pytest.mark.parametrize("wish", UNAPPROVED)
def test_a_member_signs_an_inherited_change_only_once_its_operator_accepts_it(wish):
    member = follower_of(*chain_with(wish), "M0")
    refusal = member.role.attester.obstacle(address_of("M0")) or ""
    said = refusal + member.follower.status(NOW_MS).trouble
    assert (
        f"block 4 changes {' and '.join(UNAPPROVED[wish])} as the producer has scheduled" in said
    )
    assert signed(member) < LAST
    assert f"--accept {LAST}`" in said
    member.add_key("M0", LAST)
    assert signed(member) == LAST
    member.start()
    assert member.role.attester.obstacle(address_of("M0")) is None


@pytest.mark.parametrize("wish", UNAPPROVED)
def test_adding_a_key_accepts_no_change_unless_its_block_is_named(wish):
    member = follower_of(*chain_with(wish), "M0")
    with pytest.raises(Rejected, match="doesn't wait at block 4"):
        member.add_key("M0", LAST + 1)
    member.add_key("M0")
    assert signed(member) < LAST


def test_a_member_that_was_away_signs_up_to_each_change_that_it_has_yet_to_accept():
    forge = forge_of(True, 4)
    later = (RuleChange(each, coinbase=address_of(f"thief {each}")) for each in (5, 9))
    blocks = [forge.first, forge.child(forge.first, upcoming=(RuleChange(2, **MEMBERS), *later))]
    while len(blocks) < 10:
        blocks.append(forge.child(blocks[-1]))
    member = follower_of(forge, blocks, "M0")
    assert signed(member) == 3
    member.add_key("M0", 4)
    assert signed(member) == 7
    member.start()
    assert "--accept 8`" in member.role.attester.obstacle(address_of("M0"))
    assert signed(member) < 8


def test_a_member_is_told_the_last_block_after_which_an_appointment_withdraws_the_change():
    forge, blocks = chain_with("a coinbase")
    said = follower_of(forge, blocks, "M0").role.attester.obstacle(address_of("M0"))
    assert f"`quarkparsec pause`, rewind to block {LAST - 1} " in said


def test_a_member_goes_on_once_the_others_have_certified_the_change():
    forge, blocks = chain_with("a coinbase")
    member = follower_of(forge, [*blocks, forge.child(blocks[-1])], "L")
    member.hear(forge.certificate(blocks[LAST], HONEST).attestations)
    assert signed(member) == LAST + 1


def test_a_change_that_the_members_have_dropped_needs_no_acceptance():
    forge, blocks = chain_with("members")
    blocks[LAST] = forge.child(blocks[2], forge.appointing(blocks[2], RETIRED, HONEST), ())
    assert signed(follower_of(forge, blocks, "M0")) == LAST


@pytest.mark.parametrize("is_certified", [True, False])
def test_a_follower_imports_inherited_members_only_with_the_proof_of_that_very_block(is_certified):
    forge, blocks = chain_with("members")
    master = follower_of(forge, blocks)
    assert master.head == blocks[2]
    assert master.follower.to_prove(NOW_MS, SOURCE, Answer(9, 0, b"", False)) == [LAST]
    proven = blocks[LAST] if is_certified else forge.child(blocks[2], after_s=1)
    master.do(master.follower.take_proven(NOW_MS, proven))
    assert master.head == blocks[2 + is_certified]
    master.take(forge.packed([proven], RETIRED))
    assert master.head == proven


def test_a_restore_takes_no_inherited_members_without_a_certificate():
    forge, blocks = chain_with("members")
    with pytest.raises(
        Rejected, match="neither approved nor certified the new members of block 4"
    ):
        prove_backup(forge.genesis, store_of(blocks), blocks[1].hash, lambda _: True)


def test_a_restore_names_an_inherited_change_that_is_due():
    forge, blocks = chain_with("a coinbase")
    for kept, is_named in ((blocks, True), (blocks[:LAST], False)):
        said = prove_backup(forge.genesis, store_of(kept), blocks[1].hash, lambda _: True)
        assert ("Warning: block 4 changes coinbase" in str(said)) == is_named
