"""Transactions that may never pay are offered by the unpaid time that they have had, and not by their tips."""

from __future__ import annotations

from msgspec.structs import replace

from quarkparsec.shard.candidate import HEAVY_GAS_MIN, REPEATED_MISSES
from quarkparsec.shard.txpool.pool import HEAVY_CANDIDATES_MAX, Pool
from quarkparsec.types import Recipient, Wei
from quarkparsec.wire.borrowing import Need
from tests.shard.txpool.test_pool import ALICE, BOB, CAROL, KEY, RULES, add, signed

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


def test_the_one_that_has_had_the_least_unpaid_time_comes_first_whatever_the_others_offer():
    pool = Pool(RULES)
    for sender, price, took_ms in ((ALICE, 900, 40), (BOB, 500, 300), (CAROL, 2, 10)):
        miss(pool, call(pool, sender, price=price), took_ms)
    assert ranked(pool) == [CAROL, ALICE, BOB]


def test_one_that_has_had_much_unpaid_time_is_first_after_as_many_runs_of_others():
    pool = Pool(RULES)
    miss(pool, call(pool, ALICE), 20)
    other, firsts = call(pool, BOB), []
    for _ in range(30):
        miss(pool, other, 0)
        firsts.append(ranked(pool)[0])
    assert firsts == [BOB] * 19 + [ALICE] * 11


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


def test_a_replacement_keeps_the_unpaid_time():
    pool = Pool(RULES)
    miss(pool, call(pool, ALICE), 300)
    miss(pool, call(pool, BOB), 10)
    call(pool, ALICE, price=900)
    assert ranked(pool) == [BOB, ALICE]
