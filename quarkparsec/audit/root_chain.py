"""Does every root block follow from the one before, and from what its shards reported?

A root header is computed, not chosen. Its rules, base fee and seed come from the parent, and its state root, bloom
and gas from the summaries. So a block is checked by computing its header again and comparing the fields. The money
follows the equations of `quarkparsec.root.blocks`. A split is allowed only once all shards are swept. It doubles the
summaries, which follow from those that the block would have had without it. `bodies` checks what the shards reported,
and the roots of transactions and receipts in a true block.

Up to the first block of a migrated chain, base fees and gas limits followed other rules. They are taken as they are,
and the genesis file has the hash of that block.

Of a pruned chain, the oldest kept block and the landmarks before it can only be checked against their own headers.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import fields

from quarkparsec.audit.empty_blocks import EmptyBlocks
from quarkparsec.audit.findings import Findings, ReportFinding
from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.commitments import ListRoots, root_state_root
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.rules import check_change
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.root.block_rows import is_landmark
from quarkparsec.root.blocks import (
    check_split,
    check_summary,
    coinbase_home,
    divide,
    root_header,
    undivided,
)
from quarkparsec.root.epoch_plan import EpochPlan, plan_epoch
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, ShardId, Wei
from quarkparsec.wire.epoch import Round


def check_root_chain(
    chain: RootStore,
    genesis: Genesis,
    numbers: Iterable[int],
    findings: Findings,
    *,
    builds_genesis: bool = True,
) -> None:
    """Check root blocks `numbers`, which are consecutive and start at the oldest one that is kept.

    `builds_genesis`: block 0 is made again from the accounts of the genesis file, which takes long if they are many.
    """
    for epoch, row in chain.rows(0, chain.oldest()):
        with findings.at(epoch, None, "root chain") as report:
            if is_landmark(row):
                _check_alone(chain.require(epoch), genesis, report)
    parent: RootBlock | None = None
    empty, is_skipped = EmptyBlocks(chain), False
    for number in numbers:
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
                _check_follows(block, parent, genesis, report)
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


def _check_follows(
    block: RootBlock, parent: RootBlock, genesis: Genesis, report: ReportFinding
) -> None:
    if not is_successor(block, parent):
        report(
            f"a block with {block.shard_count} shards and these participants "
            f"can't follow one with {parent.shard_count} shards"
        )
        return
    summaries = undivided(block, parent)
    if block.shard_count != parent.shard_count:
        try:
            check_split(parent, block.shard_count)
        except Rejected as refusal:
            report(f"the shards were split too early: {refusal}")
        _check_halves(block, divide(summaries), report)
    plan = _plan_of(block, parent)
    _check_rules(block, parent, genesis, report)
    if block.number <= genesis.first_block:
        plan = plan._replace(base_fee=block.header.base_fee)
    if genesis.migration is None or block.number != genesis.first_block:
        for summary in summaries:
            _check_summary(summary, plan, parent, report)
    elif block.hash != genesis.migration.first_hash:
        report("the block of the migration isn't the one that the genesis file names")
    roots = ListRoots(block.header.transactions_root, block.header.receipts_root)
    wanted = root_header(
        parent, plan, block.summaries, block.fees_pending, block.supply, roots, block.upcoming
    )
    _compare_headers(block.header, wanted, report)
    _check_money(block, parent, report)


def _check_halves(
    block: RootBlock, wanted: tuple[ShardSummary, ...], report: ReportFinding
) -> None:
    for found, due in zip(block.summaries, wanted, strict=True):
        if found != due:
            report(f"shard {due.shard_id} doesn't start as the split left it")


def _plan_of(block: RootBlock, parent: RootBlock) -> EpochPlan:
    """What the master must have decided when it opened the epoch."""
    epoch_round = Round(Epoch(parent.number + 1), 0, 0)
    plan = plan_epoch(parent, epoch_round, block.participants, {}, block.header.timestamp * 1_000)
    return plan._replace(rules=block.rules)


def _check_rules(
    block: RootBlock, parent: RootBlock, genesis: Genesis, report: ReportFinding
) -> None:
    rules = block.rules
    is_first_true = parent.rules is None and rules is not None
    if rules != (genesis.rules.made_true(block.number) if is_first_true else parent.next_rules):
        report("the block's rules aren't those that the blocks before it have recorded")
    if rules is None:
        return
    last = block.number
    for change in block.upcoming:
        if change.block <= last:
            report(f"a change of rules for block {change.block} is recorded too late, or twice")
        try:
            check_change(rules, change)
        except Rejected as refusal:
            report(f"the block records rules that no chain can have: {refusal}")
        rules, last = rules.changed(change), change.block


def _check_summary(
    summary: ShardSummary, plan: EpochPlan, parent: RootBlock, report: ReportFinding
) -> None:
    shard_id = summary.shard_id
    if shard_id not in plan.participants:
        if summary != parent.summaries[shard_id].carried_over():
            report(f"shard {shard_id} took no part, but its summary isn't carried over")
        return
    try:
        check_summary(summary, plan, parent, summary.tips)
    except InvalidInput as error:
        report(f"shard {shard_id}: {error}")


def _compare_headers(found: Header, wanted: Header, report: ReportFinding) -> None:
    for field in fields(Header):
        have, want = getattr(found, field.name), getattr(wanted, field.name)
        if have != want:
            report(f"{field.name} is {_show(have)}, but the epoch gives {_show(want)}")


def _check_money(block: RootBlock, parent: RootBlock, report: ReportFinding) -> None:
    supply = parent.supply + sum(each.minted - each.burned for each in block.summaries)
    if block.supply != supply:
        report(f"the supply is {block.supply}, but {supply} is left after what was burned")
    if fees_credited(block, parent) < 0:
        report("more fees are pending than were paid")


def is_successor(block: RootBlock, parent: RootBlock) -> bool:
    """Whether the shard counts allow `block` after `parent`: the same number, or twice as many."""
    count = parent.shard_count
    is_count = block.shard_count in (count, 2 * count)
    return is_count and all(shard_id < count for shard_id in block.participants)


def fees_credited(block: RootBlock, parent: RootBlock) -> Wei:
    """What the coinbase must have been credited in the epoch."""
    tips = sum(each.tips for each in block.summaries)
    return Wei(parent.fees_pending + tips - block.fees_pending)


def fees_allowed(block: RootBlock, parent: RootBlock, shard_id: ShardId) -> set[Wei]:
    """What one shard may have credited. In a true block, only a replay shows where the coinbase lives."""
    due = fees_credited(block, parent)
    if block.rules is not None:
        return {Wei(0), due}
    return {due if shard_id == coinbase_home(parent) else Wei(0)}


def _show(value: object) -> object:
    return value.hex() if isinstance(value, bytes) else value
