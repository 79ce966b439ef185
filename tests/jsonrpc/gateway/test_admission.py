"""Batches pause while a block is late, but only once and not for long."""

from quarkparsec.jsonrpc.gateway.admission import Backpressure
from quarkparsec.limits import (
    BACKPRESSURE_FREE_TRANSACTIONS,
    BACKPRESSURE_INTAKE_MS,
    BACKPRESSURE_PAUSE_MS,
)
from quarkparsec.types import Epoch

HEAD = Epoch(7)
START_MS = 50_000
LATE_MS = START_MS + BACKPRESSURE_INTAKE_MS


def _after(accepted: int) -> Backpressure:
    backpressure = Backpressure()
    assert backpressure.pause_ms(START_MS, HEAD) == 0
    backpressure.accepted(accepted)
    return backpressure


def test_batches_get_in_until_the_next_block_is_late() -> None:
    backpressure = _after(10_000)
    assert backpressure.pause_ms(LATE_MS - 1, HEAD) == 0
    assert backpressure.pause_ms(LATE_MS, HEAD) == BACKPRESSURE_PAUSE_MS
    assert backpressure.pause_ms(LATE_MS + 30, HEAD) == BACKPRESSURE_PAUSE_MS - 30


def test_a_block_that_the_master_plans_later_is_late_that_much_later() -> None:
    backpressure = _after(10_000)
    assert backpressure.pause_ms(LATE_MS + 99, HEAD, backlog_ms=100) == 0
    assert backpressure.pause_ms(LATE_MS + 100, HEAD, backlog_ms=100) == BACKPRESSURE_PAUSE_MS


def test_a_block_ends_the_pause_and_begins_another_turn() -> None:
    backpressure, following = _after(10_000), Epoch(HEAD + 1)
    assert backpressure.pause_ms(LATE_MS, following) == 0
    assert backpressure.pause_ms(LATE_MS + BACKPRESSURE_INTAKE_MS, following) == 0
    backpressure.accepted(10_000)
    assert (
        backpressure.pause_ms(LATE_MS + BACKPRESSURE_INTAKE_MS, following) == BACKPRESSURE_PAUSE_MS
    )


def test_a_chain_without_blocks_has_one_pause() -> None:
    backpressure = _after(10_000)
    for waited_ms in range(BACKPRESSURE_PAUSE_MS, 10 * BACKPRESSURE_PAUSE_MS, 10):
        assert backpressure.pause_ms(LATE_MS + waited_ms, HEAD) == 0


def test_a_few_transactions_never_pause() -> None:
    backpressure = _after(BACKPRESSURE_FREE_TRANSACTIONS - 1)
    assert backpressure.pause_ms(LATE_MS, HEAD) == 0
    backpressure.accepted(1)
    assert backpressure.pause_ms(LATE_MS, HEAD) > 0
