"""A member with an approver has one key for blocks, and another for proposals and appointments."""

import pytest

from quarkparsec.chain.members.attestations import Certificate, Statement
from quarkparsec.chain.members.quorum import ChainMember, Quorum
from quarkparsec.chain.rule_values import value_of
from quarkparsec.chain.rules import RuleChange, decode_rules
from quarkparsec.chain.signed import appointment_fault, appointment_summary, appointment_text
from quarkparsec.errors import InvalidInput, Rejected
from tests.simulation.clusters.consortium import (
    genesis_with,
    members_named,
    signed_by,
    with_approvers,
)
from tests.simulation.clusters.node import address_of

GENESIS = genesis_with("ab", 2)
MIXED = Quorum(tuple(sorted(with_approvers("a") + members_named("b"))), 2)
RULES = GENESIS.rules.revised(1)


def signatures(text, *names):
    return tuple(signed_by([name], text) for name in names)


def test_only_the_approver_approves():
    assert len(MIXED.approving("text", signatures("text", "cold a", "b"))) == 2
    for names in (("a", "b"), ("cold a", "a")):
        with pytest.raises(Rejected, match=f"approvals, that of 0x{address_of('cold a').hex()}"):
            MIXED.approving("text", signatures("text", *names))


def test_an_approver_cannot_attest():
    statement = Statement(0, 1, bytes(32))
    text = statement.text(GENESIS.hash)
    Certificate(statement, signatures(text, "a", "b")).check(GENESIS.hash, MIXED)
    with pytest.raises(InvalidInput, match="needs its key for blocks"):
        Certificate(statement, signatures(text, "cold a", "b")).check(GENESIS.hash, MIXED)
    assert MIXED.member(address_of("cold a")) is None


def test_a_new_approver_is_a_change_of_the_members_and_is_encoded():
    rules = RULES.changed(RuleChange(7, members=MIXED.members))
    assert (rules.members_since, rules.quorum[:2] != RULES.quorum[:2]) == (7, True)
    assert decode_rules(rules.encode()) == rules
    assert {len(each) for each in rules.members} == {2}


@pytest.mark.parametrize("rest", [[b""], [b"short"], [[]], [bytes(20), bytes(20)]], ids=str)
def test_a_member_has_one_encoding(rest):
    with pytest.raises(InvalidInput):
        value_of([[address_of("a"), b"a", *rest]], ())


@pytest.mark.parametrize(
    ("approver", "words"),
    [
        *((address_of(name), "must differ") for name in ("c", "b", "cold a")),
        (RULES.producer, "would count twice"),
        (bytes(20), "zero address"),
    ],
    ids=["its own", "a member's", "an approver's", "the producer's", "nobody's"],
)
def test_an_approver_is_refused_with_a_key_that_is(approver, words):
    third = ChainMember(address_of("c"), "c", approver=approver)
    assert words in RULES._replace(members=(*MIXED.members, third)).fault()


def text_of(quorum):
    return appointment_text(GENESIS, 6, bytes(32), address_of("heir"), 1, quorum)


def fault_of(quorum, text, revision=5):
    before = RULES._replace(revision=revision)
    rules = before.appointed(7, address_of("heir"), signed_by("ab", text), quorum)
    return appointment_fault(GENESIS, rules, bytes(32), None, before.quorum)


def test_an_appointment_names_approvers_from_revision_5_on():
    assert fault_of(MIXED, text_of(MIXED)) is None
    assert "need revision 5" in fault_of(MIXED, text_of(MIXED), 4)


def test_a_label_cannot_pass_for_an_approver():
    imitated = Quorum(tuple(ChainMember(it.address, it.text[43:]) for it in MIXED.members), 2)
    assert text_of(imitated) == text_of(MIXED)
    assert "a member's label" in fault_of(imitated, text_of(MIXED))


def test_a_long_appointment_has_a_summary_that_holds_only_for_its_members():
    many, others = (Quorum(members_named(*map(str, range(at, at + 64))), 33) for at in (0, 1))
    summary = appointment_summary(text_of(many), 5)
    assert ("and 33 of 64 members sign" in summary, len(summary) <= 1_024) == (True, True)
    assert fault_of(many, summary) is None
    assert appointment_summary(text_of(MIXED), 5) == ""
    assert "is no member's" in fault_of(others, summary)
    assert "is no member's" in fault_of(many, summary, 4)
