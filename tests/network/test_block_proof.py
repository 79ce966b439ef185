"""A block is proved with the genesis file alone, across changes of the members. No altered proof passes."""

from dataclasses import replace as with_fields
from functools import cache

import pytest
from msgspec.structs import replace

from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.errors import InvalidInput
from quarkparsec.network.block_proof import BlockProof, pack_headers
from quarkparsec.network.block_range import BlockRange
from quarkparsec.root.members.answers import quorum_changes
from tests.root.idle_chain import IdleChain
from tests.simulation.clusters import forger
from tests.simulation.clusters.cluster import Cluster
from tests.simulation.clusters.consortium import Consortium, members_named
from tests.simulation.clusters.node import address_of, key_of

pytestmark = pytest.mark.slow


@cache
def history():
    """M0 … give way to N0 and N1, which then appoint an heir with the member P0."""
    run = Consortium(0, (3, 2))
    for name in ("N0", "N1"):
        run.add_member(name, "A")
    run.change_rules("A", ("M0", "M1"), members=members_named("N0", "N1"))
    run.clusters["heir"] = Cluster(run, "heir", ["A"])
    run.run_for(3_000)
    run.clusters["A"].master.end()
    run.run_for(3_000)
    run.appoint("heir", ("N0", "N1"), Quorum(members_named("P0"), 1))
    run.add_member("P0", "heir")
    run.run_for(4_000)
    return run


def proof(number):
    heir = history().nodes["heir"]
    stored, chain = heir.machine.role.certifier.certificates, heir.chain
    certificate = stored.from_block(number)
    return BlockProof(
        [],
        member_changes=quorum_changes(stored, chain, 0).changes,
        root=chain.require(number).encode(),
        headers=pack_headers(
            [chain.header(it + 1).encode() for it in range(number, certificate.number)]
        ),
        certificate=certificate.encode(),
    )


def last_proof():
    return proof(history().finalized("heir") - 1)


def signed_again(encoded, *names, **changes):
    statement = Certificate.decode(encoded).statement._replace(**changes)
    text = statement.text(history().genesis.hash)
    return Certificate(statement, tuple(sign_text(text, key_of(each)) for each in names)).encode()


def test_every_finalized_block_is_proved():
    run = history()
    vouchers = set()
    for number in range(1, run.finalized("heir") + 1):
        proven = proof(number).check(run.genesis, None)
        assert proven.block == run.nodes["heir"].chain.require(number)
        vouchers.add(proven.voucher.partition(" (")[0])
    assert "1 of 1 member has certified" in vouchers
    assert len(vouchers) == 2


def _boundary_by(*names):
    def alter(it):
        (block, certificate), *rest = it.member_changes
        return replace(it, member_changes=[(block, signed_again(certificate, *names)), *rest])

    return alter


def _richer(it):
    block = history().nodes["heir"].chain.require(history().finalized("heir") - 1)
    return replace(it, root=with_fields(block, supply=block.supply + 1).encode())


ALTERED = {
    "no changes": (lambda it: replace(it, member_changes=[]), "other members"),
    "the last change is hidden": (
        lambda it: replace(it, member_changes=it.member_changes[:1]),
        "other members",
    ),
    "the first change is hidden": (
        lambda it: replace(it, member_changes=it.member_changes[1:]),
        "haven't appointed",
    ),
    "a boundary without a certificate": (
        lambda it: replace(it, member_changes=[(it.member_changes[0][0], b"")]),
        "without a certificate",
    ),
    "a boundary that one member has signed": (_boundary_by("M0"), "only 1 did"),
    "a boundary that the new members have signed": (_boundary_by("N0", "N1"), "no member's"),
    "a certificate of former members": (
        lambda it: replace(it, certificate=signed_again(it.certificate, "M0", "M1", since=0)),
        "other members",
    ),
    "the producer's signature as a certificate": (
        lambda it: replace(it, certificate=signed_again(it.certificate, "heir")),
        "no member's",
    ),
    "missing headers": (lambda it: replace(it, headers=pack_headers([])), "doesn't lead"),
    "another block": (lambda it: replace(it, root=proof(1).root), "doesn't lead"),
    "another supply": (_richer, "state root"),
}


@pytest.mark.parametrize("name", ALTERED)
def test_an_altered_proof_is_refused(name):
    alter, words = ALTERED[name]
    with pytest.raises(InvalidInput, match=words):
        alter(last_proof()).check(history().genesis, None)


def test_the_producers_signature_alone_proves_no_block_of_a_chain_with_members():
    block = history().produced(history().nodes["A"].chain.require(1))
    with pytest.raises(InvalidInput, match="needs a certificate"):
        BlockProof([], BlockRange.of([block], 0).pack()).check(history().genesis, None)


def late_members(*later_changes):
    """A chain that has members from block 3 on, and each of its blocks with the signature of the first producer."""
    coming = 3, {"members": members_named("M0"), "threshold": 1}
    made = IdleChain(
        4, [coming, *later_changes], revision=4, producer=f"0x{address_of('A').hex()}"
    )
    signatures = (BlockSignature.make(made.genesis, each, key_of("A")) for each in made.blocks)
    return made.genesis, [
        BlockRange.of([SignedBlock(block, (), signature)], 0).pack()
        for block, signature in zip(made.blocks, signatures, strict=True)
    ]


def test_a_block_that_names_members_needs_their_certificate_although_their_coming_is_left_out():
    genesis, signed = late_members()
    for successions in ([], [signed[2]]):
        assert BlockProof(successions, signed[2]).check(genesis, None).block.number == 2
        with pytest.raises(InvalidInput, match="block 3 needs a certificate"):
            BlockProof(successions, signed[3]).check(genesis, None)


def test_a_later_change_of_the_members_cannot_stand_in_for_their_coming():
    genesis, signed = late_members((5, {"members": members_named("N0")}))
    with pytest.raises(InvalidInput, match="block 4 needs a certificate"):
        BlockProof([signed[4]], signed[1]).check(genesis, None)


def test_without_members_a_root_block_counts_only_with_its_producers_signature():
    genesis, root = forger.honest().genesis, forger.honest_block(2).root
    own, other = (BlockRange.of([forger.signed(root, (), each)], 0).pack() for each in "AB")
    assert BlockProof([], own).check(genesis, None).block == root
    with pytest.raises(InvalidInput, match="but the producer is"):
        BlockProof([], other).check(genesis, None)
    with pytest.raises(InvalidInput, match="changes neither the producer nor the owner"):
        BlockProof([own], own).check(genesis, None)
