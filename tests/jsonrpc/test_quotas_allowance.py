"""The budget of a client."""

import random

from quarkparsec.jsonrpc.limits import (
    RPC_BODY_BYTES_MAX,
    RPC_BUDGET_PER_SECOND,
    RPC_BUDGET_SECONDS,
    RPC_BYTES_PER_UNIT,
    RPC_RESPONSE_BYTES_MAX,
)
from quarkparsec.jsonrpc.quotas import RateLimiter

RATE = RPC_BUDGET_PER_SECOND
SAVED = RATE * RPC_BUDGET_SECONDS


def test_a_quiet_client_may_spend_what_it_saved_and_as_much_in_advance() -> None:
    rate_limiter = RateLimiter()
    assert rate_limiter.spend(SAVED, 5_000)
    assert rate_limiter.debt_ms(5_000) == 0
    assert rate_limiter.spend(SAVED, 5_000)
    assert not rate_limiter.spend(1, 5_000)


def test_a_debt_is_paid_with_time() -> None:
    rate_limiter = RateLimiter()
    rate_limiter.spend(SAVED + RATE // 2, 0)
    assert rate_limiter.debt_ms(0) == 500
    assert rate_limiter.debt_ms(200) == 300
    assert rate_limiter.debt_ms(500) == 0


def test_nobody_saves_more_than_the_bucket_holds() -> None:
    rate_limiter = RateLimiter()
    assert not rate_limiter.spend(2 * SAVED + 1, 10**9)
    assert rate_limiter.spend(2 * SAVED, 10**9)


def test_a_refused_request_costs_nothing() -> None:
    rate_limiter = RateLimiter()
    assert not rate_limiter.spend(2 * SAVED + 1, 0)
    assert rate_limiter.spend(2 * SAVED, 0)


def test_bytes_are_paid_for_from_the_upper_half_only() -> None:
    rate_limiter = RateLimiter()
    half_bytes = SAVED // 2 * RPC_BYTES_PER_UNIT
    assert not rate_limiter.spend_bytes(half_bytes + 1, 0)
    assert rate_limiter.spend_bytes(half_bytes, 0)
    assert not rate_limiter.spend_bytes(1, 0)
    assert rate_limiter.spend(SAVED // 2, 0)


def test_a_client_without_a_budget_pays_nothing() -> None:
    rate_limiter = RateLimiter(per_second=0)
    assert rate_limiter.spend(10**12, 0)
    assert rate_limiter.spend_bytes(10**12, 0)
    assert rate_limiter.debt_ms(0) == 0


def test_a_small_budget_can_afford_the_largest_request_and_answer() -> None:
    assert RateLimiter(200).spend_bytes(RPC_BODY_BYTES_MAX + RPC_RESPONSE_BYTES_MAX, 0)


def test_limiters_that_share_a_ledger_decide_like_a_single_one() -> None:
    ledger, alone, chance = [0.0] * 4, RateLimiter(), random.Random(1)
    sharing = [RateLimiter(RATE, ledger, column) for column in range(3)]
    at_ms, outcomes = 10**10, set()
    for _ in range(2_000):
        at_ms += chance.choice((0, 1, 50, 50, 50, 5_000))
        cost = chance.randrange(SAVED)
        outcomes.add(is_paid := alone.spend(cost, at_ms))
        assert chance.choice(sharing).spend(cost, at_ms) == is_paid
        assert chance.choice(sharing).debt_ms(at_ms) == alone.debt_ms(at_ms)
    assert outcomes == {True, False}
