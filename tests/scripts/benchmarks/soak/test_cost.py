"""The meter counts each CPU second once, and the rule tells a trend from steps, noise and curves that flatten."""

import math
import random
from unittest.mock import Mock

import pytest
from benchmarks.soak import cost
from benchmarks.soak.cost import RISE_MAX, CpuMeter, lasting_rise
from benchmarks.soak.samples import PARTS, SAMPLES

from quarkparsec.errors import Unavailable

SEEDS = range(100)


def exact(shape, count=SAMPLES):
    """Return the costs of a run. `shape` gets the share of the run that has passed."""
    return [shape((number + 0.5) / count) for number in range(count)]


def noisy(shape, seed, has_faults):
    """Return the node's costs in units of the clients', on a machine whose speed jumps by up to 30 %.

    The clients feel 70 to 130 % of each jump. The node also drifts by 2 %, and each sample scatters by 5 %. A fault
    adds another 3 %, and a restart or a full backup costs 40 % more.
    """
    rng = random.Random(seed)
    slowness, felt, drift, costs = rng.uniform(1, 1.3), rng.uniform(0.7, 1.3), 0, []
    for level in exact(shape):
        slowness = rng.uniform(1, 1.3) if rng.random() < 0.15 else slowness
        drift = 0.8 * drift + rng.gauss(0, 0.012)
        noise = math.exp(drift + rng.gauss(0, 0.05))
        if has_faults:
            noise *= rng.gauss(1.4 if rng.random() < 0.2 else 1, 0.03)
        costs.append(level * noise * slowness / slowness**felt)
    return costs


def failures(shape, has_faults, seeds=SEEDS):
    return sum(lasting_rise(noisy(shape, seed, has_faults)) > RISE_MAX for seed in seeds)


def with_split(shape):
    return lambda at: shape(at) * (1.25 if at >= 0.25 else 1)


def linear(growth):
    return lambda at: 1 + growth * at


def logarithm(growth):
    return lambda at: 1 + growth * math.log(1 + SAMPLES * at, 1 + SAMPLES)


SOUND = {
    "constant": lambda _: 1,
    "falling": linear(-0.5),
    "doubled in the middle": lambda at: 1 + (at > 0.5),
    "doubled early": lambda at: 1 + (at > 0.37),
    "doubled late": lambda at: 1 + (at > 0.81),
    "a logarithm that doubles": logarithm(1),
    "caches that fill": lambda at: 2 - math.exp(-4 * at),
    "a ramp that ends": lambda at: 1 + 2 * min(at, 0.6),
}


@pytest.mark.parametrize("has_faults", [False, True])
@pytest.mark.parametrize("name", SOUND)
def test_steps_noise_and_curves_that_flatten_pass(name, has_faults):
    assert failures(with_split(SOUND[name]), has_faults) == 0


def test_a_step_of_any_height_and_at_any_time_is_no_trend():
    for step in range(SAMPLES):
        costs = exact(with_split(lambda _: 1))
        assert lasting_rise(costs[:step] + [10 * each for each in costs[step:]]) == 0


def test_a_logarithm_of_any_height_passes():
    assert lasting_rise(exact(logarithm(1_000))) < RISE_MAX


def test_the_smallest_linear_growth_that_fails_without_noise():
    assert lasting_rise(exact(linear(0.65))) < RISE_MAX < lasting_rise(exact(linear(0.75)))


@pytest.mark.parametrize(
    ("growth", "has_faults", "found_min"),
    [(1, False, 30), (2, False, 95), (4, False, 100), (2, True, 80), (4, True, 98)],
)
def test_linear_growth_fails_despite_noise(growth, has_faults, found_min):
    assert failures(with_split(linear(growth)), has_faults) >= found_min


def test_growth_that_begins_late_or_speeds_up_fails():
    assert lasting_rise(exact(lambda at: 1 + 2 * max(0, at - 0.4))) > RISE_MAX
    assert lasting_rise(exact(lambda at: 1 + at**2)) > RISE_MAX


def test_short_runs_are_judged_alike():
    for count in range(PARTS, SAMPLES):
        assert lasting_rise(exact(lambda at: 2**at, count)) == pytest.approx(0.19, abs=0.02)


def test_a_killed_launcher_counts_once_even_if_its_id_is_used_again(monkeypatch):
    spent_s, meter = {1: 10, 2: 20}, CpuMeter()
    monkeypatch.setattr(cost, "cpu_times_s", lambda pids: {"": spent_s[pids[""]]})
    meter.watch(1)
    meter.watch(2)
    assert meter.total_s() == 30
    spent_s[2] = 25
    meter.retire(2)
    spent_s[2] = 3
    assert meter.total_s() == 35
    meter.watch(2)
    assert meter.total_s() == 38


def test_time_is_kept_while_a_process_is_missed_or_has_ended(monkeypatch):
    readings = [{"": 10}, {"": 4}, {"": 12}, Unavailable("it has ended")]
    monkeypatch.setattr(cost, "cpu_times_s", Mock(side_effect=readings))
    meter = CpuMeter()
    meter.watch(1)
    assert [meter.total_s() for _ in readings] == [10, 10, 12, 12]
