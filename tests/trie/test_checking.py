"""The single pass accepts exactly the stored tries that a rebuild gives."""

from random import Random

import pytest

from quarkparsec.trie.building import rebuild
from quarkparsec.trie.checking import pair_hash, sum_of_leaves


def stored(seed):
    """Some keys share nearly all nibbles, so that there are extensions and inline nodes."""
    chance = Random(seed)
    stems = [chance.randbytes(32) for _ in range(chance.choice([1, 3, 40]))]
    keys = [
        chance.choice(stems)[: (kept := chance.choice([0, 1, 30, 31]))]
        + chance.randbytes(32 - kept)
        for _ in range(chance.choice([1, 2, 80]))
    ]
    pairs = {key: chance.randbytes(chance.choice([1, 33, 55, 56, 80, 300])) for key in keys}
    nodes = {}
    return rebuild(pairs.items(), nodes.__setitem__), sorted(nodes.items()), pairs, chance


@pytest.mark.parametrize("seed", range(40))
def test_a_whole_trie_has_the_sum_of_its_pairs(seed):
    root, nodes, pairs, _ = stored(seed)
    assert sum_of_leaves(root, nodes) == sum(pair_hash(*pair) for pair in pairs.items())


@pytest.mark.parametrize("seed", range(40))
def test_a_missing_changed_or_further_node_is_noticed(seed):
    root, nodes, _, chance = stored(seed)
    at = chance.randrange(len(nodes))
    path, node = nodes[at]
    for instead in (
        [],
        [(path, node[:-1] + bytes([node[-1] ^ 1]))],
        [nodes[at], (path + bytes(70), node)],
    ):
        assert sum_of_leaves(root, [*nodes[:at], *instead, *nodes[at + 1 :]]) is None
