"""Planted bugs in true blocks and in changes of the rules."""

from quarkparsec.chain import block_order, commitments
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.receipt import BlockReceipts
from quarkparsec.root import rule_changes
from quarkparsec.types import Lane
from tests.simulation.sabotage_lanes import Patch

_STRETCH, _ENCODE, _HASH_PARTS = block_order._stretch, BlockReceipts.encode, commitments.hash_parts

RULE_PATCHES = {
    "lists by shard": [
        Patch(block_order, "_stretch", lambda *given: _STRETCH(Lane.IN_SHARD, 0, 0, given[-1])),
        Patch(vars(block_order), "sorted", list),
    ],
    "counts gas by shard": Patch(
        BlockReceipts, "encode", lambda receipts, _totals=None: _ENCODE(receipts)
    ),
    "hashes other transactions": Patch(
        commitments,
        "hash_parts",
        lambda count, own: _HASH_PARTS(count, dict.fromkeys(own, b"other")),
    ),
    "ignores recorded changes": Patch(
        RootBlock, "next_rules", property(lambda block: block.rules)
    ),
    "forgets upcoming changes": Patch(rule_changes, "still_upcoming", lambda _: ()),
}
