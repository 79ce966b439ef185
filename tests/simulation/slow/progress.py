"""Two properties of transactions that succeed on one plain EVM: none fails, and none starves.

A block *passes over* a transaction that is its sender's next one, was in the pool in time, and pays the block's base
fee. Unlike `waits`, this knows no excuse: not the kind of the transaction, nor its lane, nor a full block.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.outcome import SUCCESS
from quarkparsec.shard.events import BlockCommitted
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import Hash32
from tests.serializability.violation import require

BLOCKS_MAX: Final = 150
"""Blocks that may pass over a transaction. On slow hosts, a turn takes about five blocks, with the light ones that
follow it. Twelve senders may wait for turns, and a walk may need two."""


def check_receipts(committed: BlockCommitted) -> None:
    """Every transaction of a block has succeeded."""
    for receipt in committed.receipts:
        require(receipt.status == SUCCESS, "a valid transaction fails")


def check_none_is_dropped(machine: ShardMachine, transactions: Iterable[Transaction]) -> None:
    """A pool has dropped none of these transactions, which no block has yet. Clients would just send them again."""
    for each in transactions:
        refused = machine.pool.refusals.find(each.hash)
        require(refused is None, f"a valid transaction is dropped: {refused}")


class Progress:
    """Counts the blocks that have passed over each transaction."""

    def __init__(self) -> None:
        self.passed_over: Final[Counter[Hash32]] = Counter()

    def shard_at(
        self, machine: ShardMachine, root: RootBlock, next_ones: Iterable[Transaction]
    ) -> None:
        """A shard has applied a root block. `next_ones`: each sender's first transaction that no block has."""
        for each in next_ones:
            item = machine.pool.find(each.hash)
            if item is None or item.epoch > root.number:
                continue
            if each.max_fee_per_gas >= root.header.base_fee:
                self.passed_over[each.hash] += 1
                require(
                    self.passed_over[each.hash] <= BLOCKS_MAX,
                    f"a transaction starves: {BLOCKS_MAX} blocks have passed over nonce {each.nonce} of "
                    f"0x{each.sender.hex()}, with a gas limit of {each.gas_limit}",
                )
