"""Root block validation: whether a block follows from its parent, and from what its shards reported.

A root header is computed, not chosen. Its rules, base fee and seed come from the parent, and its state root, bloom
and gas from the summaries. So a block is checked by computing its header again and comparing the fields. The money
follows the equations of `quarkparsec.root.blocks`. A split is allowed only once garbage collection is done. It
doubles the summaries, which follow from those that the block would have had without it.

Only the producer has seen which shards ran out of time. So a block's load must lie between what its gas and its
demand allow.

Up to the first block of a migrated chain, base fees and gas limits followed other rules. They are taken as they are,
and the genesis file has the hash of that block.
"""

from dataclasses import replace

from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.commitments import ListRoots
from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import differences
from quarkparsec.chain.load import record_of
from quarkparsec.chain.members.proposals import approved_in, find_expiry_error, record_change
from quarkparsec.chain.members.quorum import has_approvers
from quarkparsec.chain.members.scheduling import find_inherited_schedule_error
from quarkparsec.chain.permissions.roles import RESERVE, find_refills_error
from quarkparsec.chain.revisions import APPROVERS
from quarkparsec.chain.rules import MEMBERS_AND_ROLES, ChainRules, check_change
from quarkparsec.chain.signed import is_appointed
from quarkparsec.errors import InvalidInput, Rejected, ReportFinding
from quarkparsec.root.blocks import (
    block_load,
    check_split,
    check_summary,
    divide,
    root_header,
    still_upcoming,
    undivided,
)
from quarkparsec.root.epoch_plan import EpochPlan, plan_epoch
from quarkparsec.root.live_spreading import step_of
from quarkparsec.root.signers.authority import Authority
from quarkparsec.types import Demand, Epoch, Wei
from quarkparsec.wire.epoch import Round


def check_successor(
    block: RootBlock, parent: RootBlock, genesis: Genesis, report: ReportFinding
) -> None:
    """Call `report` for every way in which the root `block` isn't a valid child of `parent`, as far as that shows
    without executing transactions. Raises InvalidInput for a malformed summary."""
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
    plan = plan_of(block, parent)
    check_rules(block, parent, genesis, report)
    _check_switch(plan, parent, report)
    if block.number <= genesis.first_block:
        plan = plan._replace(base_fee=block.header.base_fee)
    if genesis.development:  # A development chain lets its user set the base fee and the seed.
        plan = plan._replace(base_fee=block.header.base_fee, seed=block.header.prevrandao)
    if genesis.migration is None or block.number != genesis.first_block:
        for summary in summaries:
            _check_summary(summary, plan, parent, report)
    elif block.hash != genesis.migration.first_hash:
        report("the block of the migration isn't the one that the genesis file names")
    roots = ListRoots(block.header.transactions_root, block.header.receipts_root)
    money, load = (block.fees_pending, block.supply), stated_load(block)
    wanted = root_header(
        parent, plan, block.summaries, *money, roots, block.upcoming, block.demand, load
    )
    for reason in differences(block.header, wanted):
        report(reason)
    _check_money(block, parent, genesis, report)
    _check_load(block, parent, plan, report)


def stated_load(block: RootBlock) -> int | None:
    """Return the load that a block's header states, or None if it states none."""
    record = record_of(block.header)
    return None if record is None else record.load


def _check_load(
    block: RootBlock,
    parent: RootBlock,
    plan: EpochPlan,
    report: ReportFinding,
) -> None:
    """Report a load in the header of `block` that is outside the range that its shards' gas and its demand allow."""
    if (load := stated_load(block)) is None:
        return
    least = block_load(parent, plan, block.summaries, {})
    most = block_load(
        parent, plan, block.summaries, dict.fromkeys(plan.participants, block.demand)
    )
    if not least <= load <= most:
        report(f"the block states a load of {load}, but its shards allow {least} to {most}")


def _check_switch(plan: EpochPlan, parent: RootBlock, report: ReportFinding) -> None:
    """Report an epoch that switches a contract to spread storage without all shards taking part. An absent shard
    would keep a forwarding pointer that says the contract isn't spread."""
    if plan.spreading and plan.spreading.switches and len(plan.participants) < parent.shard_count:
        report("a contract becomes spread, but not all shards take part")


def _check_halves(
    block: RootBlock, wanted: tuple[ShardSummary, ...], report: ReportFinding
) -> None:
    for found, due in zip(block.summaries, wanted, strict=True):
        if found != due:
            report(f"shard {due.shard_id} doesn't start as the split left it")


def plan_of(block: RootBlock, parent: RootBlock) -> EpochPlan:
    """Reconstruct the plan with which the producer opened the epoch of `block`."""
    epoch_round = Round(Epoch(parent.number + 1), 0, 0)
    plan = plan_epoch(parent, epoch_round, block.participants, {}, block.header.timestamp * 1_000)
    base_fee = block.header.base_fee
    if base_fee != plan.base_fee and has_open_demand(parent):
        fees = (base_fee_after(replace(parent, demand=demand)) for demand in Demand)
        plan = plan._replace(base_fee=base_fee) if base_fee in fees else plan
    return plan.under(block.rules, parent)._replace(spreading=step_of(block, parent))


def has_open_demand(block: RootBlock) -> bool:
    """Return whether any `Demand` is accepted for `block` when its child's base fee is checked. That holds on a chain
    with members if the header doesn't state the demand: members certify only the hash, so they may have received
    different values."""
    return bool(block.next_rules and block.next_rules.members) and record_of(block.header) is None


