"""A root block that splits the shards."""

from dataclasses import replace

import pytest

from quarkparsec.chain.block import SWEEP_BEGINS, SWEPT, RootBlock
from quarkparsec.errors import Rejected
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.root.blocks import check_split, divide, is_cursor_step_valid, swept_percent
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.types import Wei
from tests.root.two_shards import GENESIS

HEAD = genesis_root_block(GENESIS)


def busy() -> RootBlock:
    """Both shards have made a block in the last epoch."""
    did = tuple(
        each._replace(transaction_count=3, burned=Wei(5), tips=Wei(7)) for each in HEAD.summaries
    )
    return replace(HEAD, summaries=did)


def test_each_shard_continues_as_itself_and_as_an_idle_new_half() -> None:
    summaries = divide(busy().summaries)
    assert [each.shard_id for each in summaries] == [0, 1, 2, 3]
    for parent, child in zip(summaries[:2], summaries[2:], strict=True):
        assert (parent.transaction_count, parent.burned, parent.tips) == (3, 5, 7)
        assert (child.transaction_count, child.burned, child.tips) == (0, 0, 0)
        assert parent.header == child.header
        assert parent.sweep == child.sweep == SWEEP_BEGINS


def test_a_splitting_block_can_be_decoded() -> None:
    block = replace(HEAD, summaries=divide(HEAD.summaries), shard_count=4)
    assert RootBlock.decode(block.encode()) == block


@pytest.mark.parametrize("shard_count", [0, 1, 2, 3, 5, 8, -4, 2**33])
def test_the_shard_count_can_only_double(shard_count: int) -> None:
    with pytest.raises(Rejected):
        check_split(HEAD, shard_count)
    check_split(HEAD, 4)


def test_the_shard_count_has_a_maximum() -> None:
    many = replace(HEAD, shard_count=SHARDS_MAX)
    with pytest.raises(Rejected, match="more than"):
        check_split(many, 2 * SHARDS_MAX)


def test_a_split_is_refused_during_a_sweep() -> None:
    halfway = HEAD.summaries[1]._replace(sweep=b"\x80" + bytes(19))
    head = replace(HEAD, summaries=(HEAD.summaries[0], halfway))
    with pytest.raises(Rejected, match=r"shard 1 is still collecting the garbage .* 50% done"):
        check_split(head, 4)


def test_a_block_has_the_progress_of_each_sweep() -> None:
    assert swept_percent(SWEEP_BEGINS) == 0
    assert swept_percent(b"\x40" + bytes(19)) == 25
    assert swept_percent(b"\xff" * 20) == 99
    assert swept_percent(SWEPT) == 100


def test_a_sweep_never_goes_back() -> None:
    early, late = b"\x01" * 20, b"\x02" * 20
    assert is_cursor_step_valid(early, late)
    assert is_cursor_step_valid(early, early)
    assert is_cursor_step_valid(late, SWEPT)
    assert is_cursor_step_valid(SWEPT, SWEPT)
    assert not is_cursor_step_valid(late, early)
    assert not is_cursor_step_valid(SWEPT, early)
