"""The rules that can change, their encoding, and which changes a chain can make."""

import pytest

from quarkparsec.chain.rules import (
    LATEST_REVISION,
    UPCOMING_CHANGES_MAX,
    ChainRules,
    RuleChange,
    decode_rules,
    encode_rules,
    with_change,
)
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput, Rejected

M = 1_000_000
CANCUN = ChainRules(1, "cancun", 30 * M, 30 * M, bytes(20))
OTHER = b"\x07" * 20


def test_rules_and_changes_are_read_as_they_were_written():
    for rules in (None, CANCUN, CANCUN.changed(RuleChange(9, "prague", coinbase=OTHER))):
        assert decode_rules(encode_rules(rules)) == rules
    for change in (RuleChange(5, gas_limit=M), RuleChange(2**40, "osaka", M, M, bytes(20))):
        assert RuleChange.from_item(rlp.decode(change.encode())) == change


@pytest.mark.parametrize(
    ("index", "value", "reason"),
    [
        (1, b"paris", "unknown fork"),
        (1, b"", "lack a value"),
        (2, b"", "lack a value"),
        (4, b"\x01" * 19, "20 bytes"),
        (4, [], "20 bytes"),
    ],
)
def test_malformed_rules_are_refused(index, value, reason):
    fields = rlp.decode_list(CANCUN.encode())
    fields[index] = value
    with pytest.raises(InvalidInput, match=reason):
        ChainRules.from_item(fields)


@pytest.mark.parametrize(
    "others",
    [
        {},
        {"senders": frozenset({OTHER})},
        {"producer": OTHER},
        {"owner": OTHER, "producer": OTHER},
    ],
)
def test_spread_contracts_only_add_a_last_field(others):
    for shares_gas in (False, "producer" not in others):  # a development chain has no producer
        rules = CANCUN._replace(shares_gas=shares_gas, **others)
        spread = rules._replace(spread_contracts=True)
        assert rlp.decode(spread.encode()) == [*rlp.decode(rules.encode()), [b"spread", b"\1"]]
        assert [decode_rules(each.encode()) for each in (rules, spread)] == [rules, spread]
    for wanted in (None, False, True):
        change = RuleChange(5, spread_contracts=wanted, **others)
        assert RuleChange.from_item(rlp.decode(change.encode())) == change


@pytest.mark.parametrize(
    "last",
    [[[b"spread", b"\2"]], [[b"spread"]], [[b"spread", b"\1"]] * 2, [[b"spread", b"\1"], b"\1"]],
)
def test_spread_contracts_have_only_one_encoding(last):
    with pytest.raises(InvalidInput):
        ChainRules.from_item([*rlp.decode(CANCUN.encode()), *last])
    with pytest.raises(InvalidInput):
        RuleChange.from_item([*rlp.decode(RuleChange(5, gas_limit=M).encode()), *last])


def test_spread_contracts_are_allowed_and_forbidden_and_a_change_is_withdrawn():
    on, off = (RuleChange(9, spread_contracts=each) for each in (True, False))
    allowed = CANCUN.changed(on)
    assert allowed.changed(RuleChange(10, "prague")).spread_contracts
    assert with_change(allowed._replace(since=1), [], off) == (off,)
    assert not allowed.changed(off).spread_contracts
    assert with_change(CANCUN, [on], off) == ()


def test_the_history_contract_begins_with_the_first_true_block_after_cancun():
    assert CANCUN.made_true(4).history_since == 0
    assert CANCUN._replace(fork="osaka").made_true(4).history_since == 4
    prague = CANCUN.changed(RuleChange(7, "prague"))
    assert (prague.history_since, prague.changed(RuleChange(9, "osaka")).history_since) == (7, 7)


def test_an_earlier_change_lasts_through_a_later_one():
    late, soon = RuleChange(100, "prague"), RuleChange(10, gas_limit=40 * M)
    assert with_change(CANCUN, [late], soon) == (soon, late)
    assert CANCUN.changed(soon).changed(late)[:3] == (100, "prague", 40 * M)


