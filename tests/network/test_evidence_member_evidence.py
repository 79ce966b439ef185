"""Evidence against a member holds only if one key has signed two histories."""

from functools import cache

import pytest

from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.errors import InvalidInput
from quarkparsec.network.evidence import MemberEvidence
from tests.simulation.clusters.consortium import Consortium
from tests.simulation.clusters.node import key_of

STRAY = b"\7" * 32


@cache
def network():
    run = Consortium(0, (3, 2))
    run.run_for(3_000)
    return run


def check(first, second, headers=(), names=("M0", "M0")):
    """`first`, `second`: a block's number, and its hash unless that is the chain's."""
    genesis, chain = network().genesis, network().nodes["A"].chain
    statements = [Statement(0, it, other or chain.hash_of(it)) for it, other in (first, second)]
    pair = [
        Attestation(each, sign_text(each.text(genesis.hash), key_of(name))).encode()
        for each, name in zip(statements, names, strict=True)
    ]
    encoded = [chain.header(each).encode() for each in headers]
    return MemberEvidence("member with two histories", "", "", "", *pair, encoded).check(genesis)


def test_two_blocks_of_one_number_are_evidence():
    assert "as block 2" in check((2, STRAY), (2, None))


def test_a_later_block_of_another_history_is_evidence():
    assert "as block 2" in check((2, STRAY), (4, None), (2, 3, 4))


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (((2, None), (4, None), (2, 3, 4)), "no second block"),
        (((2, STRAY), (4, None)), "no second block"),
        (((2, STRAY), (4, None), (2, 4)), "don't lead"),
        (((2, STRAY), (4, None), (2, 3)), "don't lead"),
        (((2, STRAY), (2, None), (), ("M0", "M1")), "two keys"),
    ],
)
def test_anything_else_proves_nothing(arguments, words):
    with pytest.raises(InvalidInput, match=words):
        check(*arguments)
