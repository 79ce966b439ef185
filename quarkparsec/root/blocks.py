"""Root blocks: the master checks what the shards report, and joins it into the block that commits an epoch.

*Money.* `quarkparsec audit` and the tests check these equations against the shards' states:

    supply        = parent's supply − what the participants burned + what they minted (refills, development chains)
    fees pending  = parent's fees pending + the participants' tips − what the coinbase was credited
    Σ balances of own entries over all shards + fees pending = supply

*Gas.* The rules give the gas limit of each shard's block; the cluster's limit is the sum of all.

*Splits.* A root block can double the number of shards. It commits the epoch of N shards like any other, but it holds
2N summaries: those with which the next epoch starts. Shard s becomes the shards s and s + N, and both continue from
the last block and state of s, so the second summary is the first one carried over under another number. Each half
still holds all entries of the old shard, and has to garbage-collect those of the other half (its `sweep`).

The split takes effect when that block becomes durable: at once, and for all shards. Everything else follows from the
block, however long a shard takes to divide its data.
"""

from collections.abc import Mapping, Sequence

from quarkparsec.chain.block import SWEEP_BEGINS, SWEPT, RootBlock, ShardSummary
from quarkparsec.chain.commitments import EMPTY_LISTS, ListRoots, root_state_root
from quarkparsec.chain.header import ZERO_HASH, Header
from quarkparsec.chain.load import load_of, record_after
from quarkparsec.chain.log import union
from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import InvalidInput, Rejected, invariant
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.trie.lists import ordered_root
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Demand,
    Gas,
    ShardId,
    Wei,
    home_key,
    is_shard_count,
    shard_of,
)
from quarkparsec.wire.epoch import Sealed


def coinbase_home(parent: RootBlock) -> ShardId:
    """Return the home shard of the coinbase address for the epoch after `parent`."""
    coinbase = (parent.next_rules or parent.header).coinbase
    return shard_of(home_key(coinbase), parent.shard_count)


def read_summary(
    sealed: Sealed, plan: EpochPlan, parent: RootBlock, tips: Wei, outline: bytes = b""
) -> ShardSummary:
    """Decode and return the summary in a shard's `sealed` message. Raises InvalidInput unless it matches `plan`,
    `parent`, and the `tips` and `outline` (order metadata) that the shard reported when its lanes ended."""
    summary = ShardSummary.decode(sealed.summary)
    if summary.shard_id != sealed.shard_id:
        raise InvalidInput("its summary belongs to another shard")
    check_summary(summary, plan, parent, tips)
    if summary.outline != outline or bool(outline) != bool(sealed.list_parts):
        raise InvalidInput(
            "its block's order metadata differs from what the other shards received"
        )
    return summary


def check_summary(summary: ShardSummary, plan: EpochPlan, parent: RootBlock, tips: Wei) -> None:
    """Raise InvalidInput unless the shard block that `summary` describes continues from root block `parent`, has the
    header fields that `plan` prescribes, and has collected exactly `tips`."""
    header = summary.shard_header()
    previous = parent.summaries[summary.shard_id]
    step, progress = plan.spreading, summary.spreading
    step = step if step and step.shard(parent.shard_count) == summary.shard_id else None
    expected = {
        "number": (header.number, plan.round.epoch),
        "parent": (header.parent_hash, previous.block_hash),
        "root parent": (header.parent_beacon_block_root, parent.hash),
        "timestamp": (header.timestamp, plan.timestamp),
        "base fee": (header.base_fee, plan.base_fee),
        "seed": (header.prevrandao, plan.seed),
        "coinbase": (header.coinbase, (plan.rules or parent.header).coinbase),
        "gas limit": (header.gas_limit, (plan.rules or previous.shard_header()).gas_limit),
        "tips": (summary.tips, tips),
        "outline": (bool(summary.outline), plan.is_true and summary.transaction_count > 0),
        "contract to spread": (progress and progress.contract, step and step.contract),
    }
    for name, (found, wanted) in expected.items():
        if found != wanted:
            raise InvalidInput(f"its block has the wrong {name}")
    if not is_cursor_step_valid(previous.sweep, summary.sweep):
        raise InvalidInput("its garbage collection cursor moved backwards")