def test_changes_for_one_block_are_joined_and_the_old_value_withdraws_one():
    both = with_change(CANCUN, [RuleChange(9, "prague")], RuleChange(9, coinbase=OTHER))
    assert both == (RuleChange(9, "prague", coinbase=OTHER),)
    one = with_change(CANCUN, both, RuleChange(9, "cancun"))
    assert one == (RuleChange(9, coinbase=OTHER),)
    assert with_change(CANCUN, one, RuleChange(9, coinbase=bytes(20))) == ()


@pytest.mark.parametrize(
    ("upcoming", "change", "reason"),
    [
        ([], RuleChange(5, gas_limit=M), "between 21000 and gas_limit, but block 5"),
        ([], RuleChange(5, transaction_gas_limit=20_999), "between 21000 and gas_limit"),
        ([], RuleChange(5, gas_limit=10**9), "gas_limit must be at most"),
        ([], RuleChange(5, "osaka"), "EIP-7825"),
        ([RuleChange(4, "prague")], RuleChange(5, "cancun"), "can't go back from prague"),
        (
            [RuleChange(9, gas_limit=30 * M + 1)],
            RuleChange(5, None, 50 * M, 50 * M),
            "but block 9 would have",
        ),
    ],
)
def test_a_change_is_refused_if_any_block_would_have_invalid_rules(upcoming, change, reason):
    with pytest.raises(Rejected, match=reason):
        with_change(CANCUN, upcoming, change)


def test_the_number_of_upcoming_changes_is_limited():
    upcoming = ()
    for number in range(UPCOMING_CHANGES_MAX):
        upcoming = with_change(CANCUN, upcoming, RuleChange(10 + number, None, 31 * M + number))
    with pytest.raises(Rejected, match="at most 16 changes"):
        with_change(CANCUN, upcoming, RuleChange(5, coinbase=OTHER))


@pytest.mark.parametrize(
    ("name", "revision", "value", "none"),
    [
        ("base_fee_doubling_s", 3, 72, 0),
        ("min_base_fee", 3, 25 * 10**9, 0),
        ("fixed_base_fee", 3, 2**63 - 1, 0),
        ("denied_senders", 3, frozenset({OTHER, bytes(20)}), frozenset()),
        ("reserve_refills", 5, 1, 0),
        ("direct_mints", 5, True, False),
        ("children_at_home", 5, True, False),
        ("live_spreading", 6, True, False),
        ("collect_base_fee", 7, True, False),
    ],
)
def test_a_later_rule_can_be_set_and_taken_back_from_its_revision_on(name, revision, value, none):
    on, off = RuleChange(5, **{name: value}), RuleChange(9, **{name: none})
    latest = CANCUN.revised(2)
    assert with_change(latest, [on], off) == (on, off)
    assert [RuleChange.from_item(rlp.decode(each.encode())) for each in (on, off)] == [on, off]
    assert getattr(decode_rules(latest.changed(on).encode()), name) == value
    assert latest.changed(on).changed(off).encode() == latest._replace(since=9).encode()
    # That is where earlier releases look, before they read anything else.
    assert rlp.decode(latest.changed(on).encode())[-1] == [b"revision", bytes([LATEST_REVISION])]
    with pytest.raises(Rejected, match=f"need revision {revision}"):
        with_change(CANCUN.revised(1, revision - 1), [], on)


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"min_base_fee": 8, "fixed_base_fee": 7}, "must not be below min_base_fee"),
        ({"senders": frozenset({OTHER}), "denied_senders": frozenset({OTHER})}, "nobody could"),
    ],
)
def test_rules_of_revision_3_that_contradict_each_other_are_refused(values, words):
    with pytest.raises(Rejected, match=words):
        with_change(CANCUN.revised(1), [], RuleChange(5, **values))


def test_only_a_chain_that_has_kept_the_minters_call_names_direct_mints():
    new, upgraded = CANCUN.revised(1), CANCUN.revised(2)
    assert (b"direct_mints" in new.encode(), rlp.decode(upgraded.encode())[-2]) == (
        False,
        [b"direct_mints", b""],
    )
    assert [decode_rules(it.encode()).direct_mints for it in (new, upgraded)] == [True, False]
