"""Checks a root block's rules against the blocks before it, and a true block's order and roots against its bodies."""

from itertools import accumulate

import rlp
from msgspec.structs import replace
from trie import HexaryTrie

from tests.serializability.violation import require


def check_rules(genesis, parent, root, blocks):
    """The rules are the parent's, with the change that it lists for this block. No listed change is forgotten."""
    require(
        all(block.rules == root.rules for block in blocks.values()),
        "a shard block has other rules than its root block",
    )
    if root.rules is None:
        require(parent.rules is None, "a chain stops making true blocks")
        return
    rules, due = parent.rules or genesis.rules, {each.block: each for each in parent.upcoming}
    if root.number in due:
        rules = rules._replace(**due.pop(root.number).values)
    require(root.rules[1:5] == rules[1:5], "a block has other rules than were recorded for it")
    header = root.header
    require(
        (header.coinbase, header.gas_limit)
        == (rules.coinbase, rules.gas_limit * parent.shard_count),
        "a header doesn't show the rules of its block",
    )
    # A request may replace the changes for its own block, and make later ones needless.
    is_requested = bool(set(root.upcoming) - set(due.values()))
    require(
        is_requested or list(root.upcoming) == list(due.values()), "a recorded change is forgotten"
    )


def check_order(root, reexecutions):
    """A true block lists its transactions as they were executed, and has Ethereum's roots for that list."""
    if root.rules is None:
        return
    steps = {
        shard_id: [step for step in each.steps if step.transaction is not None]
        for shard_id, each in reexecutions.items()
    }
    listed = root.order.merge(steps)
    serial = sorted(
        (step for some in steps.values() for step in some), key=lambda step: step.place
    )
    require(listed == serial, "a block lists its transactions in another order than they ran")
    receipts = root.order.merge(
        {shard_id: each.receipts for shard_id, each in reexecutions.items()}
    )
    totals = accumulate(receipt.gas_used for receipt in receipts)
    encoded = [
        replace(receipt, cumulative_gas_used=total).encode()
        for receipt, total in zip(receipts, totals, strict=True)
    ]
    raws = [step.transaction.raw for step in listed]
    require(root.header.transactions_root == _root(raws), "a block has another transactions root")
    require(root.header.receipts_root == _root(encoded), "a block has another receipts root")


def _root(items):
    trie = HexaryTrie({})
    for index, item in enumerate(items):
        trie[rlp.encode(index)] = item
    return trie.root_hash