def build_root_block(
    parent: RootBlock,
    plan: EpochPlan,
    reported: Mapping[ShardId, ShardSummary],
    fees: Wei,
    *,
    demand: Demand = Demand.MET,
    load: int | None = None,
    splits: bool = False,
    roots: ListRoots = EMPTY_LISTS,
    upcoming: tuple[RuleChange, ...] | None = None,
) -> RootBlock:
    """Build the root block after `parent`, which commits the summaries that the participants have `reported`.

    `fees` is what the coinbase was credited in this epoch, and `demand` the highest of any shard. `splits` doubles
    the number of shards. `roots` are the roots of the transactions and receipts, for a block in execution order.
    `upcoming` are the scheduled rule changes; by default, those left from `parent`. `load` is the result of
    `block_load`, and is needed if shards ran out of time for some transactions.
    """
    invariant(tuple(sorted(reported)) == plan.participants, "every participant has sealed")
    summaries = tuple(
        reported.get(summary.shard_id) or summary.carried_over() for summary in parent.summaries
    )
    summaries = divide(summaries) if splits else summaries
    fees_pending = parent.fees_pending + sum(summary.tips for summary in reported.values()) - fees
    supply = parent.supply + sum(summary.minted - summary.burned for summary in reported.values())
    invariant(
        fees_pending >= 0 and supply >= 0,
        "no fee is credited twice, and no more is burned than exists",
    )
    upcoming = still_upcoming(parent) if upcoming is None else upcoming
    money = Wei(fees_pending), Wei(supply)
    header = root_header(parent, plan, summaries, *money, roots, upcoming, demand, load)
    return RootBlock(
        header,
        summaries,
        plan.participants,
        len(summaries),
        Wei(fees_pending),
        Wei(supply),
        demand,
        plan.rules,
        upcoming,
    )


def still_upcoming(parent: RootBlock) -> tuple[RuleChange, ...]:
    """Return the rule changes scheduled in `parent` that take effect later than the next block, which therefore lists
    them again."""
    return tuple([change for change in parent.upcoming if change.block > parent.number + 1])


def block_load(
    parent: RootBlock,
    plan: EpochPlan,
    summaries: Mapping[ShardId, ShardSummary] | Sequence[ShardSummary],
    demands: Mapping[ShardId, Demand],
) -> int:
    """Return the load (`chain.load`) of the block after `parent`, from the participants' headers and `demands`.
    Return 0 unless the rules have a time-based base fee, which is the only use of the load."""
    if not (plan.rules and plan.rules.base_fee_doubling_s):
        return 0
    headers = {shard_id: summaries[shard_id].shard_header() for shard_id in plan.participants}
    return load_of(headers, demands, plan.rules.block_gas_limit(parent.shard_count))


def root_header(
    parent: RootBlock,
    plan: EpochPlan,
    summaries: tuple[ShardSummary, ...],
    fees_pending: Wei,
    supply: Wei,
    roots: ListRoots = EMPTY_LISTS,
    upcoming: tuple[RuleChange, ...] = (),
    demand: Demand = Demand.MET,
    load: int | None = None,
) -> Header:
    """Compute the header of the root block after `parent` from `plan` and the shards' `summaries`. Gas and bloom add
    up the participants' blocks; the other shards contribute only to the state root."""
    headers = [summaries[shard_id].shard_header() for shard_id in plan.participants]
    if plan.rules is None:
        roots = ListRoots(
            ordered_root([header.transactions_root for header in headers]),
            ordered_root([header.receipts_root for header in headers]),
        )
        gas_limit = Gas(parent.summaries[0].shard_header().gas_limit * parent.shard_count)
    else:
        gas_limit = plan.rules.block_gas_limit(parent.shard_count)
    extra_data = b""
    if plan.rules and plan.rules.base_fee_doubling_s:
        load = block_load(parent, plan, summaries, {}) if load is None else load
        extra_data = record_after(parent.header, plan.timestamp, load, demand).encode()
    return Header(
        parent_hash=parent.hash,
        coinbase=(plan.rules or parent.header).coinbase,
        state_root=root_state_root(summaries, fees_pending, supply, plan.rules, upcoming),
        transactions_root=roots.transactions,
        receipts_root=roots.receipts,
        logs_bloom=union(header.logs_bloom for header in headers),
        number=plan.round.epoch,
        gas_limit=gas_limit,
        gas_used=Gas(sum(header.gas_used for header in headers)),
        timestamp=plan.timestamp,
        extra_data=extra_data,
        prevrandao=plan.seed,
        base_fee=plan.base_fee,
        parent_beacon_block_root=ZERO_HASH,
    )


