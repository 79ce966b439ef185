"""Batches pause while a block is late, but only once and not for long."""

from __future__ import annotations

from quarkparsec.gateway.intake import Intake
from quarkparsec.limits import INTAKE_FREE_TRANSACTIONS, INTAKE_PAUSE_MS, INTAKE_TURN_MS
from quarkparsec.types import Epoch

HEAD = Epoch(7)
START_MS = 50_000
LATE_MS = START_MS + INTAKE_TURN_MS


def _after(accepted: int) -> Intake:
    intake = Intake()
    assert intake.pause_ms(START_MS, HEAD) == 0
    intake.accepted(accepted)
    return intake


def test_batches_get_in_until_the_next_block_is_late() -> None:
    intake = _after(10_000)
    assert intake.pause_ms(LATE_MS - 1, HEAD) == 0
    assert intake.pause_ms(LATE_MS, HEAD) == INTAKE_PAUSE_MS
    assert intake.pause_ms(LATE_MS + 30, HEAD) == INTAKE_PAUSE_MS - 30


def test_a_block_ends_the_pause_and_begins_another_turn() -> None:
    intake, following = _after(10_000), Epoch(HEAD + 1)
    assert intake.pause_ms(LATE_MS, following) == 0
    assert intake.pause_ms(LATE_MS + INTAKE_TURN_MS, following) == 0
    intake.accepted(10_000)
    assert intake.pause_ms(LATE_MS + INTAKE_TURN_MS, following) == INTAKE_PAUSE_MS


def test_a_chain_without_blocks_has_one_pause() -> None:
    intake = _after(10_000)
    for waited_ms in range(INTAKE_PAUSE_MS, 10 * INTAKE_PAUSE_MS, 10):
        assert intake.pause_ms(LATE_MS + waited_ms, HEAD) == 0


def test_a_few_transactions_never_pause() -> None:
    intake = _after(INTAKE_FREE_TRANSACTIONS - 1)
    assert intake.pause_ms(LATE_MS, HEAD) == 0
    intake.accepted(1)
    assert intake.pause_ms(LATE_MS, HEAD) > 0
