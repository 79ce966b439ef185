"""Clients with little use go first, and no client's calls can block those of others."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.limits import LONG_CALL_MS
from quarkparsec.limits import CALL_USE_HALF_LIFE_MS
from quarkparsec.shard.calls import fair_queue
from quarkparsec.shard.calls.fair_queue import FairQueue

PLACES, LONG_PLACES = 4, 3


def queue(*waiting: str, places: int = PLACES) -> FairQueue[str]:
    """Waiting calls in order of arrival, named after their clients ("a1", "a2", "b1")."""
    made = FairQueue[str](places, LONG_PLACES)
    for call in waiting:
        assert made.enter(call[0], call) is None
    return made


def begun(some: FairQueue[str], now_ms: float = 0) -> list[str]:
    """The calls that may start now."""
    calls = []
    while (call := some.next(now_ms)) is not None:
        calls.append(call)
    return calls


def test_the_client_whose_long_calls_used_the_least_time_goes_first() -> None:
    some = queue("a1", places=1)
    for call, used_ms in {"a1": 1_500, "b1": 900, "c1": 1_200}.items():
        some.enter(call[0], call)
        assert begun(some) == [call]
        assert some.may_continue(call, used_ms)
        some.ended(call, used_ms)
    for call in ("a2", "b2", "c2"):
        some.enter(call[0], call)
    order = []
    for _ in range(3):
        order += begun(some, 1_500)
        some.ended(order[-1], 1_500)
    assert order == ["b2", "c2", "a2"]


def test_among_light_clients_the_latest_the_cheapest_and_the_earliest_go_in_rotation() -> None:
    some = queue("b1", "c1", "a1", "a2", places=1)
    order = begun(some)
    while len(order) < 4:
        some.ended(order[-1], 0)
        order += begun(some)
    assert order == ["c1", "a1", "b1", "a2"]


def waits_of_busy_clients(costs_ms: dict[str, float], starts: int) -> dict[str, list[int]]:
    """Each client calls again as soon as another call has started. For how many others each call has waited."""
    some, entered = FairQueue[str](1, 1), dict.fromkeys(costs_ms, 0)
    for client in costs_ms:
        some.enter(client, client)
    waits, last = {client: [] for client in costs_ms}, None
    for start in range(starts):
        (client,) = begun(some, start)
        waits[client].append(start - entered.pop(client))
        if last is not None:
            some.enter(last, last)
            entered[last] = start + 1
        some.record_cpu_time(client, costs_ms[client], start)
        some.ended(client, start)
        last = client
    for client, start in entered.items():
        waits[client].append(starts - start)
    return waits


@pytest.mark.parametrize("own_ms", [1, 10, 90])
def test_no_call_starves_behind_the_quick_calls_of_busy_clients(own_ms: int) -> None:
    costs_ms = {"first": own_ms} | {f"busy {number}": 10 for number in range(16)}
    waits = waits_of_busy_clients(costs_ms, 1_000)
    assert max(map(max, waits.values())) <= 3 * len(costs_ms)


def test_cheap_calls_overtake_the_costly_ones_of_busy_clients() -> None:
    costs_ms = {"cheap": 1} | {f"busy {number}": 50 for number in range(16)}
    _while_all_are_new, *waits = waits_of_busy_clients(costs_ms, 1_000)["cheap"]
    assert max(waits[5:]) <= 2


def test_a_client_with_cheap_calls_gets_its_share_of_the_time_and_not_only_of_the_calls() -> None:
    costs_ms = {"cheap": 10} | {f"costly {number}": 400 for number in range(5)}
    some, now_ms, used_ms = FairQueue[str](1, 1), 0, Counter()
    for client in costs_ms:
        some.enter(client, client)
    while now_ms < 100_000:
        (client,) = begun(some, now_ms)
        now_ms += costs_ms[client]
        used_ms[client] += costs_ms[client]
        some.record_cpu_time(client, costs_ms[client] / 10, now_ms)  # the cores are busy
        some.ended(client, now_ms)
        some.enter(client, client)
    assert used_ms["cheap"] > now_ms / 20, "with a third of the calls, it would have an eightieth"


def test_a_call_that_was_never_answered_does_not_make_its_client_the_cheapest() -> None:
    some = queue("a1", places=1)
    begun(some)
    assert some.may_continue("a1", 200)
    some.ended("a1", 200)
    for call in ("b1", "a2"):
        some.enter(call[0], call)
    assert begun(some, 200) == ["b1"]


def test_a_crowd_of_new_clients_does_not_delay_a_known_one() -> None:
    some = queue("a1", places=1)
    begun(some)
    some.record_cpu_time("a1", 90, 0)
    some.ended("a1", 0)
    for number in range(100):
        some.enter(f"new {number}", f"new {number}")
    some.enter("a", "a2")
    order = []
    for _ in range(3):
        order += begun(some)
        some.ended(order[-1], 0)
    assert "a2" in order


def test_one_client_leaves_a_place_to_the_others() -> None:
    some = queue("a1", "a2", "a3", "a4", "a5")
    assert begun(some) == ["a1", "a2", "a3"]
    some.enter("b", "b1")
    assert begun(some) == ["b1"]
    some.ended("b1", 1)
    assert begun(some) == []
    some.ended("a1", 1)
    assert begun(some) == ["a4"]


def test_a_single_place_can_be_used_by_any_client() -> None:
    assert begun(queue("a1", "a2", places=1)) == ["a1"]


def test_long_calls_leave_a_place_to_quick_ones() -> None:
    some = queue("a1", "b1", "c1", "d1")
    assert len(begun(some)) == PLACES
    assert all(some.may_continue(call, LONG_CALL_MS) for call in ("a1", "b1", "c1", "d1"))
    assert [some.is_long(call) for call in ("a1", "b1", "c1", "d1")] == [True, True, True, False]
    some.enter("e", "e1")
    assert some.may_continue("a1", 2 * LONG_CALL_MS)
    assert not some.may_continue("d1", 2 * LONG_CALL_MS)
    some.ended("d1", 2 * LONG_CALL_MS)
    some.enter("d", "d1", is_long=True)
    assert begun(some, 2 * LONG_CALL_MS) == ["e1"]
    some.ended("e1", 2 * LONG_CALL_MS)
    assert begun(some, 2 * LONG_CALL_MS) == []
    some.ended("a1", 2 * LONG_CALL_MS)
    assert begun(some, 2 * LONG_CALL_MS) == ["d1"]


def test_a_client_with_a_stopped_call_gets_no_quick_places_for_a_while() -> None:
    some = queue("a1", "b1", "c1", "d1")
    begun(some)
    some.enter("e", "e1")
    assert [some.may_continue(call, 0) for call in ("a1", "b1", "c1", "d1")] == [True] * 3 + [
        False
    ]
    some.ended("d1", 0)
    some.withdraw("e1")
    some.enter("d", "d2")
    assert begun(some) == []
    assert begun(some, 10 * CALL_USE_HALF_LIFE_MS) == ["d2"]


def test_one_client_leaves_a_place_for_long_calls_to_the_others() -> None:
    some = queue("a1", "a2", "a3")
    begun(some)
    some.enter("b", "b1")
    begun(some)
    assert all(some.may_continue(call, 0) for call in ("a1", "a2", "a3", "b1"))
    assert [some.is_long(call) for call in ("a1", "a2", "a3", "b1")] == [True, True, False, True]


def test_a_full_queue_drops_the_last_call_of_the_client_with_the_most_calls(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fair_queue, "CALLS_WAITING_MAX", 3)
    some = queue("a1", "a2", "b1")
    assert some.enter("a", "a3") == "a3"
    assert some.enter("b", "b2") == "b2"
    assert some.enter("c", "c1") == "a2"
    assert some.enter("c", "c2") == "c2"
    assert sorted(begun(some)) == ["a1", "b1", "c1"]


def test_a_withdrawn_call_never_runs() -> None:
    some = queue("a1", "b1", "b2")
    some.withdraw("a1")
    some.withdraw("a1")
    assert sorted(begun(some)) == ["b1", "b2"]


@given(st.lists(st.sampled_from(["a", "b", "c", "end", "outlast", "withdraw"]), max_size=60))
def test_every_call_finishes_once_in_any_order_of_events(steps: list[str]) -> None:
    some = FairQueue[int](PLACES, LONG_PLACES)
    waiting: dict[int, str] = {}
    running: dict[int, str] = {}
    for now_ms, step in enumerate([*steps, *["end"] * len(steps)]):
        first = min(running, default=None)
        if step == "end":
            if first is not None:
                some.ended(first, now_ms)
                del running[first]
        elif step == "outlast":
            if first is not None and not some.may_continue(first, now_ms):
                some.ended(first, now_ms)
                some.enter(running[first], first, is_long=True)
                waiting[first] = running.pop(first)
        elif step == "withdraw":
            if waiting:
                some.withdraw(min(waiting))
                del waiting[min(waiting)]
        else:
            some.enter(step, now_ms)
            waiting[now_ms] = step
        while (call := some.next(now_ms)) is not None:
            running[call] = waiting.pop(call)
        assert len(running) <= PLACES
        assert max(Counter(running.values()).values(), default=0) < PLACES
        assert sum(map(some.is_long, running)) <= LONG_PLACES
        assert not waiting or len(running) >= LONG_PLACES - 1
    assert not waiting


def test_the_oldest_call_that_computes_for_long_has_priority_and_then_the_next() -> None:
    some = queue("a1", "b1", "c1")
    _only_waits, older, younger = begun(some)
    assert some.has_priority(younger)
    assert some.has_priority(older)
    assert not some.has_priority(younger)
    some.ended(older, 0)
    assert some.has_priority(younger)


def test_a_client_that_has_used_much_loses_the_priority_to_a_later_one() -> None:
    some = queue("a1")
    assert begun(some) == ["a1"]
    assert some.may_continue("a1", 2_000)
    some.ended("a1", 2_000)
    for call in ("a2", "b1"):
        some.enter(call[0], call)
        assert begun(some, 2_000) == [call]
        assert some.has_priority(call)
    assert some.may_continue("b1", 9_000)
    assert some.has_priority("b1"), "its own time doesn't count against it"
    assert not some.has_priority("a2")
