"""The base fee and the rules of a block follow from the blocks before it."""

from dataclasses import replace

import pytest

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.load import FULL, record_of
from quarkparsec.maintenance.audit.root_chain import EmptyBlocks
from quarkparsec.root.importing.successor import check_successor
from tests.chain.genesis_text import text
from tests.root.idle_chain import IdleChain

GWEI = 10**9


def findings(made, block, parent, genesis=None):
    found = []
    check_successor(block, parent, genesis or made.genesis, found.append)
    return found


def gwei_of(made):
    """The base fees of a chain, which must be valid."""
    for parent, block in zip(made.blocks, made.blocks[1:], strict=False):
        assert findings(made, block, parent) == []
    return [round(block.header.base_fee / GWEI, 3) for block in made.blocks]


def test_a_chain_takes_each_rule_at_its_block():
    changes = [
        (3, {"base_fee_doubling_s": 2}),
        (6, {"fixed_base_fee": 8 * GWEI}),
        (8, {"fixed_base_fee": 0, "min_base_fee": 3 * GWEI}),
        (10, {"base_fee_doubling_s": 0, "min_base_fee": 0}),
    ]
    wanted = [1, 0.875, 0.766, 0.766, 0.766, 0.383, 8, 8, 4, 3, 2.625]
    assert gwei_of(IdleChain(10, changes, revision=3)) == wanted


@pytest.mark.parametrize("name", ["min_base_fee", "fixed_base_fee"])
def test_the_price_of_a_genesis_file_holds_in_block_1(name):
    assert gwei_of(IdleChain(2, **{name: hex(25 * GWEI)})) == [1, 25, 25]


@pytest.mark.parametrize(("begun", "in_file"), [(0, 72), (72, 0)])
def test_a_file_with_another_doubling_time_describes_the_same_chain(begun, in_file):
    made = IdleChain(1, base_fee_doubling_s=begun, senders=["0x" + "11" * 20])
    other = parse_genesis(text(base_fee_doubling_s=in_file, senders=["0x" + "11" * 20]))
    assert findings(made, made.blocks[1], made.blocks[0], other) == []
    assert other.hash == made.genesis.hash


@pytest.mark.parametrize(
    "lie", [{"load": FULL, "peak": FULL}, {"peak": FULL}, {"past": FULL}, {"seconds": 1}], ids=str
)
def test_a_producer_cannot_choose_the_load_or_the_time(lie):
    made = IdleChain(2, base_fee_doubling_s=72)
    honest = made.following()
    extra_data = record_of(honest.header)._replace(**lie).encode()
    forged = replace(honest, header=replace(honest.header, extra_data=extra_data))
    assert findings(made, honest, made.blocks[-1]) == []
    assert findings(made, forged, made.blocks[-1]) != []


def test_a_chain_has_no_members_before_revision_4():
    keys = {"producer": "0x" + "11" * 20, "members": [{"address": "0x" + "22" * 20, "label": "A"}]}
    for revision, wanted in ((4, []), (3, ["members and roles need revision 4 of the rules"])):
        made = IdleChain(1, revision=revision, **keys)
        assert findings(made, made.blocks[1], made.blocks[0]) == wanted


def test_an_audit_still_skips_through_empty_blocks():
    made = IdleChain(3, base_fee_doubling_s=72)
    for after_s in (0, 1, 60, 0, 2):
        made.add(made.following(after_s))
    empty = EmptyBlocks(made.chain)
    empty.begin(made.blocks[2])
    assert all(map(empty.follows, range(3, 9)))


def test_a_producer_with_members_cannot_raise_the_revision():
    keys = {"producer": "0x" + "11" * 20, "members": [{"address": "0x" + "22" * 20, "label": "A"}]}
    made = IdleChain(2, revision=4, **keys)
    forged = replace(made.blocks[2], rules=made.blocks[2].rules.revised(2))
    assert "rules aren't those" in findings(made, forged, made.blocks[1])[0]
