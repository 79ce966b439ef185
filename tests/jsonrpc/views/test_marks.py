"""The position of each shard's transactions in a block of the cluster."""

from quarkparsec.jsonrpc.views.marks import index_of, mark, participating, transaction_count
from quarkparsec.types import ShardId


def test_before_true_blocks_a_shard_starts_where_the_one_before_it_ends(stub) -> None:
    first, second = stub.roots[1].order, stub.roots[2].order
    assert (first.shift(1, 0), first.shift(3, 0)) == ((0, 0, 0), (2, 0, 101_000))
    assert (second.shift(0, 0), second.shift(3, 1)) == ((0, 0, 0), (1, 1, 30_000))
    assert index_of(stub.roots[2], 3, 1) == 2


def test_shards_that_were_carried_over_contribute_nothing(stub) -> None:
    block = stub.roots[2]
    assert [block_id.shard_id for block_id in participating(block)] == [ShardId(0), ShardId(3)]
    assert block.summaries[1].header == stub.roots[1].summaries[1].header
    assert transaction_count(block) == 3


def test_a_mark_spells_what_everything_in_a_block_repeats(stub) -> None:
    header = stub.roots[1].header
    assert mark(stub.roots[1]) == (
        "0x" + header.hash.hex(),
        "0x1",
        hex(header.timestamp),
        header.base_fee,
    )
