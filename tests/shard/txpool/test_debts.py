"""Unpaid time is charged to senders and to the contracts that they share, and debtors can be paused."""

import pytest
from msgspec.structs import replace

from quarkparsec.shard.candidate import PAYMENT_GAS_MAX
from quarkparsec.shard.txpool.debts import (
    DEBT_MS_MIN,
    FORGIVEN_FACTOR,
    PAID_RUNS,
    Costs,
    Debts,
    cost_ms,
)
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.types import Wei
from tests.shard.txpool.senders import RULES, add, signed

COSTLY, OTHER = b"\xa1" * 20, b"\xa2" * 20


def call(sender, to=COSTLY, nonce=0, gas_limit=PAYMENT_GAS_MAX + 1, price=100):
    transaction = signed(sender.to_bytes(20), nonce=nonce, price=price, gas_limit=gas_limit)
    return replace(transaction, to=to)


def charged(*costs_ms, debts=None):
    """The debts after a round in which the senders 1, 2, … have had these costs."""
    costs = Costs(debts := debts or Debts())
    for sender, ms in enumerate(costs_ms, 1):
        costs.note(call(sender), ms)
    debts.add(costs)
    return debts


def test_a_fee_covers_three_times_the_last_run():
    assert [cost_ms(spent_ms, 2) for spent_ms in (5, 2 * PAID_RUNS, 7)] == [-1, 0, 1]
    assert cost_ms(5, None) == 5


@pytest.mark.parametrize(("ms", "owes"), [(DEBT_MS_MIN, True), (DEBT_MS_MIN - 0.01, False)])
def test_a_debtor_has_the_least_debt_and_only_its_time_is_reported(ms, owes):
    costs = Costs(debts := Debts())
    costs.note(call(1), ms)
    assert bool(costs.unpaid_ms) == owes
    debts.add(costs)
    assert debts.has_debtors == debts.is_debtor(call(1, OTHER)) == owes


def test_small_costs_add_up_and_later_fees_repay_them_but_buy_no_credit():
    debts = charged(-100, debts=charged(1.5, debts=charged(1.5)))
    assert not debts.has_debtors
    assert charged(1.5, debts=charged(1.5, debts=debts)).is_debtor(call(1, OTHER))


@pytest.mark.parametrize(("more_ms", "owes"), [(0, False), (0.08, True)])
def test_a_round_that_pays_for_itself_forgives_most_of_a_senders_debt(more_ms, owes):
    debts = charged(-0.005, debts=charged(DEBT_MS_MIN * FORGIVEN_FACTOR + more_ms))
    assert debts.is_debtor(call(1)) == owes


def test_a_cheap_call_beside_a_costly_one_forgives_nothing():
    costs = Costs(debts := charged(2 * DEBT_MS_MIN))
    costs.note(call(1), 0.1)
    costs.note(call(1), -0.2)
    debts.add(costs)
    assert debts.is_debtor(call(1))


@pytest.mark.parametrize(("honest", "is_shared"), [(2, True), (3, False)])
def test_new_senders_share_a_contracts_debt_only_if_most_callers_were_costly(honest, is_shared):
    debts = charged(50, 50, 50, *[-0.1] * honest)
    assert debts.is_debtor(call(99)) == is_shared
    assert not debts.is_debtor(call(99, OTHER))


@pytest.mark.parametrize(("callers", "is_shared"), [(7, False), (8, True)])
def test_a_crowd_gains_nothing_by_dividing_a_contracts_cost(callers, is_shared):
    assert charged(*[DEBT_MS_MIN / 8] * callers).is_debtor(call(99)) == is_shared


def test_a_round_of_honest_callers_clears_a_contract_but_not_its_costly_sender():
    debts = charged(0, -0.1, debts=charged(50))
    assert [debts.is_debtor(call(sender)) for sender in (1, 99)] == [True, False]


def test_a_debtors_payment_is_never_held():
    assert not charged(50).is_debtor(call(1, gas_limit=PAYMENT_GAS_MAX))


def test_debts_are_forgiven_step_by_step():
    debts, owes = charged(DEBT_MS_MIN * FORGIVEN_FACTOR), []
    for _ in range(2):
        debts.forgive()
        owes.append(debts.is_debtor(call(1)))
    assert owes == [True, False]


@pytest.mark.parametrize("costs_ms", [(50,) * 30, (50,)], ids=["senders", "a contract"])
def test_paused_debtors_take_no_place_from_others_whatever_they_offer(costs_ms):
    pool, debts = Pool(RULES), charged(*costs_ms)
    to = COSTLY if len(costs_ms) == 1 else OTHER
    held = [call(sender, to, nonce, price=900) for sender in range(1, 31) for nonce in (0, 1)]
    honest = [call(sender, OTHER) for sender in range(50, 55)]
    for each in held + honest:
        add(pool, each)

    def offered(**options):
        return [it.transaction for it in pool.candidates(Wei(1), 10, debts=debts, **options)]

    assert offered(takes_debtors=False) == offered(takes_debtors=False) == honest
    assert [each in held for each in offered()] == [True] * 5