def check_rules(
    block: RootBlock, parent: RootBlock, genesis: Genesis, report: ReportFinding
) -> None:
    """Report every way in which the rules and upcoming changes of `block` don't follow from those of `parent`.

    Any earlier block can stand in for the parent, if nothing has changed since. Raises InvalidInput.
    """
    rules = block.rules
    is_first_true = not parent.is_true and (rules or genesis.producer) is not None
    due = genesis.rules.made_true(block.number) if is_first_true else parent.next_rules
    # The hash of the genesis file doesn't cover this rule, so the block's value is accepted.
    if due and rules and is_first_true:
        due = due._replace(base_fee_doubling_s=rules.base_fee_doubling_s)
    if due and rules and rules.producer and is_appointed(block):
        if fault := Authority.at(genesis, parent).appointment_fault(
            rules, block.header.parent_hash
        ):
            report(fault)
        quorum = rules.quorum if due.members else None
        due = due.appointed(block.number, rules.producer, rules.appointment, quorum)
    if due and rules:
        _check_revision(rules, due, report)
        if is_first_true or not due.members:
            due = due.revised(block.number, rules.revision)
    is_chosen = genesis.development and block.begins_rules
    if rules != due and not is_chosen:
        report("the block's rules aren't those that the blocks before it have recorded")
    if rules is not None:
        _check_upcoming(block, rules, report)
        if error := _find_approval_error(block, parent, rules, genesis):
            report(error)


def _check_revision(rules: ChainRules, due: ChainRules, report: ReportFinding) -> None:
    """Report a revision in `rules` that is lower than in the expected rules `due`, or too low for the features that
    they use."""
    if rules.revision < due.revision:
        report(f"the revision of the rules falls from {due.revision} to {rules.revision}")
    if (rules.members or rules.permissions.role_lists) and rules.revision < MEMBERS_AND_ROLES:
        report(f"members and roles need revision {MEMBERS_AND_ROLES} of the rules")
    if rules.revision < APPROVERS and has_approvers(rules.members):
        report(f"approvers need revision {APPROVERS} of the rules")


def _find_approval_error(
    block: RootBlock, parent: RootBlock, rules: ChainRules, genesis: Genesis
) -> str | None:
    """Return why the members haven't approved the upcoming changes of `block`, or None if they have, or needn't."""
    if not rules.members:
        if any(
            change.approval or change.signatures or change.expires is not None
            for change in block.upcoming
        ):
            return "a chain without members records an approval"
        return find_inherited_schedule_error(block.number, rules, block.upcoming)
    due = () if is_appointed(block) else still_upcoming(parent)
    try:
        if (wanted := approved_in(block.upcoming)) is not None:
            due = record_change(genesis.hash, block.number, rules, due, wanted)
            if fault := find_expiry_error(wanted, block.header.timestamp):
                return f"the block records a change of rules too late: {fault}"
    except (InvalidInput, Rejected) as error:
        return f"the members haven't approved the change of rules that the block records: {error}"
    if block.upcoming != due:
        return "the block changes the rules without the members' approval"
    return None


def _check_upcoming(block: RootBlock, rules: ChainRules, report: ReportFinding) -> None:
    """Report scheduled rule changes in `block` that aren't for strictly ascending future blocks, or would lead from
    `rules` to invalid rules."""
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
    """Report a `summary` that doesn't match `plan`, or that differs from the one in `parent` although its shard took
    no part."""
    shard_id = summary.shard_id
    if shard_id not in plan.participants:
        if summary != parent.summaries[shard_id].carried_over():
            report(f"shard {shard_id} took no part, but its summary isn't carried over")
        return
    try:
        check_summary(summary, plan, parent, summary.tips)
    except InvalidInput as error:
        report(f"shard {shard_id}: {error}")


def _check_money(
    block: RootBlock, parent: RootBlock, genesis: Genesis, report: ReportFinding
) -> None:
    """Report violations of the money rules in `block`: forbidden minting or refills, a wrong supply, or more pending
    fees than were paid."""
    most = RESERVE if block.rules and block.rules.reserve_refills else 0
    if not genesis.development and sum(summary.minted for summary in block.summaries) > most:
        report("money was minted, as only a development chain or a refill of the reserve may")
    for change in block.upcoming:
        if fault := find_refills_error(
            genesis.supply, change.reserve_refills, block.revision, block.number
        ):
            report(fault)
    supply = parent.supply + sum(summary.minted - summary.burned for summary in block.summaries)
    if block.supply != supply:
        report(f"the supply is {block.supply}, but {supply} is left after what was burned")
    if fees_credited(block, parent) < 0:
        report("more fees are pending than were paid")


def is_successor(block: RootBlock, parent: RootBlock) -> bool:
    """Return whether the shard counts allow `block` after `parent`: the same number, or twice as many."""
    count = parent.shard_count
    is_count = block.shard_count in (count, 2 * count)
    return is_count and all(shard_id < count for shard_id in block.participants)


def fees_credited(block: RootBlock, parent: RootBlock) -> Wei:
    """Return the fees that the coinbase must have been credited in `block`: its tips, plus the decrease in pending
    fees since `parent`."""
    tips = sum(summary.tips for summary in block.summaries)
    return Wei(parent.fees_pending + tips - block.fees_pending)
