"""An edit of a list lasts through the changes that were scheduled before it."""

from random import Random

import pytest

from quarkparsec.chain.rules import LATEST_REVISION, ChainRules, RuleChange, with_change
from quarkparsec.errors import Rejected
from tests.simulation.clusters.consortium import genesis_with, members_named

A, B, C, D = (bytes([each]) * 20 for each in b"abcd")
RULES = ChainRules(1, "prague", 10**7, 10**7, bytes(20)).revised(1)


def lists_after(name, present, *changes):
    """The scheduled lists by block, after changes of (block, accounts) in this order."""
    rules, upcoming = RULES._replace(**{name: frozenset(present)}), ()
    for block, listed in changes:
        upcoming = with_change(rules, upcoming, RuleChange(block, **{name: frozenset(listed)}))
    return {change.block: set(getattr(change, name)) for change in upcoming}


@pytest.mark.parametrize("name", ["senders", "deployers"])
class TestAllowLists:
    def test_a_revoked_account_does_not_come_back(self, name):
        assert lists_after(name, {A, B}, (64, {A, B, C}), (5, {A})) == {5: {A}, 64: {A, C}}

    def test_an_allowed_account_stays(self, name):
        assert lists_after(name, {A, B}, (64, {A}), (5, {A, B, C})) == {5: {A, B, C}, 64: {A, C}}
        assert lists_after(name, (), (64, {C}), (5, {A})) == {5: {A}, 64: {A, C}}

    def test_a_scheduled_revocation_outlasts_an_earlier_permission(self, name):
        changes = (64, {A, B}), (99, {A}), (5, {A, B})
        assert lists_after(name, {A}, *changes) == {5: {A, B}, 99: {A}}
        assert lists_after(name, {A, B}, (64, {A}), (5, ())) == {5: set(), 64: {A}}

    def test_a_withdrawn_permission_leaves_the_later_lists(self, name):
        assert lists_after(name, {A}, (64, {A, B}), (99, {A, B, C}), (64, {A})) == {99: {A, C}}

    @pytest.mark.parametrize("scheduled", [(), {B}])
    def test_a_revocation_is_refused_if_a_later_list_would_allow_everybody(self, name, scheduled):
        with pytest.raises(Rejected, match=f"0x{B.hex()} would be allowed again: .* for block 64"):
            lists_after(name, {A, B}, (64, scheduled), (5, {A}))


def test_a_denial_and_its_end_last():
    name = "denied_senders"
    assert lists_after(name, (), (64, {C}), (5, {B})) == {5: {B}, 64: {B, C}}
    assert lists_after(name, {B}, (64, {B, C}), (5, ())) == {5: set(), 64: {C}}
    assert lists_after(name, {B}, (64, ()), (99, {B}), (5, ())) == {5: set(), 99: {B}}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["senders", "deployers", "denied_senders"])
def test_in_any_sequence_an_edit_bars_its_account_for_good_and_changes_nothing_for_others(name):
    random, upcoming = Random(name), ()
    rules = RULES._replace(**{name: frozenset({A})})

    def timeline():
        found, now = {}, rules
        for block in range(2, 10):
            now = next((now.changed(it) for it in upcoming if it.block == block), now)
            found[block] = getattr(now, name)
        return found

    for _ in range(300):
        block, account, before = random.randrange(2, 10), random.choice((B, C, D)), timeline()
        change = RuleChange(block, **{name: before[block] ^ {account}})
        upcoming = with_change(rules, upcoming, change)
        is_listed = account not in before[block]
        bars = is_listed == (name == "denied_senders")
        for at, listed in timeline().items():
            assert listed ^ before[at] <= ({account} if at >= block else set())
            if at == block or (bars and at > block):
                assert (account in listed) == is_listed


@pytest.mark.parametrize(
    ("later", "now"),
    [
        ({"members": members_named(*"abcd"), "threshold": 3}, {"members": members_named(*"ab")}),
        ({"threshold": 3}, {"members": members_named(*"ab")}),
        ({"members": members_named(*"abd")}, {"threshold": 3}),
        (
            {"role_admins": frozenset({b"a" * 20, b"b" * 20})},
            {"role_admins": frozenset({b"c" * 20})},
        ),
    ],
)
def test_a_change_of_members_or_admins_withdraws_the_later_ones(later, now):
    rules = genesis_with("abc", 2).rules._replace(revision=LATEST_REVISION)
    upcoming = with_change(rules, (), RuleChange(9, code_size_limit=30_000, **later))
    assert with_change(rules, upcoming, RuleChange(5, **now)) == (
        RuleChange(5, **now),
        RuleChange(9, code_size_limit=30_000),
    )
