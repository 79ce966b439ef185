"""The last minute's sums are right, end after a minute, and take bounded memory."""

import tracemalloc

from quarkparsec.root.load.advice import ROWS_MAX
from quarkparsec.root.load.minute import (
    BUCKET_MS,
    CONTRACTS_MAX,
    SLOTS_MAX,
    WINDOW_MS,
    LastMinute,
    Period,
)
from quarkparsec.wire.load import OTHER_CONTRACTS, BusyContract, BusySlot, Tally
from tests.root.load.scenes import COIN, COUNTER, POOL, TREASURY, Scene, calls

ENTRY = COIN + b"\xee" * 32


def test_a_row_has_its_calls_its_shards_and_its_hottest_slot():
    tallies = {
        0: [calls(0.4, contract=OTHER_CONTRACTS), calls(0.01, slot=COUNTER)],
        1: [calls(0.02, contract=POOL)],
        3: [calls(0.1, slot=ENTRY, holder=TREASURY), calls(0.2)],
    }
    report = Scene().run(1, tallies, payments=5).report()
    assert report.contracts == (
        BusyContract(COIN, 1_240, 310_000, (0, 3), BusySlot(ENTRY, TREASURY, 100_000)),
        BusyContract(POOL, 80, 20_000, (1,), None),
        BusyContract(OTHER_CONTRACTS, 1_600, 400_000, (0,), None),
    )
    assert report.payments == 20


def test_calls_are_forgotten_after_a_minute_even_without_epochs():
    scene = Scene().run(1, {0: [calls(0.5)]})
    scene.now_ms += 30_000
    scene.run(1, {0: [calls(0.1, contract=POOL)]})
    scene.now_ms += 28_000
    assert [each.contract for each in scene.report().contracts] == [COIN, POOL]
    scene.now_ms += 2_000
    assert [each.contract for each in scene.report().contracts] == [POOL]
    scene.now_ms += 30_000
    assert scene.report().contracts == ()


def crowd(scene, seconds):
    """In each epoch, the coin and 100 contracts that are never seen again, each with a slot and a holder."""
    for _ in range(seconds):
        names = [(scene.now_ms + n).to_bytes(20) for n in range(100)]
        small = [calls(0.001, contract=it, slot=it + bytes(32), holder=it) for it in names]
        scene.run(1, {0: [*small, calls(0.01, slot=COUNTER)]}, epoch_ms=1_000)


def test_small_contracts_become_one_row_and_lose_no_calls():
    scene = Scene()
    crowd(scene, 5)
    first, *_, last = rows = scene.report().contracts
    assert len(rows) == ROWS_MAX + 1
    assert (first.contract, first.calls, first.slot.key) == (COIN, 50, COUNTER)
    assert last.contract == OTHER_CONTRACTS
    assert sum(each.calls for each in rows) == 550


def test_a_second_has_a_bounded_size():
    scene = Scene()
    crowd(scene, 1)
    second = scene.minute.whole(scene.now_ms)
    assert len(second.contracts) == CONTRACTS_MAX + 1
    assert len(second.holders) <= len(second.slots_us) == SLOTS_MAX


def test_the_second_minute_takes_no_more_memory_than_the_first():
    scene = Scene(slaves=1)
    tracemalloc.start()
    try:
        crowd(scene, 60)
        first, _ = tracemalloc.get_traced_memory()
        crowd(scene, 60)
        second, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert second < 1.2 * first


def test_a_bucket_covers_less_than_a_second_and_counts_for_less_than_a_minute():
    minute = LastMinute(0)
    for now_ms in (0, BUCKET_MS - 1, BUCKET_MS):
        minute.add(now_ms, {})
    assert [minute.whole(WINDOW_MS - earlier).epochs for earlier in (1, 0)] == [3, 1]


def test_a_period_keeps_exactly_so_many_contracts_and_slots():
    for contracts_max, slots_max in (3, 3), (2, 3), (3, 2):
        period = Period()
        for contract in (COIN, POOL, TREASURY):
            period.count(0, Tally(contract, contract + bytes(32), 0, 1, 100))
        period.trim(contracts_max, slots_max)
        assert len(period.contracts.keys() - {OTHER_CONTRACTS}) == contracts_max
        assert (len(period.slots_us), period.time_us) == (slots_max, 300)


def test_a_burst_is_judged_over_two_seconds_and_no_more():
    scene = Scene().run(2, {0: [calls(0.8)]}, epoch_ms=1_000)
    scene.run(3, {0: [calls(0.1)]}, epoch_ms=1_000)
    assert scene.minute.busiest(scene.now_ms).span_ms == 2_000
