"""A light client believes only the producer that the genesis file names, until a succession replaces it."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.following.block_range import BlockRange
from quarkparsec.following.producers import Producers
from tests.simulation.clusters.forger import honest, honest_block, signed
from tests.simulation.clusters.node import address_of

pytestmark = pytest.mark.slow


def test_a_root_block_counts_only_with_its_producers_signature():
    producers, root = Producers(honest().genesis), honest_block(2).root
    assert producers.first_of(BlockRange.of([signed(root, ())], 0)) == root
    with pytest.raises(InvalidInput, match="but its producer is"):
        producers.first_of(BlockRange.of([signed(root, (), "B")], 0))


def test_a_trusted_address_cannot_replace_the_producer_of_the_genesis_file():
    with pytest.raises(InvalidInput, match="leave out --trust"):
        Producers(honest().genesis, address_of("B"))


def test_an_ordinary_block_is_not_taken_as_a_succession():
    with pytest.raises(InvalidInput, match="changes neither the producer nor the owner"):
        Producers(honest().genesis).take(BlockRange.of([honest_block(2)], 0).pack())
