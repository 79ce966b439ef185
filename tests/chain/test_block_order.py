"""The outlines of shards' blocks, merged into the order of the cluster's block."""

from dataclasses import replace

import pytest

from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.block_order import BlockOrder, outline_of
from quarkparsec.chain.commitments import root_state_root
from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.chain.log import EMPTY_BLOOM, Log
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.chain.serial_order import SerialOrder
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from tests.chain.blocks import root_block, summary

RULES = ChainRules(1, "osaka", 30_000_000, 2**24, bytes(20), 1)


def outline(in_shard, calls, transfers):
    """Every transaction uses 100 gas, and each call has two logs. `calls` are (position, ticket)."""
    log = Log(bytes(20), (), b"")
    logs = [()] * in_shard + [(log, log)] * len(calls) + [()] * transfers
    receipts = [Receipt(2, 1, 0, EMPTY_BLOOM, some, 100, 1, None) for some in logs]
    legs = tuple(ExecutionLeg(position, ticket, ()) for position, ticket in calls)
    return outline_of(SerialOrder(1, len(receipts), legs, transfers), receipts)


ORDER = BlockOrder(
    {
        0: outline(2, [(1, 9), (4, 3)], 1),
        2: outline(0, [], 0),
        3: outline(1, [(1, 5), (2, 7), (3, 6)], 2),
    }
)
NAMES = {0: ["a", "b", "e", "h", "i"], 3: ["c", "d", "f", "g", "j", "k"]}


def test_lanes_follow_each_other_and_tickets_interleave_by_position_then_age():
    assert "".join(ORDER.merge(NAMES)) == "abcdefghijk"
    assert ORDER.total == (11, 10, 1_100)
    assert ORDER.shards == [0, 3]


def test_neighbours_of_one_shard_are_one_run():
    assert [(run.shard_id, len(run.positions)) for run in ORDER.runs] == [
        (0, 2), (3, 2), (0, 1), (3, 2), (0, 2), (3, 2),
    ]  # fmt: skip


def test_indexes_and_places_lead_to_each_other():
    for index, name in enumerate("abcdefghijk"):
        shard_id, position = ORDER.place(index)
        assert NAMES[shard_id][position] == name
        assert position + ORDER.shift(shard_id, position).transactions == index
    assert ORDER.place(11) is None


def test_a_shift_counts_the_logs_and_the_gas_of_other_shards():
    assert ORDER.shift(0, 1) == (0, 0, 0)
    assert ORDER.shift(0, 3) == (4, 6, 400)
    assert ORDER.shift(3, 5) == (5, 4, 500)


def test_a_true_root_block_is_read_as_it_was_written():
    summaries = summary(0, outline=outline(1, [], 0)), summary(1, minted=5)
    block = root_block(7, *summaries, rules=RULES, upcoming=(RuleChange(8, gas_limit=2**25),))
    assert RootBlock.decode(block.encode()) == block
    assert (block.next_rules.since, block.next_rules.gas_limit) == (8, 2**25)
    assert replace(block, upcoming=(RuleChange(9, gas_limit=2**25),)).next_rules == RULES


def test_the_state_root_commits_to_outlines_rules_and_changes():
    plain, change = [summary(0)], RuleChange(9, "osaka")
    roots = {
        root_state_root(plain, 0, 1),
        root_state_root(plain, 0, 1, RULES),
        root_state_root(plain, 0, 1, RULES._replace(fork="prague")),
        root_state_root(plain, 0, 1, RULES, (change,)),
        root_state_root([summary(0, outline=outline(1, [], 0))], 0, 1, RULES),
    }
    assert len(roots) == 5


@pytest.mark.parametrize("bad", [b"", b"\x01" * 5])
def test_a_summary_with_a_malformed_outline_is_refused(bad):
    fields = [*rlp.decode_list(summary(0).encode()), b"", bad]
    with pytest.raises(InvalidInput, match="outline"):
        ShardSummary.from_item(fields)
