"""Clients take turns at a gateway's event loop, and none can waste much of it on heavy calls."""

import random

import pytest

from quarkparsec.jsonrpc.gateway.call_scheduling import (
    SAVED_MS_MAX,
    SHARE,
    SKIPPED_CALLS,
    WASTED_PERCENT,
    CallTurns,
    HeavyCalls,
)


def test_the_calls_of_one_client_keep_their_order():
    turns = CallTurns()
    for number in range(5):
        turns.add("client", number)
    assert [turns.pop()[1] for _ in range(5)] == [0, 1, 2, 3, 4]
    assert not turns


def test_a_new_call_overtakes_no_waiting_one_and_waits_for_an_empty_bucket():
    turns = CallTurns()
    assert turns.may_run(0)
    turns.add("client", 0)
    assert not turns.may_run(0)
    turns.pop()
    turns.charge("client", SAVED_MS_MAX + 7, 0)
    assert not turns.may_run(7 / SHARE - 0.01)
    assert turns.may_run(7 / SHARE + 0.01)


def test_a_quick_client_waits_for_few_calls_of_any_flood():
    for seed in range(50):
        dice, turns = random.Random(seed), CallTurns()
        floods = [f"flood {number}" for number in range(dice.randint(1, 8))]
        for client in floods:
            for _ in range(dice.choice((1, 30, 1_000))):
                turns.add(client, dice.choice((0.05, 1, 3)))
        turns.add("quick", 0.05)
        waits, waited = [], 0
        while len(waits) < 50:
            client, took_ms = turns.pop()
            turns.charge(client, took_ms, 0)
            turns.add(client, took_ms)
            waited += 1
            if client == "quick":
                waits.append(waited)
                waited = 0
        assert max(waits) <= 1 + 3 * len(floods), seed


def test_clients_that_wait_for_their_answers_get_equal_time():
    turns, used_ms = CallTurns(), {"dear": 0, "cheap": 0, "third": 0}
    for client, took_ms in zip(used_ms, (3, 0.1, 1), strict=True):
        turns.add(client, took_ms)
    for _ in range(3_000):
        client, took_ms = turns.pop()
        used_ms[client] += took_ms
        turns.charge(client, took_ms, 0)
        turns.add(client, took_ms)
    assert max(used_ms.values()) < 2 * min(used_ms.values())


@pytest.mark.parametrize("took_ms", [0.02, 0.3, 3])
def test_a_flood_gets_its_share_of_the_time_in_short_stretches(took_ms):
    turns, now_ms, stretches_ms = CallTurns(), 0, []
    while now_ms < 1_000:
        began_ms = now_ms
        while turns.pause_ms(now_ms) <= 0:
            turns.charge("flood", took_ms, now_ms)
            now_ms += took_ms
        stretches_ms.append(now_ms - began_ms)
        now_ms += max(turns.pause_ms(now_ms), 1) + 1e-9
    assert sum(stretches_ms) / now_ms == pytest.approx(SHARE, abs=0.01)
    assert stretches_ms[0] == pytest.approx(SAVED_MS_MAX / (1 - SHARE), abs=took_ms * 1.01)
    assert max(stretches_ms) == pytest.approx(stretches_ms[0])


def test_a_heavy_function_is_skipped_for_its_client_alone():
    heavy = HeavyCalls()
    heavy.note("client", b"f", 3, 0)
    assert not heavy.is_expected("client", b"g", 0)
    assert not heavy.knows("other")
    skipped = [heavy.is_expected("client", b"f", 0) for _ in range(SKIPPED_CALLS + 1)]
    assert skipped == [True] * SKIPPED_CALLS + [False]


def test_a_client_with_ever_new_heavy_functions_wastes_only_its_share():
    heavy, wasted_ms = HeavyCalls(), 0
    for now_ms in range(100_000):
        function = now_ms.to_bytes(4)
        if not heavy.is_expected("client", function, now_ms):
            heavy.note("client", function, 3, now_ms)
            wasted_ms += 3
    assert 0.9 < wasted_ms / (1_000 * WASTED_PERCENT) < 1.1
    assert not heavy.is_expected("client", b"light", 101_000)
