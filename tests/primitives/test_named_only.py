"""A promised tuple gains fields, and keeps its length."""

import copy

import pytest

from quarkparsec.chain.rules import ChainRules, Permissions, RuleChange

PLAIN = RuleChange(5, "osaka")
PRICED = RuleChange(5, "osaka", min_base_fee=7)


def test_the_tuples_of_the_rules_have_the_lengths_of_release_0_6_0():
    rules = ChainRules(1, "osaka", 10**6, 10**6, bytes(20), min_base_fee=7)
    assert (len(rules), len(PRICED), len(Permissions(denied_senders={b"a"}))) == (15, 11, 3)
    assert Permissions() == (24_576, frozenset(), frozenset())


def test_a_further_field_counts_in_comparisons():
    assert PLAIN != PRICED
    assert len({PLAIN, PRICED, RuleChange(5, "osaka", min_base_fee=None)}) == 2


def test_a_further_field_is_kept_until_it_is_replaced():
    assert PRICED._replace(block=6).min_base_fee == copy.deepcopy(PRICED).min_base_fee == 7
    assert PRICED._replace(min_base_fee=None) == PLAIN
    assert "min_base_fee=7" in repr(PRICED)
    with pytest.raises(AttributeError):
        PRICED.min_base_fee = 8
