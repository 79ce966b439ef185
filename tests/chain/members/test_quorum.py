"""Which members a chain can have, and whose signatures count."""

import pytest

from quarkparsec.chain.members.quorum import ChainMember, Quorum
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.errors import Rejected
from tests.simulation.clusters.consortium import members_named
from tests.simulation.clusters.node import address_of, key_of

THREE = members_named("a", "b", "c")


@pytest.mark.parametrize(
    ("members", "threshold", "words"),
    [
        (THREE, 4, "can't be reached"),
        (THREE[:1], 0, "half of the 1 member, so"),
        (members_named(*"abcd"), 2, "at least 3"),
        ((*THREE, ChainMember(address_of("a"), "d")), 3, "same address"),
        ((*THREE, ChainMember(address_of("d"), "A")), 3, "same label"),
        ((ChainMember(bytes(20), "a"),), 1, "zero address"),
        (members_named("a\n- 0x"), 1, "label has"),
        (members_named("\N{CYRILLIC SMALL LETTER A}"), 1, "label has"),
        (members_named(*map(str, range(65))), 33, "at most 64"),
    ],
)
def test_impossible_members_are_refused_with_the_reason(members, threshold, words):
    assert words in Quorum(members, threshold).find_error()


@pytest.mark.parametrize(
    ("signers", "words"),
    [("a", "only 1 did; not yet: b, c"), ("aa", "signed twice"), ("abx", "signature 3 is no")],
)
def test_only_a_threshold_of_different_members_approves(signers, words):
    with pytest.raises(Rejected, match=words):
        Quorum(THREE, 2).approving("text", [sign_text("text", key_of(each)) for each in signers])


def test_signatures_are_sorted_by_their_signers():
    signatures = [sign_text("text", key_of(each.label)) for each in THREE]
    assert Quorum(THREE, 2).approving("text", signatures[::-1]) == tuple(signatures)
