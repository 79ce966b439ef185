"""The forecast of a full disk follows its steady rate, whatever else happens to the disk once."""

from random import Random

import pytest

from quarkparsec.root.disk_forecast import HORIZON_S, DiskForecast

MB, START_S = 2**20, 1_700_000_000


def left_s(free_bytes_at, seconds, reserve_bytes=0):
    """The time until the disk is full, after reports in whole megabytes for so many seconds; or None."""
    forecast = DiskForecast(0, reserve_bytes)
    for second in range(0, seconds + 1, 5):
        forecast.note(1_000 * second, START_S + second, int(free_bytes_at(second)) // MB * MB)
    return forecast.full_at_s and forecast.full_at_s - START_S - seconds


@pytest.mark.parametrize("seed", range(20))
def test_compactions_a_copied_file_and_a_deleted_one_leave_the_rate_alone(seed):
    dice = Random(seed)
    rate, size = 10 ** dice.uniform(5, 7), 10**12
    copied_s, deleted_s = dice.randrange(3_600), dice.randrange(3_600)

    def steady(second):
        files = (second > copied_s) * 50_000 * MB - (second > deleted_s) * 20_000 * MB
        return size - rate * second - files

    def with_compactions(second):
        return steady(second) - (dice.random() < 0.3) * dice.randrange(100 * MB)

    assert left_s(with_compactions, 3_600) == pytest.approx(steady(3_600) / rate, rel=0.1)


def test_the_first_forecast_comes_after_six_minutes():
    def free(second):
        return (1_000 - second) * MB

    assert left_s(free, 355) is None
    assert left_s(free, 360) == 640


def test_bursts_count_in_the_first_minutes():
    def free(second):
        return (1_000 - 100 * (second > 90) - 100 * (second > 210)) * MB

    assert left_s(free, 360) == 800 * 300 // 200


@pytest.mark.parametrize(("minutes", "counts"), [(20, True), (21, False)])
def test_a_single_file_is_ignored_after_twenty_changes(minutes, counts):
    left = left_s(lambda second: (1_000 - 100 * (second > 300)) * MB, 60 * minutes)
    assert (left is not None) == counts


def test_only_the_last_hour_counts():
    def free(second):
        return (10_000 - min(second, 3_600)) * MB

    assert left_s(free, 5_400) is not None
    assert left_s(free, 7_200) is None


@pytest.mark.parametrize("rate", [0, -MB])
def test_a_disk_that_does_not_fill_has_no_forecast(rate):
    assert left_s(lambda second: 10**9 - rate * second, 600) is None


@pytest.mark.parametrize(("lasts_s", "found"), [(HORIZON_S - 1, HORIZON_S - 1), (HORIZON_S, None)])
def test_a_forecast_ends_at_the_horizon(lasts_s, found):
    assert left_s(lambda second: (lasts_s + 600 - second) * MB, 600) == found


@pytest.mark.parametrize(("seconds", "found"), [(360, 512), (840, 32), (900, 0)])
def test_a_disk_is_full_when_only_the_reserve_is_left(seconds, found):
    assert left_s(lambda second: (1_000 - second) * MB, seconds, 128 * MB) == found


def test_a_disk_that_rests_within_its_reserve_has_no_forecast():
    assert left_s(lambda _: 100 * MB, 600, 128 * MB) is None
