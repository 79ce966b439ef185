"""Lane 2 with messages that are reordered, lost and repeated at random.

After every round, `FourShards` checks the properties that must always hold: the exact supply, each block's replay,
and that each transaction is executed at most once.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quarkparsec.chain.legs import ExecutionLeg, WriteSet
from tests.shard.four_shards import ETHER, PRICE, contract_at, sign
from tests.shard.lanes.tickets.intents import (
    NETWORKS,
    TURNS,
    WALLETS,
    WISHES,
    Intent,
    fresh,
    signed,
)
from tests.shard.rounds import RoundResult

pytestmark = pytest.mark.slow

QUARTER: Final = settings(max_examples=settings().max_examples // 4)
"""For rounds with many transactions."""


def check_legs(settled: RoundResult) -> None:
    """The shards' blocks agree: each ticket has one call, and other shards adopt only what the call has borrowed."""
    calls = {leg.ticket: leg for leg in settled.calls}
    assert len(calls) == len(settled.calls)
    adopted = set()
    for leg in settled.write_sets:
        call = calls[leg.ticket]
        assert leg.position == call.position
        for copy in leg.returned:
            assert copy.recipient in {lent.recipient for lent in call.borrowed}
            assert (leg.ticket, copy.recipient) not in adopted
            adopted.add((leg.ticket, copy.recipient))
    for built in settled.blocks.values():
        places = [(leg.position, leg.ticket) for leg in built.block.legs.tickets]
        assert places == sorted(places)


@TURNS
@given(WISHES, NETWORKS)
def test_every_transaction_is_executed_at_most_once_on_a_faulty_network(
    turn: int | None, intents: Sequence[Intent], network: tuple[int, float, float]
) -> None:
    shards = fresh()
    seed, lost, repeated = network
    candidates = signed(shards, intents)
    settled = shards.run(*candidates, random=Random(seed), lost=lost, repeated=repeated, turn=turn)
    check_legs(settled)
    done = dict.fromkeys((wallet.recipient for wallet in WALLETS), 0)
    for candidate in candidates:
        done[candidate.transaction.sender] += len(settled.places(candidate.transaction))
    assert {who: shards.nonce(who) for who in done} == done
    assert sum(done.values()) == len(candidates), "without a time limit, none is left"
    assert settled.invalid == []


@TURNS
@given(WISHES, NETWORKS, st.integers(0, 4_000))
def test_no_transaction_is_half_done_when_a_lane_runs_out_of_time(
    turn: int | None,
    intents: Sequence[Intent],
    network: tuple[int, float, float],
    deadline_ms: int,
) -> None:
    shards = fresh()
    seed, lost, repeated = network
    candidates = signed(shards, intents)
    settled = shards.run(
        *candidates,
        random=Random(seed),
        lost=lost,
        repeated=repeated,
        deadline_ms=deadline_ms,
        turn=turn,
    )
    check_legs(settled)
    left = [each for each in candidates if not settled.places(each.transaction)]
    again = shards.run(*left, turn=turn)
    check_legs(again)
    assert again.invalid == settled.invalid == []


@TURNS
@QUARTER
@given(st.integers(0, 2**32), st.sampled_from([0.0, 0.3]))
def test_a_hot_contract_serves_all_callers_in_one_epoch(
    turn: int | None, seed: int, repeated: float
) -> None:
    shards = fresh()
    hot = contract_at(2, 2)
    calls = [sign(wallet, nonce, hot) for wallet in WALLETS for nonce in (0, 1)]
    settled = shards.run(*calls, random=Random(seed), repeated=repeated, turn=turn)
    receipts = [settled.done(call).receipt for call in calls]
    assert [receipt.status for receipt in receipts] == [1] * len(calls)
    assert shards.slot(hot, 0) == len(calls)
    assert shards.balance(hot) == ETHER - 5 * len(calls)


@TURNS
@QUARTER
@given(st.integers(0, 2**32))
def test_without_losses_every_transaction_is_executed_in_one_epoch(
    turn: int | None, seed: int
) -> None:
    """Calls in a circle: each one pays a sender whose own call is in progress."""
    shards = fresh()
    calls = [sign(WALLETS[index], 0, contract_at((index + 1) % 4, 2)) for index in range(8)]
    settled = shards.run(*calls, random=Random(seed), turn=turn)
    used = {call.sender: settled.done(call).receipt.gas_used for call in calls}
    paid = [WALLETS[3 * ((index + 1) % 4) % 8].recipient for index in range(8)]
    for wallet in WALLETS:
        who = wallet.recipient
        assert shards.balance(who) == ETHER + 5 * paid.count(who) - used[who] * PRICE


def test_the_wishes_cover_every_kind_of_leg() -> None:
    shards = fresh()
    intents = [("send", 0, 1), ("deploy", 0, 1), ("create", 1, 3)]
    settled = shards.run(*signed(shards, intents))
    kinds = {type(leg) for built in settled.blocks.values() for leg in built.block.legs.tickets}
    assert kinds == {ExecutionLeg, WriteSet}
