"""Which slaves can lead shards, by their reports."""

from __future__ import annotations

from quarkparsec.root.failover.eligibility import UNABLE_REPORTS, Eligibility, able_slaves
from quarkparsec.wire.member_status import Condition

NAMES = ("ann", "bob", "cat")
WHOLE = Condition()
FULL = Condition("no room")


def everybody_is_able() -> Eligibility:
    eligibility = Eligibility()
    for name in NAMES:
        eligibility.hear(name, WHOLE)
    assert eligibility.able == set(NAMES)
    return eligibility


def test_leaders_have_room_and_reach_each_other() -> None:
    whole = dict.fromkeys(NAMES, WHOLE)
    assert able_slaves(whole) == set(NAMES)
    assert able_slaves(whole | {"ann": FULL}) == {"bob", "cat"}
    assert able_slaves(whole | {"ann": Condition("", ("bob",))}) == {"ann", "cat"}
    assert able_slaves(whole | {"ann": Condition("", ("bob", "cat"))}) == {"bob", "cat"}
    assert able_slaves({}) == set()


def test_a_slave_that_others_cannot_reach_because_it_is_away_does_not_matter() -> None:
    here = {name: Condition("", ("ann",)) for name in ("bob", "cat")}
    assert able_slaves(here) == {"bob", "cat"}


def test_a_slave_is_unable_only_after_several_reports_in_a_row() -> None:
    eligibility = everybody_is_able()
    for _ in range(UNABLE_REPORTS - 1):
        eligibility.hear("ann", FULL)
        eligibility.hear("bob", WHOLE)
        assert "ann" in eligibility.able
    eligibility.hear("ann", WHOLE)
    for _ in range(UNABLE_REPORTS):
        assert "ann" in eligibility.able
        eligibility.hear("ann", FULL)
    assert eligibility.able == {"bob", "cat"}
    eligibility.hear("ann", WHOLE)
    assert eligibility.able == set(NAMES)


def test_a_slave_that_begins_with_a_full_disk_is_unable_at_once() -> None:
    eligibility = Eligibility()
    eligibility.hear("ann", FULL)
    assert eligibility.able == set()


def test_a_lost_slave_is_unable_at_once() -> None:
    eligibility = everybody_is_able()
    eligibility.lose("ann")
    assert eligibility.able == {"bob", "cat"}
