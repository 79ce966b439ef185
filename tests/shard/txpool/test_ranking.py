"""Transactions that may never pay are offered by the unpaid time that they have had, and not by their tips."""

from __future__ import annotations

from msgspec.structs import replace

from quarkparsec.shard.candidate import HEAVY_GAS_MIN, REPEATED_MISSES
from quarkparsec.shard.txpool.pool import HEAVY_CANDIDATES_MAX, Pool
from quarkparsec.types import Recipient, Wei
from quarkparsec.wire.borrowing import Need
from tests.shard.txpool.senders import ALICE, BOB, CAROL, KEY, RULES, add, signed

POPULAR, OTHER = Recipient(b"\xa1" * 20), Recipient(b"\xa2" * 20)


def call(pool: Pool, sender, to=POPULAR, gas_limit=HEAVY_GAS_MIN, price=100):
    transaction = replace(signed(sender, price=price, gas_limit=gas_limit), to=to)
    add(pool, transaction)
    return transaction.hash


def miss(pool: Pool, name, took_ms: int) -> None:
    """A block has abandoned runs of a transaction."""
    known = pool.find(name).candidate
    misses, unpaid_ms = known.misses + REPEATED_MISSES, known.unpaid_ms + took_ms
    pool.follow(
        {}, (), [replace(known, needs=(Need(BOB, KEY),), misses=misses, unpaid_ms=unpaid_ms)]
    )


def ranked(pool: Pool) -> list[Recipient]:
    return [each.sender for each in pool.candidates(Wei(1), 1_000) if each.candidate.is_ranked]


def with_hogs(count: int) -> tuple[Pool, list]:
    """A pool in which so many calls with high tips have had three runs each, one after the other."""
    pool = Pool(RULES)
    names = [
        call(pool, Recipient(b"\x77" * 19 + bytes((each,))), price=900) for each in range(count)
    ]
    for name in names * 3:
        miss(pool, name, 300)
    return pool, names


def test_a_call_with_little_unpaid_time_overtakes_those_that_have_had_much_whatever_they_offer():
    pool, _ = with_hogs(30)
    miss(pool, call(pool, CAROL, OTHER, price=2), 10)
    assert CAROL in ranked(pool)[:3]


def test_a_stream_of_new_calls_overtakes_one_with_much_unpaid_time_only_for_a_while():
    pool = Pool(RULES)
    others = [call(pool, each) for each in (BOB, CAROL)]
    for each in others:
        miss(pool, each, 1)
    miss(pool, call(pool, ALICE), 10_000)
    firsts = []
    for each in others * 3:
        miss(pool, each, 1)
        firsts.append(ranked(pool)[0])
    assert firsts[0] != ALICE
    assert firsts[-3:] == [ALICE] * 3


def test_a_crowd_at_a_contract_whose_calls_keep_missing_keeps_no_other_heavy_call_out():
    pool = Pool(RULES)
    crowd = [Recipient(b"\x77" * 19 + bytes((each,))) for each in range(2 * HEAVY_CANDIDATES_MAX)]
    names = [call(pool, each, price=900) for each in crowd]
    call(pool, ALICE, OTHER, price=2)
    call(pool, BOB, gas_limit=HEAVY_GAS_MIN - 1, price=2)
    assert ALICE not in [each.sender for each in pool.candidates(Wei(1), 1_000)]
    miss(pool, names[0], 10)
    assert ranked(pool) == [*crowd[1:], crowd[0]]
    assert [each.sender for each in pool.candidates(Wei(1), 1_000)][-2:] == [ALICE, BOB]


def test_a_replacement_stays_ranked_and_keeps_the_unpaid_time():
    pool = Pool(RULES)
    miss(pool, call(pool, ALICE), 300)
    replacement = pool.find(call(pool, ALICE, price=900)).candidate
    assert (replacement.is_ranked, replacement.unpaid_ms) == (True, 300)
