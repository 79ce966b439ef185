"""The text that members sign says exactly one change."""

import pytest

from quarkparsec.chain.members.proposals import Proposal
from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import InvalidInput
from tests.simulation.clusters.consortium import members_named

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
    "members": members_named("Bank A", "b.example"),
    "threshold": 2,
    "direct_mints": True,
    "next_revision": 4,
}
WHOLE = Proposal(b"\7" * 32, 3, RuleChange(9, **VALUES))


def test_every_rule_has_a_value_here():
    assert {*RuleChange._fields, *RuleChange.named_only} - set(VALUES) == {
        "block",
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
        ("fork: osaka", "signatures: 1"),
        ("min_base_fee: 7", f"min_base_fee: {2**70}"),
    ],
)
def test_a_text_that_says_more_or_less_than_its_change_is_refused(old, new):
    with pytest.raises(InvalidInput, match="has been edited"):
        Proposal.read(str(WHOLE).replace(old, new))
