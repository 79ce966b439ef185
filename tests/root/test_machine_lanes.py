"""The master between lanes: which shards take part, which lane comes next, and who gets which tickets."""

import pytest

from quarkparsec.broker.ticket_machine import TICKETS_RESERVED, numbers
from quarkparsec.limits import RESEND_MS, RESPONSE_TIMEOUT_MS
from quarkparsec.primitives.effects import Tick
from quarkparsec.root.schedule import TICKETS_PER_ROUND
from quarkparsec.root.states import LinkDown
from quarkparsec.root.store import RootStore
from quarkparsec.types import ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import from_amount
from tests.root.changing_rules import of_an_older_release
from tests.root.two_shards import HOME, OTHER, DrivenMaster, lane_of

TWO = (HOME, OTHER)


def at_work(*shards: ShardId) -> tuple[DrivenMaster, list[wire.FromMaster]]:
    """An epoch with these shards. The coinbase's home always takes part."""
    driven = DrivenMaster()
    driven.join_all()
    said = [message for shard_id in shards for message in driven.work(shard_id, after_ms=0)]
    return driven, [each for each in said if isinstance(each, wire.Open)]


def orders(said: list[wire.FromMaster]) -> list[tuple[int, int]]:
    """The shards and lanes of messages that must all open a lane."""
    assert all(isinstance(each, wire.Open | wire.OpenLane) for each in said), said
    return [(each.shard_id, lane_of(each)) for each in said]


def granted(said: list[wire.FromMaster]) -> list[int]:
    """All ticket numbers in these messages."""
    return [
        number for each in said if isinstance(each, wire.Open) for number in numbers(each.tickets)
    ]


def test_every_joined_shard_is_present_even_if_it_does_not_participate() -> None:
    _, (opened,) = at_work(HOME)
    assert isinstance(opened, wire.Open)
    assert (opened.shard_id, opened.present) == (HOME, TWO)


def test_a_shard_that_has_not_joined_is_not_present() -> None:
    driven = DrivenMaster()
    driven.join(HOME)
    driven.catch_up(HOME)
    (opened,) = driven.work(HOME, after_ms=0)
    assert isinstance(opened, wire.Open)
    assert opened.present == (HOME,)


def test_a_shard_that_receives_money_begins_in_lane_3() -> None:
    driven, (home,) = at_work(HOME)
    said = driven.lane_ended(home, wants=(3,), reaches=(OTHER,))
    assert orders(said) == [(HOME, 3), (OTHER, 3)]
    assert isinstance(said[1], wire.Open)


def test_lane_2_enlists_a_shard_when_it_is_first_asked_and_then_waits_for_it() -> None:
    driven, (home,) = at_work(HOME)
    (second,) = driven.lane_ended(home, wants=(2,))
    asked = wire.Enlist(HOME, home.round, 2, (OTHER,))
    (other,) = driven.give(asked)
    assert orders([other]) == [(OTHER, 2)]
    assert driven.give(asked) == driven.lane_ended(second) == []
    assert orders(driven.lane_ended(other)) == [(HOME, 3), (OTHER, 3)]


@pytest.mark.parametrize(("wants", "reaches"), [((3,), (OTHER,)), ((2,), ())])
def test_work_that_arrives_during_lane_1_gets_into_a_longer_epoch(wants, reaches) -> None:
    driven, (home,) = at_work(HOME, OTHER)
    assert orders(driven.lane_ended(home, wants=wants, reaches=reaches)) == [(OTHER, 1)]


def test_a_request_from_an_earlier_lane_enlists_nobody() -> None:
    driven, (home,) = at_work(HOME)
    driven.lane_ended(*driven.lane_ended(home, wants=(2,)))
    assert driven.give(wire.Enlist(HOME, home.round, 2, (OTHER,))) == []


