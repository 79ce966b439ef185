"""Whoever lacks the blocks accepts other members only with the former ones' certificate of that very block."""

from functools import cache

import pytest

from quarkparsec.chain.members.attestations import Certificate, Statement, split_signatures
from quarkparsec.errors import InvalidInput
from quarkparsec.root.signers.authority import Authority, check_trust
from tests.simulation.clusters.consortium import Consortium, members_named, signed_by
from tests.simulation.clusters.node import address_of

FORMER, LATER = ("M0", "M1"), ("N0", "N1")


@cache
def chain():
    """A genesis file, and the last block before other members."""
    run = Consortium(0, (3, 2))
    run.change_rules("A", FORMER, members=members_named(*LATER), threshold=2)
    run.run_for(2_000)
    blocks = run.nodes["A"].chain
    return run.genesis, blocks.block(blocks.head().next_rules.quorum.since - 1)


def certificate(signers=FORMER, **changes):
    genesis, block = chain()
    statement = Statement(0, block.number, block.hash)._replace(**changes)
    signatures = signed_by(signers, statement.text(genesis.hash))
    return Certificate(statement, split_signatures(signatures))


def after(proof):
    genesis, block = chain()
    return Authority.first(genesis).after(block, proof)


def test_after_a_certified_change_only_the_new_members_certify_later_blocks():
    authority, since = after(certificate()), chain()[1].number + 1
    authority.check_certificate(certificate(LATER, since=since, number=since))
    authority.check_certificate(certificate())
    with pytest.raises(InvalidInput, match="by other members"):
        authority.check_certificate(certificate(number=since))


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"block_hash": b"\7" * 32}, "certificate of another block"),
        ({"number": 1_000}, "certificate of another block"),
        ({"since": 1}, "by other members"),
        ({"signers": FORMER[:1]}, "only 1 did"),
        ({"signers": LATER}, "is no member's"),
    ],
)
def test_any_other_certificate_changes_no_members(changes, words):
    with pytest.raises(InvalidInput, match=words):
        after(certificate(**changes))


def test_a_change_needs_a_certificate():
    with pytest.raises(InvalidInput, match="without a certificate"):
        after(None)


def test_members_from_before_a_trusted_block_certify_nothing():
    with pytest.raises(InvalidInput, match="by other members"):
        Authority.at(*chain()).check_certificate(certificate())


def test_a_trusted_address_cannot_replace_the_producer_of_the_genesis_file():
    with pytest.raises(InvalidInput, match="leave out --trust"):
        check_trust(chain()[0], address_of("B"))
