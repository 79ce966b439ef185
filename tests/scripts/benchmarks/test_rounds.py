"""The figures of several rounds become one."""

from itertools import count

from benchmarks.rounds import middle, ratio, run_interleaved, summary


def test_a_median_has_its_range_unless_all_rounds_agree():
    assert summary((1_200, 900, 5_000)) == "1,200 (900 to 5,000)"
    assert summary((0.5, 0.7, 0.6), 2) == "0.60 (0.50 to 0.70)"
    assert summary((30.1, 29.9)) == "30"


def test_the_middle_round_is_the_lower_of_two():
    assert (middle(["ccc", "a", "bb"], len), middle(["bb", "a"], len)) == ("bb", "a")


def test_a_ratio_of_one_round_has_no_error():
    assert (ratio([1], [2]), ratio([1, 4], [2, 2])) == ("0.50", "1.00 ± 0.69")


def test_the_first_round_is_not_counted_and_the_order_alternates():
    clock = count().__next__
    assert run_interleaved({"a": clock, "b": clock}, 3) == {"a": [3, 4, 7], "b": [2, 5, 6]}
