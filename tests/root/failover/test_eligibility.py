"""Which slaves can lead shards, by their reports."""

import pytest

from quarkparsec.root.failover.eligibility import BROKEN_REPORTS, SLOW_REPORTS, Eligibility
from quarkparsec.root.topology import ShardGroup
from quarkparsec.wire.health import Condition

REPORT_MS = 1_000
NAMES = ("ann", "bob", "cat")
GROUPS = [ShardGroup(1, "ann", NAMES)]
WHOLE = Condition()
FULL = Condition("no room")


def after(conditions, names=NAMES, lossy=""):
    """Everybody has reported often enough. Those without a condition are well."""
    eligibility = Eligibility(REPORT_MS)
    for _ in range(1 + BROKEN_REPORTS):
        for name in names:
            eligibility.record_report(0, name, conditions.get(name, WHOLE), is_lossy=name == lossy)
    return eligibility


def test_a_leader_has_room():
    assert after({}).able(GROUPS) == set(NAMES)
    assert after({"ann": FULL}).able(GROUPS) == {"bob", "cat"}
    assert Eligibility(REPORT_MS).able(GROUPS) == set()


def test_a_slave_that_reaches_no_other_is_left_out():
    assert after({"ann": Condition("", ("bob", "cat"))}).able(GROUPS) == {"bob", "cat"}


def test_only_the_slave_between_two_without_a_link_leads_so_that_all_gateways_work():
    assert after({"ann": Condition("", ("bob",))}).able(GROUPS) == {"cat"}


def test_one_of_two_without_a_link_leads_if_the_third_cannot_lead_all_shards():
    cut = {"ann": Condition("", ("bob",))}
    assert after(cut | {"cat": FULL}).able(GROUPS) == {"ann"}
    assert after(cut).able([*GROUPS, ShardGroup(1, "bob", ("bob", "ann"))]) == {"ann", "cat"}


def test_a_slave_behind_lossy_links_is_left_out_whoever_names_them():
    lossy = Condition("", (), ("ann",))
    assert after({"bob": lossy, "cat": lossy}).able(GROUPS) == {"bob", "cat"}
    assert after({"ann": Condition("", (), ("bob", "cat"))}).able(GROUPS) == {"bob", "cat"}


def test_of_two_slaves_with_a_lossy_link_the_one_with_a_good_link_to_the_master_leads():
    lossy = {"bob": Condition("", (), ("ann",))}
    assert after(lossy, lossy="ann").able(GROUPS) == {"bob", "cat"}
    assert after(lossy, lossy="bob").able(GROUPS) == {"ann", "cat"}


def test_a_slave_that_is_away_breaks_no_link_and_begins_anew_when_it_returns():
    eligibility = after({name: Condition("", ("ann",)) for name in ("bob", "cat")})
    eligibility.lose("ann")
    eligibility.record_report(0, "bob", Condition("", ("ann",)))
    assert (eligibility.able(GROUPS), eligibility.unreachable("bob")) == ({"bob", "cat"}, ())
    eligibility.record_report(0, "ann", WHOLE)
    assert eligibility.able(GROUPS) == set(NAMES)


def test_a_link_is_broken_only_after_several_reports_in_a_row():
    eligibility, cut = after({}), Condition("", ("bob",))
    for condition in [*[cut] * (BROKEN_REPORTS - 1), WHOLE, *[cut] * BROKEN_REPORTS]:
        assert eligibility.are_linked("bob", "ann")
        eligibility.record_report(0, "ann", condition)
    assert not eligibility.are_linked("bob", "ann")
    eligibility.record_report(0, "ann", WHOLE)
    assert eligibility.able(GROUPS) == set(NAMES)


@pytest.mark.parametrize("witness", ["ann", "bob"])
def test_a_slow_slave_deposes_no_healthy_leader_unless_its_link_stays_broken(witness):
    eligibility, reports = after({}), 0
    for second in range(1, 100):
        for name in NAMES:
            if name != "bob" or second % 2 == 0:
                misses = name == witness and second > 2
                reports += misses
                condition = Condition("", tuple({"ann", "bob"} - {name})) if misses else WHOLE
                eligibility.record_report(second * REPORT_MS, name, condition)
        assert ("ann" in eligibility.able(GROUPS)) == (reports < BROKEN_REPORTS * SLOW_REPORTS)


def test_a_slave_that_is_added_has_some_seconds_to_reach_the_healthy_leaders():
    eligibility, added = after({}), 60
    for second in range(1, 2 * added):
        for name in NAMES:
            eligibility.record_report(second * REPORT_MS, name, WHOLE)
        if second >= added:
            eligibility.record_report(second * REPORT_MS, "dan", Condition("", ("ann",)))
        assert ("ann" in eligibility.able(GROUPS)) == (second < added + SLOW_REPORTS)
