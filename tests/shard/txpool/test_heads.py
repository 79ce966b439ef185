"""The index of heads answers as a scan of all senders would, and its work doesn't grow with the backlog."""

import random
import sys
from collections import Counter
from contextlib import suppress

import pytest
from msgspec.structs import replace

from quarkparsec.errors import Rejected
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.shard.candidate import Kind, Stage, kind_of
from quarkparsec.shard.txpool import heads, tip_order
from quarkparsec.shard.txpool.debts import Debts
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.wire.epoch import Work
from tests.plants import Symptom, expect
from tests.serializability.violation import blame
from tests.shard.txpool.senders import RICH, RULES, add, signed

SENDERS = [bytes((number,)) * 20 for number in range(1, 40)]


def scanned_candidates(pool, base_fee, count_max):
    """The order of `Pool.candidates` by its docstring: again and again, the best of all senders' next ones."""
    queues = [queue.pending for queue in runnable(pool, base_fee)]
    firsts = [pending[0] for pending in queues if pending[0].candidate.is_ranked]
    ranks, taken = pool._ranking.ranks(firsts, pool._heads.stuck, Debts()), [0] * len(queues)
    left, gas, chosen = [count_max, count_max // 2, min(count_max, 64), 256], Counter(), []

    def offer(number):
        pending, index = queues[number], taken[number]
        item, head = pending[index], pending[0].candidate
        call, is_apart = item.transaction, head.needs_turn or (head.is_ranked and not index)
        kind = Kind.IN_TURN if is_apart else kind_of(call)
        tip = min(call.max_priority_fee_per_gas, call.max_fee_per_gas - base_fee)
        if head.is_ranked:
            tip = 0 if index else 2**257 - ranks[item.hash]
        is_flood = kind in (Kind.LIGHT, Kind.HEAVY) and gas[call.to] >= count_max * 21_000 // 2
        is_offered = left[kind] and call.max_fee_per_gas >= base_fee
        return is_offered and (-tip, is_flood, item.sequence, number, kind, item)

    while left[Kind.PAYMENT]:
        open_ones = [n for n, pending in enumerate(queues) if taken[n] < len(pending)]
        if not (offers := list(filter(None, map(offer, open_ones)))):
            break
        *_, number, kind, item = min(offers)
        chosen.append(item.hash)
        left[kind], taken[number] = left[kind] - 1, taken[number] + 1
        gas[item.transaction.to] += item.transaction.gas_limit * (kind in (Kind.LIGHT, Kind.HEAVY))
    return chosen


def runnable(pool, base_fee):
    return [q for q in pool._accounts.values() if pool._heads.work_of(q, base_fee) > Work.PATIENT]


def check(pool, base_fee, count_max, shard_count):
    queues, by_half = list(pool._accounts.values()), [0, 0]
    for queue in runnable(pool, base_fee):
        by_half[bool(queue.pending[0].transaction.origin_key & shard_count)] += len(queue.pending)
    work = max([pool._heads.work_of(queue, base_fee) for queue in queues], default=Work.NONE)
    expected = work, tuple(by_half), sum(len(queue.queued) for queue in queues)
    found = pool.work(base_fee), pool.runnable_by_half(base_fee, shard_count), pool.count_queued()
    chosen = pool.candidates(base_fee, count_max)
    if found != expected or [it.hash for it in chosen] != scanned_candidates(
        pool, base_fee, count_max
    ):
        blame(f"the index differs from a scan at a base fee of {base_fee}")
    return chosen


def play(seed):
    dice, pool, nonces = random.Random(seed), Pool(RULES), Counter()
    prices, gas_limits = dice.choice(((100,), range(90, 130))), (21_000, 90_000, 90_000, 600_000)
    for _ in range(40):
        for sender in dice.choices(SENDERS, k=dice.choice((0, 5, 30))):
            nonce = (pool.pending_nonce(sender) or nonces[sender]) + dice.choice(
                (0, 0, 0, 0, 1, -1)
            )
            tip, gas = dice.choice((1, 1, 5, 20)), dice.choice(gas_limits)
            call = signed(sender, max(0, nonce), dice.choice(prices), tip, gas)
            with suppress(Rejected):
                add(pool, replace(call, to=dice.choice(SENDERS[:3])), nonces[sender])
        chosen = check(
            pool,
            dice.choice((80, 80, 95, 101, 120)),
            dice.choice((4, 16, 60)),
            dice.choice((1, 2)),
        )
        for item in chosen[: dice.choice((0, 3, 60))]:
            nonces[item.sender] = item.nonce + 1
            pool.update(item.sender, item.nonce + 1, RICH)
        some = dice.sample(list(pool), min(len(pool), 3))
        learned = [
            replace(it.candidate, stage=dice.choice([*Stage][:4]), misses=1) for it in some[:1]
        ]
        pool.follow({}, (), learned, frozenset(item.hash for item in some[1:2]))
        if some and dice.random() < 0.2:
            pool.drop(some[-1].hash)
        elif some and dice.random() < 0.1:
            pool.clear(some[-1].sender)
        if dice.random() < 0.03:
            pool.clear(None)


@pytest.mark.parametrize("stale_max", [0, 1_024])
@pytest.mark.parametrize("seed", range(15))
def test_a_random_pool_answers_as_a_scan_would(seed, stale_max, monkeypatch):
    monkeypatch.setattr(tip_order, "_STALE_ENTRIES_MAX", stale_max)
    play(seed)


@pytest.mark.parametrize(
    "plant",
    [
        (heads.Heads, "_index_fee_cap"),
        (tip_order.TipOrder, "_put_back"),
        (heads.Heads, "_replace_runnable_head"),
    ],
    ids=["the base fee is ignored", "a block takes the heads away", "no head is offered"],
)
def test_random_pools_find_a_mistake_in_the_index(plant, monkeypatch):
    monkeypatch.setattr(*plant, lambda *_: None)
    expect(Symptom("the index differs from a scan"), play, range(15))


def lines_of_a_block(backlog):
    """The lines of Python that the pool runs for a small block and a report, behind a flood of calls."""
    pool, lines = Pool(RULES, DEFAULT_LIMITS), Counter()
    for number in range(1, backlog + 1):
        add(pool, signed(number.to_bytes(20), price=1_000 + number, tip=1, gas_limit=90_000))

    def block(base_fee):
        for item in pool.candidates(base_fee, 40):
            pool.update(item.sender, 1, RICH)
        return (
            pool.work(base_fee),
            pool.runnable_by_half(base_fee, 1),
            pool.longest_runnable(base_fee),
        )

    def trace(_, event, __):
        lines[event] += 1
        return trace

    block(1_030)
    before = sys.gettrace()
    sys.settrace(trace)
    try:
        block(1_031)
    finally:
        sys.settrace(before)
    return lines["line"]


def test_a_block_costs_no_more_behind_a_long_backlog():
    assert 0 < lines_of_a_block(5_000) <= lines_of_a_block(200)