@pytest.mark.parametrize("is_foreseen", [False, True])
def test_a_round_that_needs_a_shard_that_has_just_left_is_aborted(is_foreseen: bool) -> None:
    driven, (home,) = at_work(HOME)
    assert driven.give(LinkDown(OTHER)) == []
    driven.lane_ended(home, wants=(2,), reaches=(OTHER,) * is_foreseen)
    if not is_foreseen:
        driven.give(wire.Enlist(HOME, home.round, 2, (OTHER,)))
    assert driven.said[-1] == wire.Abort(HOME, home.round)


def test_a_shard_that_waits_for_a_silent_newcomer_is_not_blamed() -> None:
    driven, (home,) = at_work(HOME)
    driven.lane_ended(home, wants=(2,))
    driven.give(wire.Enlist(HOME, home.round, 2, (OTHER,)), after_ms=RESEND_MS)
    for _ in range(RESPONSE_TIMEOUT_MS // RESEND_MS):
        driven.give(Tick(), after_ms=RESEND_MS)
    assert [each.shard_id for each in driven.excluded] == [OTHER]


def test_under_older_rules_a_shard_that_receives_money_runs_lane_1_first() -> None:
    driven = of_an_older_release()
    (home,) = driven.work(HOME)
    said = driven.lane_ended(home, wants=(3,), reaches=(OTHER,))
    assert orders(said) == [(OTHER, 1)]
    assert said[0].round == home.round  # type: ignore[union-attr]
    said = driven.lane_ended(said[0])
    assert orders(said) == [(HOME, 3), (OTHER, 3)]


def test_under_older_rules_tickets_enlist_every_shard_and_lane_3_follows() -> None:
    driven = of_an_older_release()
    (home,) = driven.work(HOME)
    (other,) = driven.lane_ended(home, wants=(2,))
    second = driven.lane_ended(other)
    assert orders(second) == [(HOME, 2), (OTHER, 2)]
    assert driven.lane_ended(second[0]) == []
    third = driven.lane_ended(second[1])
    assert orders(third) == [(HOME, 3), (OTHER, 3)]
    driven.lane_ended(third[0])
    assert {type(each) for each in driven.lane_ended(third[1])} == {wire.Seal}


def test_under_older_rules_an_enlisted_shard_may_request_lane_2() -> None:
    driven = of_an_older_release()
    (home,) = driven.work(HOME)
    (other,) = driven.lane_ended(home, wants=(3,), reaches=(OTHER,))
    assert orders(driven.lane_ended(other, wants=(2,))) == [(HOME, 2), (OTHER, 2)]


def test_the_epoch_is_sealed_after_lane_1_unless_a_later_lane_is_requested() -> None:
    driven, (home,) = at_work(HOME)
    (seal,) = driven.lane_ended(home)
    assert isinstance(seal, wire.Seal)


def test_an_absent_shard_is_not_enlisted() -> None:
    driven = DrivenMaster()
    driven.join(HOME)
    driven.catch_up(HOME)
    (home,) = driven.work(HOME, after_ms=0)
    assert orders(driven.lane_ended(home, wants=(3,), reaches=(OTHER,))) == [(HOME, 3)]


def test_the_last_lanes_tips_count() -> None:
    driven, (home, other) = at_work(OTHER, HOME)
    driven.lane_ended(home, tips=1, wants=(2,))
    orders_2 = driven.lane_ended(other, tips=2)
    for order in orders_2:
        orders_3 = driven.lane_ended(order, tips=10)
    seals = [driven.lane_ended(order, tips=100) for order in orders_3][-1]
    fees = {each.shard_id: from_amount(each.fees) for each in seals if isinstance(each, wire.Seal)}
    assert fees == {HOME: 200, OTHER: 0}


def test_answers_about_another_lane_are_ignored() -> None:
    driven, (home, other) = at_work(OTHER, HOME)
    driven.lane_ended(home, wants=(2,))
    second = driven.lane_ended(other)
    for late in (home, other):
        assert driven.lane_ended(late) == []
    assert driven.lane_ended(second[0]) == driven.lane_ended(second[0]) == []
    assert driven.state_name() == "AwaitingLane"


@pytest.mark.parametrize("lane", [2, 3])
def test_a_shard_that_hangs_in_a_lane_is_excluded_and_the_others_restart(lane: int) -> None:
    driven, (home, other) = at_work(OTHER, HOME)
    driven.lane_ended(home, wants=(2,))
    said = driven.lane_ended(other)
    if lane == 3:
        said = [message for order in said for message in driven.lane_ended(order)]
    driven.lane_ended(said[0])
    again = driven.give(Tick(), after_ms=RESPONSE_TIMEOUT_MS)[-1]
    assert [each.shard_id for each in driven.excluded] == [OTHER]
    assert isinstance(again, wire.Open)
    assert (again.round.attempt, again.present) == (1, (HOME,))


# --- tickets


def test_no_ticket_number_is_given_twice() -> None:
    driven, said = at_work(HOME)
    said += driven.lane_ended(said[0], wants=(3,), reaches=(OTHER,))
    driven.join(HOME, number=2)
    driven.catch_up(HOME)
    said += driven.work(HOME)
    numbers_given = granted(said)
    assert len(numbers_given) == 3 * TICKETS_PER_ROUND
    assert len(set(numbers_given)) == len(numbers_given)


def test_all_shards_get_ticket_numbers_of_the_same_age() -> None:
    _, said = at_work(OTHER)
    home, other = (each.tickets for each in said if isinstance(each, wire.Open))
    assert (other.first - home.first, home.step, other.step) == (1, 2, 2)


def test_an_epoch_waits_until_its_tickets_are_durably_reserved() -> None:
    driven = DrivenMaster(holding=True)
    reservation, term = driven.held
    driven.held = [term]
    driven.persist()
    driven.join_all()
    driven.work(HOME)
    assert not any(isinstance(each, wire.Open) for each in driven.said)
    assert RootStore(driven.store).tickets_bound() == 0
    driven.held = [reservation]
    driven.persist()
    assert isinstance(driven.said[-1], wire.Open)


def test_a_restarted_master_continues_above_all_reserved_numbers() -> None:
    driven, (home,) = at_work(HOME)
    before = granted([home])
    bound = RootStore(driven.store).tickets_bound()
    assert max(before) < bound
    again = DrivenMaster(driven.store)
    again.join_all()
    after = granted(again.work(HOME, after_ms=0))
    assert min(after) >= bound
    assert RootStore(again.store).tickets_bound() > max(after)


def test_tickets_are_reserved_in_large_steps_and_never_run_short() -> None:
    driven = DrivenMaster()
    driven.join_all()
    bounds, last = set(), -1
    for number in range(2, 2 + TICKETS_RESERVED // (2 * TICKETS_PER_ROUND) + 10):
        (opened,) = driven.work(HOME)
        assert isinstance(opened, wire.Open)
        assert last < opened.tickets.first
        last = numbers(opened.tickets)[-1]
        bounds.add(RootStore(driven.store).tickets_bound())
        assert last < max(bounds)
        driven.join(HOME, number=number)  # aborts the round
        driven.catch_up(HOME)
    assert len(bounds) <= 4


def test_a_shard_that_has_finished_lane_2_must_still_respond() -> None:
    driven, (home, other) = at_work(OTHER, HOME)
    driven.lane_ended(home, wants=(2,))
    second = driven.lane_ended(other)
    driven.lane_ended(second[1])
    assert driven.give(Tick(), after_ms=RESEND_MS) == second
    driven.give(wire.Working(OTHER, driven.machine.term))
    driven.give(Tick(), after_ms=RESPONSE_TIMEOUT_MS - 1)
    assert driven.excluded == []
    driven.lane_ended(second[1])
    driven.give(Tick(), after_ms=1)
    assert [each.shard_id for each in driven.excluded] == [HOME]
