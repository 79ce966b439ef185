"""`full_epoch_ms` shortens the wait after a block in which any shard was full."""

import pytest

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.root.load.fullness import least_interval_ms
from tests.chain.genesis_text import text
from tests.root.load.full_blocks import block_with


@pytest.mark.parametrize(
    ("full_ms", "used", "participants", "least_ms"),
    [
        (200, (0, 800), (0, 1), 200),
        (200, (799, 799), (0, 1), 500),
        (200, (0, 1_000), (0,), 500),
        (0, (1_000,), (0,), 500),
        (900, (1_000,), (0,), 500),
    ],
)
def test_one_shard_must_have_used_four_fifths_of_its_gas_in_this_block(
    full_ms, used, participants, least_ms
):
    genesis = parse_genesis(text(min_epoch_ms=500, full_epoch_ms=full_ms))
    assert least_interval_ms(genesis, block_with(used, participants)) == least_ms


def test_the_pace_of_full_blocks_changes_no_hash_and_keeps_the_history_as_long():
    usual, quick = (
        parse_genesis(text(min_epoch_ms=500, history_ms=10_000, **more))
        for more in ({}, {"full_epoch_ms": 100})
    )
    assert (quick.hash, usual.history, quick.history) == (usual.hash, 20, 100)
