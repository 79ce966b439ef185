"""Batches pause while a block is late, but only once and not for long."""

from __future__ import annotations

from quarkparsec.gateway.intake import Intake
from quarkparsec.limits import INTAKE_FREE_TRANSACTIONS, INTAKE_PAUSE_MS, INTAKE_TURN_MS
from quarkparsec.types import Epoch

HEAD = Epoch(7)
START_MS = 50_000
LATE_MS = START_MS + INTAKE_TURN_MS


def _flooded() -> Intake:
    intake = Intake()
    assert intake.take(START_MS, HEAD, INTAKE_FREE_TRANSACTIONS) == 0
    return intake


def test_batches_get_in_until_the_next_block_is_late() -> None:
    intake = _flooded()
    assert intake.take(LATE_MS - 1, HEAD, 10_000) == 0
    assert intake.take(LATE_MS, HEAD, 1) == INTAKE_PAUSE_MS
    assert intake.take(LATE_MS + 30, HEAD, 1) == INTAKE_PAUSE_MS - 30


def test_a_block_ends_the_pause_and_begins_another_turn() -> None:
    intake = _flooded()
    assert intake.take(LATE_MS, Epoch(HEAD + 1), INTAKE_FREE_TRANSACTIONS) == 0
    assert intake.take(LATE_MS + INTAKE_TURN_MS - 1, Epoch(HEAD + 1), 1) == 0
    assert intake.take(LATE_MS + INTAKE_TURN_MS, Epoch(HEAD + 1), 1) == INTAKE_PAUSE_MS


def test_a_chain_without_blocks_has_one_pause() -> None:
    intake = _flooded()
    for waited_ms in range(INTAKE_PAUSE_MS, 10 * INTAKE_PAUSE_MS, 10):
        assert intake.take(LATE_MS + waited_ms, HEAD, 100) == 0


def test_a_few_transactions_never_pause() -> None:
    intake = Intake()
    assert intake.take(START_MS, HEAD, INTAKE_FREE_TRANSACTIONS - 1) == 0
    assert intake.take(LATE_MS, HEAD, 1) == 0
    assert intake.take(LATE_MS, HEAD, 1) > 0
