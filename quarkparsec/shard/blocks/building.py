"""Building a block: from the draft that the lanes have written to its roots, its header, and the writes of its state.

The result depends only on state, draft, fees and opening. The proposer and everyone who replays the block call the
same function and must get the same header.
"""

from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple

from quarkparsec.broker.broker import TicketCounts
from quarkparsec.chain.block import BlockEntries, ShardBlock, ShardSummary, extra_data_of
from quarkparsec.chain.block_order import BlockOrder, Run
from quarkparsec.chain.commitments import list_parts, whole_lists
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import Legs, WriteSet
from quarkparsec.chain.receipt import BlockReceipts, Receipt
from quarkparsec.chain.revisions import SAVED_DELTAS, SAVED_GENERATIONS
from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.candidate import Candidate, Invalid
from quarkparsec.shard.lanes.draft import BlockDraft, Positions
from quarkparsec.shard.lanes.legs import apply_credits, credit_fees
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.state.journal import Fault
from quarkparsec.state.shard_state import SealedState, ShardState
from quarkparsec.trie.lists import ordered_root
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, ShardId, Wei
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.epoch import Seal

Callees = Mapping[int, Sequence[Recipient]]
"""The targets of a block's internal calls, by the position of their transaction (`runners.outcome.Done`)."""


class BuiltBlock(NamedTuple):
    """A block with its receipts, its summary for the root block, and the writes of its state."""

    block: ShardBlock
    receipts: tuple[Receipt, ...]
    summary: ShardSummary
    state: SealedState
    positions: Positions
    invalid: tuple[Invalid, ...] = ()
    """Candidates that the block couldn't include."""
    learned: tuple[Candidate, ...] = ()
    """What the lanes have learned about transactions that keep waiting."""
    stuck: frozenset[Hash32] = frozenset()
    """Transactions that were left out because they need an unreachable shard."""
    tickets: TicketCounts | None = None
    """What lane 2 has done. None if the block was replayed: only the process that built it knows."""

    list_parts: bytes = b""
    """This block's share of the root block's transaction and receipt tries, if the block was sealed here."""

    faults: tuple[Fault, ...] = ()
    """The internal errors that occurred while this node made the block."""

    callees: Callees = MappingProxyType({})

    runs: Sequence[Run] = ()
    """Where the block's transactions stand in the root block, if the block was sealed here."""

    @property
    def hash(self) -> Hash32:
        return self.block.hash


def build_block(
    state: ShardState, draft: BlockDraft, fees: Wei, opening: Opening, expected: Legs | None = None
) -> BuiltBlock:
    """Run lane 4 (incoming credits, and `fees` for the coinbase) on `draft`, and build the block with its roots.

    `state` doesn't change. If the draft's legs equal `expected`, that object is used, to reuse its cached encoding.
    """
    context = opening.context
    draft.end_calls()
    apply_credits(draft)
    credit_fees(draft.state, context.coinbase, fees)
    progress = draft.spreading and draft.spreading.finish()
    has_members = opening.rules is not None and bool(opening.rules.members)
    sealed = state.seal(
        draft.state,
        Epoch(context.number),
        draft.swept,
        has_members=has_members,
        makes_deltas=context.revision >= SAVED_DELTAS,
        has_generations=context.revision >= SAVED_GENERATIONS,
    )
    legs = draft.legs
    if expected is not None and legs == expected:
        legs = expected
    entries, receipts = (
        BlockEntries.with_hashes(draft.entries, draft.hashes),
        BlockReceipts.with_blooms(draft.receipts),
    )
    extra_data = extra_data_of(entries, legs, fees, sealed.sweep, opening.rules)
    header = _header(opening, entries, receipts, extra_data, sealed.root)
    block = ShardBlock(header, entries, legs, fees, sealed.sweep, opening.rules)
    summary = ShardSummary(
        shard_id=state.shard_id,
        header=block.header.encode(),
        transaction_count=len(draft.entries),
        log_count=sum(receipts.log_counts),
        tips=Wei(draft.tips),
        burned=Wei(draft.gas_used * context.burned_per_gas + draft.journal.burned),
        created=sealed.created,
        sweep=sealed.sweep,
        minted=Wei(draft.minted + draft.journal.minted),
        outline=draft.outline if opening.is_true else b"",
        spreading=progress,
    )
    return BuiltBlock(
        block,
        receipts,
        summary,
        sealed,
        draft.positions,
        faults=tuple(draft.journal.faults),
        callees=draft.callees,
    )


def seal_block(state: ShardState, work: Worklist, opening: Opening, order: Seal) -> BuiltBlock:
    """Build the block for the master's Seal `order`, with the lanes' findings for the pool, and with this shard's
    share of the root block's transaction and receipt tries.
    """
    built = build_block(state, work.draft, from_amount(order.fees), opening)
    return with_list_parts(with_findings(built, work), order.outlines)


def with_findings(built: BuiltBlock, work: Worklist) -> BuiltBlock:
    """Return `built` with what the lanes have learned about the transactions that it leaves out."""
    return built._replace(
        invalid=tuple(work.invalid),
        learned=tuple(work.learned.values()),
        stuck=frozenset(work.stuck),
        tickets=work.tickets,
    )


def with_list_parts(built: BuiltBlock, outlines: Mapping[ShardId, bytes]) -> BuiltBlock:
    """Return `built` with its share of the root block's transaction and receipt tries, which the master combines.

    `outlines` has the order metadata of all shards with transactions. It says at which indexes this shard's belong.
    """
    if not built.summary.outline:
        return built
    shard_id = built.summary.shard_id
    own = BlockOrder(outlines, only=shard_id)
    if len(outlines) == 1:
        parts = whole_lists(built.block)
    else:
        parts = list_parts(own, shard_id, built.block.entries, built.receipts)
    return built._replace(list_parts=parts, runs=own.runs)


def may_have_run(block: ShardBlock) -> Callable[[Transaction], bool]:
    """Return a predicate for whether a transaction of this shard may have run in the epoch of `block`: it is in
    the block, or another shard had borrowed its sender's account.
    """
    raws = set(BlockEntries.of(block.entries).raws)
    borrowed = {
        copy.recipient
        for leg in block.legs.tickets
        if isinstance(leg, WriteSet)
        for copy in leg.returned
    }
    return lambda transaction: transaction.raw in raws or transaction.sender in borrowed


def _header(
    opening: Opening,
    entries: BlockEntries,
    receipts: BlockReceipts,
    commitment: bytes,
    state_root: Hash32,
) -> Header:
    context = opening.context
    return Header(
        parent_hash=opening.parent_hash,
        coinbase=context.coinbase,
        state_root=state_root,
        transactions_root=ordered_root(entries.raws),
        receipts_root=ordered_root(receipts.encode()),
        logs_bloom=receipts.bloom,
        number=Epoch(context.number),
        gas_limit=context.gas_limit,
        gas_used=receipts[-1].cumulative_gas_used if receipts else Gas(0),
        timestamp=context.timestamp,
        extra_data=commitment,
        prevrandao=context.prevrandao,
        base_fee=context.base_fee,
        parent_beacon_block_root=opening.parent_root_hash,
    )
