"""The estimated number of a trie's keys is close to the real one, and follows it as keys go."""

from random import Random
from statistics import fmean

import pytest

from quarkparsec.trie.counting import SAMPLE_KEYS, estimate_key_count
from tests.trie.stored_trie import built_at_once


def trie_of(dice, count):
    return built_at_once({dice.randbytes(32): b"\1" for _ in range(count)})


def estimate(stored):
    return estimate_key_count(stored.nodes.get, stored.root)


@pytest.mark.parametrize("count", [0, 1, 2, 17, SAMPLE_KEYS - 1])
def test_few_keys_are_counted_exactly(count):
    assert estimate(trie_of(Random(count), count)) == count


def test_extensions_and_inline_nodes_are_followed():
    assert estimate(built_at_once({number.to_bytes(32): b"\1" for number in range(300)})) == 300


def test_estimates_are_close_and_unbiased():
    dice = Random(0)
    counts = [round(SAMPLE_KEYS * 20 ** dice.random()) for _ in range(20)]
    errors = [estimate(trie_of(dice, count)) / count - 1 for count in counts]
    assert max(map(abs, errors)) < 0.15
    assert abs(fmean(errors)) < 0.03


@pytest.mark.parametrize("seed", range(3))
def test_the_estimate_never_rises_while_keys_are_deleted(seed):
    stored = trie_of(Random(seed), 3 * SAMPLE_KEYS)
    keys, estimates = [*stored.values], []
    for first in range(0, len(keys), 100):
        stored.update(dict.fromkeys(keys[first : first + 100]))
        estimates.append(estimate(stored))
    assert estimates == sorted(estimates, reverse=True)
    assert estimates[-1] == 0


def test_only_a_sample_of_a_large_trie_is_read():
    stored, paths = trie_of(Random(0), 20 * SAMPLE_KEYS), []
    estimate_key_count(lambda path: paths.append(path) or stored.nodes[path], stored.root)
    assert len(paths) < 1.5 * SAMPLE_KEYS
