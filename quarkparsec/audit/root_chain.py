"""Is the stored root chain whole, and does every block follow from the one before?

`root.network.successor` checks each block against its parent. `bodies` checks what the shards reported, and the roots
of transactions and receipts in a true block.

Of a pruned chain, the oldest kept block and the landmarks before it can only be checked against their own headers.
"""

from __future__ import annotations

from collections.abc import Iterable

from quarkparsec.audit.empty_blocks import EmptyBlocks
from quarkparsec.audit.findings import Findings
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.commitments import root_state_root
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import ReportFinding
from quarkparsec.root.block_rows import is_landmark
from quarkparsec.root.blocks import (
    coinbase_home,
)
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.root.network.successor import check_successor, fees_credited
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, ShardId, Wei


def check_root_chain(
    chain: RootStore,
    genesis: Genesis,
    numbers: Iterable[int],
    findings: Findings,
    *,
    builds_genesis: bool = True,
) -> None:
    """Check root blocks `numbers`, which are consecutive but for gaps, and start at the oldest one that is kept.

    `builds_genesis`: block 0 is made again from the accounts of the genesis file, which takes long if they are many.
    """
    for epoch, row in chain.rows(0, chain.oldest()):
        with findings.at(epoch, None, "root chain") as report:
            if is_landmark(row):
                _check_alone(chain.require(epoch), genesis, report)
    if (gap := next(chain.gaps(), None)) and not genesis.development:
        with findings.at(gap.first, None, "root chain") as report:
            report("blocks are left out, as only a development chain may")
    parent: RootBlock | None = None
    empty, is_skipped = EmptyBlocks(chain), False
    last = -1
    for number in numbers:
        is_skipped, last = is_skipped or 0 <= last < number - 1, number
        if empty.follows(number):
            is_skipped = True
            continue
        block = None
        with findings.at(Epoch(number), None, "root chain") as report:
            parent, is_skipped = chain.block(Epoch(number - 1)) if is_skipped else parent, False
            block = _stored_block(chain, Epoch(number), report)
            if block is not None and number == 0 and builds_genesis:
                _check_genesis(block, genesis, report)
            elif block is not None and parent is not None:
                check_successor(block, parent, genesis, report)
            elif block is not None:
                _check_alone(block, genesis, report)
        parent = block
        empty.begin(block)


def _check_alone(block: RootBlock, genesis: Genesis, report: ReportFinding) -> None:
    """What can be checked without the parent: that the header commits to the rest."""
    money = block.fees_pending, block.supply
    if block.header.state_root != root_state_root(
        block.summaries, *money, block.rules, block.upcoming
    ):
        report("the state root isn't that of the block's summaries")
    if not block.number and (block.header.prevrandao, block.supply) != (
        genesis.hash,
        genesis.supply,
    ):
        report("root block 0 isn't what the genesis file gives")


def _stored_block(chain: RootStore, number: Epoch, report: ReportFinding) -> RootBlock | None:
    block = chain.block(number)
    if block is None:
        report("the root block is missing")
        return None
    if block.number != number:
        report(f"the block that is stored here has number {block.number}")
    if chain.epoch_of(block.hash) != number:
        report(f"the index doesn't lead from hash {block.hash.hex()} to this block")
    return block


def _check_genesis(block: RootBlock, genesis: Genesis, report: ReportFinding) -> None:
    if block != genesis_root_block(genesis):
        report("root block 0 isn't what the genesis file gives")


def fees_allowed(block: RootBlock, parent: RootBlock, shard_id: ShardId) -> set[Wei]:
    """What one shard may have credited. In a true block, only a replay shows where the coinbase lives."""
    due = fees_credited(block, parent)
    if block.is_true:
        return {Wei(0), due}
    return {due if shard_id == coinbase_home(parent) else Wei(0)}