# --- splits


def is_swept(block: RootBlock) -> bool:
    """Return whether every shard has finished the garbage collection after its last split."""
    return all(summary.sweep == SWEPT for summary in block.summaries)


def check_split(head: RootBlock, shard_count: int) -> None:
    """Raise Rejected unless a block after `head` may split the shards into `shard_count`."""
    if not is_shard_count(shard_count):
        raise Rejected(f"{shard_count} is not a power of two")
    if shard_count != 2 * head.shard_count:
        raise Rejected(f"{head.shard_count} shards can only be split into {2 * head.shard_count}")
    if shard_count > SHARDS_MAX:
        raise Rejected(f"{shard_count} shards are more than the maximum of {SHARDS_MAX}")
    for summary in head.summaries:
        if summary.sweep != SWEPT:
            done = f"{swept_percent(summary.sweep)}% done"
            raise Rejected(
                f"shard {summary.shard_id} is still collecting the garbage of the last split: {done}; try again later"
            )


def divide(summaries: tuple[ShardSummary, ...]) -> tuple[ShardSummary, ...]:
    """Return the summaries after a split: shard s of N becomes the shards s and s + N, and each half starts to
    garbage-collect the other half's entries."""
    children = [
        summary.carried_over()._replace(shard_id=ShardId(summary.shard_id + len(summaries)))
        for summary in summaries
    ]
    halves = [half._replace(sweep=SWEEP_BEGINS) for half in (*summaries, *children)]
    return _with_spreading(halves, summaries)


def undivided(block: RootBlock, parent: RootBlock) -> tuple[ShardSummary, ...]:
    """Return the summaries of `block` as they were before its split, one for each shard of `parent`. If `block`
    doesn't split the shards, return its summaries unchanged."""
    if block.shard_count == parent.shard_count:
        return block.summaries
    wholes = [half._replace(sweep=SWEPT) for half in block.summaries[: parent.shard_count]]
    return _with_spreading(wholes, block.summaries)


def _with_spreading(
    summaries: Sequence[ShardSummary], sources: Sequence[ShardSummary]
) -> tuple[ShardSummary, ...]:
    """Return `summaries` with the record of the contract that is being spread taken from `sources`, and attached to
    the shard that holds the contract at the new shard count."""
    found = filter(None, [source.spreading for source in sources])
    by_shard = {progress.shard(len(summaries)): progress for progress in found}
    return tuple(
        summary._replace(spreading=by_shard.get(summary.shard_id)) for summary in summaries
    )


def swept_percent(sweep: bytes) -> int:
    """Estimate in percent how far garbage collection has come, from its cursor `sweep`. The cursor is an address, and
    addresses are evenly distributed."""
    if sweep == SWEPT:
        return 100
    return int.from_bytes(sweep, "big") * 100 >> 8 * RECIPIENT_BYTES


def is_cursor_step_valid(before: bytes, after: bytes) -> bool:
    """Return whether garbage collection can move from the cursor `before` to `after` in one block: it never goes
    back."""
    return after == SWEPT or (before != SWEPT and after >= before)
