"""Nodes take turns."""

from itertools import count

from benchmarks.bursts import run_interleaved


def test_the_first_round_is_not_counted_and_the_order_alternates():
    clock = count().__next__
    assert run_interleaved({"a": clock, "b": clock}, 3) == {"a": [3, 4, 7], "b": [2, 5, 6]}
