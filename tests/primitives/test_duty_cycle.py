"""Work only takes its share of the time."""

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.primitives.duty_cycle import (
    DUTY_PAUSE_MS_MAX,
    DUTY_PAUSE_MS_MIN,
    SAVED_MS_MAX,
    DutyCycle,
    rest_s,
)

PERCENT = 10
SHARE = PERCENT / 100


def test_constant_work_includes_long_pauses() -> None:
    duty, now_ms, worked_ms = DutyCycle(0, PERCENT), 0.0, 0.0
    for _ in range(10_000):
        worked_ms += 0.1
        now_ms += 0.1
        now_ms += duty.rest_ms(0.1, now_ms)
    assert 0.9 * SHARE < worked_ms / now_ms < 1.1 * SHARE


def test_unused_time_is_saved_up_to_a_limit() -> None:
    duty = DutyCycle(0, PERCENT)
    assert duty.rest_ms(SAVED_MS_MAX, 10**9) == 0
    assert duty.rest_ms(1, 10**9) == 1 / SHARE


@given(st.lists(st.tuples(st.floats(0, 20), st.floats(0, 500)), max_size=50))
def test_the_share_is_never_exceeded_by_more_than_the_saved_time(
    pieces: list[tuple[float, float]],
) -> None:
    duty, now_ms, worked_ms = DutyCycle(0, PERCENT), 0.0, 0.0
    for piece_ms, pause_ms in pieces:
        now_ms += piece_ms
        worked_ms += piece_ms
        now_ms += duty.rest_ms(piece_ms, now_ms)
        too_short_a_rest_ms = DUTY_PAUSE_MS_MIN * SHARE
        most_ms = now_ms * SHARE + SAVED_MS_MAX + too_short_a_rest_ms
        assert worked_ms <= most_ms + 1e-6
        now_ms += pause_ms


def test_a_process_that_stood_still_in_its_work_owes_only_one_short_rest():
    duty = DutyCycle(0, PERCENT)
    assert duty.rest_ms(60_000, 60_000) == DUTY_PAUSE_MS_MAX
    assert duty.rest_ms(0, 60_000 + DUTY_PAUSE_MS_MAX) == 0


def test_a_rest_is_a_multiple_of_the_work_up_to_a_limit():
    assert (rest_s(0.25), rest_s(0.25, 2), rest_s(60)) == (0.25, 0.5, DUTY_PAUSE_MS_MAX / 1_000)
