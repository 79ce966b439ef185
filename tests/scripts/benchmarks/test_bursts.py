"""Nodes take turns."""

from itertools import count

from benchmarks.bursts import take_turns


def test_the_first_round_is_not_counted_and_the_order_alternates():
    clock = count().__next__
    assert take_turns({"a": clock, "b": clock}, 3) == {"a": [3, 4, 7], "b": [2, 5, 6]}
