"""The text that members sign says exactly one change."""

from hashlib import sha256

import pytest

from cluster.commands.members.approving import write_proposal
from quarkparsec.chain.members.proposals import Proposal, approved_in, record_change
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.errors import InvalidInput, Rejected
from tests.simulation.clusters.consortium import members_named, signed_by, with_approvers

ACCOUNT = b"\x11" * 20
VALUES = {
    "fork": "osaka",
    "gas_limit": 60_000_000,
    "transaction_gas_limit": 100_000,
    "coinbase": ACCOUNT,
    "code_size_limit": 30_000,
    "senders": frozenset({ACCOUNT, b"\x22" * 20}),
    "deployers": frozenset(),
    "producer": ACCOUNT,
    "owner": ACCOUNT,
    "spread_contracts": False,
    "base_fee_doubling_s": 0,
    "min_base_fee": 7,
    "fixed_base_fee": 8,
    "denied_senders": frozenset(),
    "sender_roles": True,
    "deployer_roles": False,
    "role_admins": frozenset({ACCOUNT}),
    "members": tuple(sorted(members_named("Bank A") + with_approvers("b.example"))),
    "threshold": 2,
    "reserve_refills": 2,
    "direct_mints": True,
    "children_at_home": True,
    "live_spreading": True,
    "collect_base_fee": True,
    "next_revision": 4,
}
WHOLE = Proposal(b"\7" * 32, 3, RuleChange(9, expires=1_801_396_800, **VALUES))


def test_every_rule_has_a_value_here():
    assert {*RuleChange._fields, *RuleChange.named_only} - set(VALUES) == {
        "block",
        "expires",
        "signatures",
        "approval",
    }


@pytest.mark.parametrize("name", VALUES)
def test_each_rule_is_in_the_text_and_is_read_back(name):
    proposal = WHOLE._replace(change=RuleChange(0, **{name: VALUES[name]}))
    assert f"from the next block on:\n{name}:" in str(proposal)
    assert Proposal.read(str(proposal)) == proposal


def test_other_line_ends_and_trailing_spaces_change_nothing():
    assert Proposal.read(str(WHOLE).replace("\n", " \r\n") + "\r\n\r\n") == WHOLE


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("gas_limit: 60000000", "gas_limit: 60_000_000"),
        ("threshold: 2", "threshold: 2\nthreshold: 1"),
        ("threshold: 2", "threshold: 2\nplease sign"),
        ("threshold: 2", "threshold: -2"),
        ("sender_roles: true", "sender_roles: yes"),
        ("fork: osaka", "fork: future"),
        ("fork: osaka", "expires: 1"),
        ("2027-01-31T12:00:00Z", "2027-02-31T12:00:00Z"),
        ("2027-01-31T12:00:00Z", "2027-01-31T12:00:00+01:00"),
        (")\n", "\n"),
        ("fork: osaka", "signatures: 1"),
        ("min_base_fee: 7", f"min_base_fee: {2**70}"),
    ],
)
def test_a_text_that_says_more_or_less_than_its_change_is_refused(old, new):
    with pytest.raises(InvalidInput, match="has been edited"):
        Proposal.read(str(WHOLE).replace(old, new))


def accounts(count, first=1):
    return frozenset(each.to_bytes(20) for each in range(first, first + count))


def denying(count, first=1):
    return Proposal(WHOLE.genesis_hash, 1, RuleChange(0, denied_senders=accounts(count, first)))


LONG = denying(20)


def record(change, revision=5):
    members = {"members": members_named("A", "B"), "threshold": 2, "producer": ACCOUNT}
    rules = ChainRules(1, "prague", 10**7, 10**7, ACCOUNT, revision=revision, **members)
    return record_change(WHOLE.genesis_hash, 7, rules, (), change)


def signed(text, by="B"):
    """The long change, of which A has signed the whole proposal, and a second signer this text."""
    return LONG.change._replace(signatures=signed_by("A", str(LONG)) + signed_by(by, text))


def test_only_a_long_proposal_has_a_summary():
    assert denying(19).summary(5) == ""
    assert LONG.summary(5).splitlines() == [
        *str(LONG).splitlines()[:2],
        "denied_senders: a list of 20",
        f"SHA-256 of the whole proposal: {sha256(str(LONG).encode()).hexdigest()}",
    ]


def test_the_longest_summary_fits_into_a_hardware_wallet():
    longest = {int: 2**64, bool: False, frozenset: accounts(1_000)}
    values = {name: longest.get(type(each), each) for name, each in VALUES.items()}
    values["members"] = with_approvers(*map(str, range(64)))
    proposal = Proposal(bytes(32), 2**64, RuleChange(2**64, expires=1, **values))
    summary = proposal.summary(5)
    assert "\nExpires at 1970-01-01T00:00:01Z\n" in summary
    assert len(summary.encode()) <= 1_024
    assert summary.splitlines() == [
        *str(proposal).splitlines()[:3],
        f"SHA-256 of the whole proposal: {sha256(str(proposal).encode()).hexdigest()}",
    ]


@pytest.mark.parametrize(("revision", "is_whole"), [(4, True), (5, True), (5, False)])
def test_a_member_signs_a_long_proposal_or_its_summary_and_a_follower_agrees(revision, is_whole):
    upcoming = record(signed(str(LONG) if is_whole else LONG.summary(5)), revision)
    assert upcoming[0].denied_senders == accounts(20)
    assert record(approved_in(upcoming), revision) == upcoming


@pytest.mark.parametrize(
    ("proposal", "by", "revision", "words"),
    [
        (LONG, "B", 4, "is no member's"),
        (LONG, "A", 5, "has signed twice"),
        (denying(20, first=2), "B", 5, "is no member's"),
        (LONG._replace(number=2), "B", 5, "is no member's"),
    ],
    ids=["before its revision", "beside the whole text", "of other accounts", "of another number"],
)
def test_a_signed_summary_is_refused(proposal, by, revision, words):
    with pytest.raises(Rejected, match=words):
        record(signed(proposal.summary(5), by), revision)


def test_a_summary_is_written_beside_a_long_proposal_once_the_chain_accepts_it(tmp_path, capsys):
    path, beside = tmp_path / "deny.txt", tmp_path / "deny-summary.txt"
    write_proposal(str(LONG), path, 2, "", 4)
    assert ("From revision 5" in capsys.readouterr().out, beside.exists()) == (True, False)
    write_proposal(str(LONG), path, 2, "", 5)
    assert beside.read_text().endswith(sha256(path.read_bytes()).hexdigest())
    with pytest.raises(InvalidInput, match="only a summary"):
        Proposal.read(beside.read_text())
