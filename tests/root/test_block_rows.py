"""Root blocks are read as they were written, and empty ones are small."""

from dataclasses import replace

import pytest

from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.root_chain import check_root_chain
from quarkparsec.root.store import block_batch
from tests.root.idle_chain import IdleChain

CROWD = [f"{number**9:040x}" for number in range(1, 500)]


@pytest.mark.parametrize(
    "fields",
    [{"shard_count": 1}, {"shard_count": 256}, {"senders": CROWD}],
    ids=["1 shard", "256 shards", "long list"],
)
def test_an_empty_block_is_small_whatever_the_chain(fields):
    made = IdleChain(4, **fields)
    assert [made.chain.block(each.number) for each in made.blocks] == made.blocks
    assert made.chain.hashes(0, 4) == [each.hash for each in made.blocks]
    assert sum(len(key) + len(row) for key, row in block_batch(made.blocks[-1]).items()) < 330


def findings(made):
    found = Findings()
    check_root_chain(made.chain, made.genesis, range(len(made.blocks)), found)
    return {each.epoch for each in found.noted}


def test_empty_blocks_pass_the_audit_through_changes_of_rules():
    assert not findings(
        IdleChain(80, [(20, {"gas_limit": 50_000_000}), (21, {"senders": frozenset({bytes(20)})})])
    )


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("parent_hash", bytes(32)),
        ("prevrandao", bytes(32)),
        ("state_root", bytes(32)),
        ("base_fee", 5),
        ("timestamp", 1_700_000_000),
        ("gas_used", 1),
        ("supply", 1),
    ],
)
def test_the_audit_finds_a_wrong_block_among_empty_ones(field, value):
    made = IdleChain(9)
    block = made.following()
    changes = (
        {field: value}
        if field == "supply"
        else {"header": replace(block.header, **{field: value})}
    )
    made.add(replace(block, **changes))
    made.add(made.following())
    assert findings(made) == {10}
