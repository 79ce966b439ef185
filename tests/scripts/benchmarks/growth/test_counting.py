"""A rate counts only after it has settled, and every figure is of the counted time alone."""

import pytest
from benchmarks.growth.counting import Sample, count, has_settled, stretches


def samples_of(rates, block_s=0.25):
    """A sample for each block. A slave is fully busy, and a gateway half."""
    samples, committed = [], 0
    for number, rate in enumerate([0, *rates]):
        at_s, committed = number * block_s, committed + round(rate * block_s)
        cpu_s = {"slave-0": at_s, "gateway-0": at_s / 2}
        samples.append(Sample(at_s, number, committed, cpu_s, number // 2, at_s / 4, (at_s / 8,)))
    return samples


def settled_at_s(samples):
    ends = range(1, len(samples))
    return next((samples[end].at_s for end in ends if has_settled(samples[: end + 1])), None)


def test_a_steady_rate_settles_after_the_first_second_and_two_windows():
    assert settled_at_s(samples_of([1_000] * 40)) == 4


def test_slow_blocks_lengthen_the_windows():
    assert settled_at_s(samples_of([1_000] * 40, block_s=1)) == 9


@pytest.mark.parametrize("change", [0.96, 1.04])
def test_a_rate_that_keeps_falling_or_rising_never_settles(change):
    assert settled_at_s(samples_of([100_000 * change**block for block in range(60)])) is None


@pytest.mark.parametrize(("later", "is_settled"), [(900, True), (896, False)])
def test_two_windows_may_differ_by_a_tenth(later, is_settled):
    assert has_settled(samples_of([1_000] * 10 + [later] * 6)) == is_settled


def test_empty_blocks_are_no_settled_rate():
    assert settled_at_s(samples_of([0] * 40)) is None


def test_the_figures_leave_out_what_came_before_the_first_sample():
    found = count(samples_of([40] * 8 + [2_000] * 16), 8)
    assert (found.from_s, found.seconds, found.per_s, found.block_ms) == (2, 4, 2_000, 250)
    assert (found.cores, found.cpu_us, found.slave_us) == (1.5, 750, 500)
    assert found.per_core == pytest.approx(2_000 / 1.5)
    assert (found.slaves_busy, found.busiest) == (1, 1)
    assert (found.machine_busy, found.client_busy) == (0.25, 0.125)


def test_a_follower_at_half_the_pace_has_half_the_rate():
    assert count(samples_of([1_000] * 24), 8).followers_per_s == 500


def test_stretches_divide_the_counted_time():
    samples = samples_of([4] * 4 + [3_000] * 8 + [2_000] * 8 + [1_000] * 8)
    found = stretches(samples, 4, 3)
    assert [(part.from_s, part.per_s) for part in found] == [(1, 3_000), (3, 2_000), (5, 1_000)]
    assert len(stretches(samples, len(samples) - 3, 6)) == 2
