"""Tracing by re-execution: runs committed transactions, or a call, under one of the tracers.

The body of a shard block records everything that its transactions read from other shards (`chain.legs`). So the shard
can re-execute them alone, in their serial order, on its state before the block. The requested transaction runs with a
tracer attached, and must produce the result in its receipt. If the shard has been split since, the other half holds
part of that state (`past_shard`).

The block doesn't record the recipient's account for a transfer to another shard, because the money arrived there
later. A tracer that reports accounts gets it from `transfer_parties`. For other tracers, and in a block that isn't in
execution order, the account is read from its home as it was before the block. Nor does a block record the accounts of
contracts that were used through forwarding pointers (`referred_accounts`).

A call is traced as if it were a transaction with the sender's next nonce.
"""

from collections.abc import Collection, Iterator
from functools import cached_property, partial
from itertools import accumulate
from typing import Final

from msgspec.structs import replace

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.errors import Corrupt, Rejected, Unavailable
from quarkparsec.limits import NONCE_MAX
from quarkparsec.operator_limits import Limits
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.call import prepare
from quarkparsec.runners.evm.runner import run_with_watcher
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.named_targets import find_target
from quarkparsec.runners.outcome import Done, Outcome
from quarkparsec.runners.trial import OutOfTime as Clock
from quarkparsec.runners.trial import Trial
from quarkparsec.runners.validity import GasTerms, check
from quarkparsec.shard.blocks.replay import Due, run_lanes
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.execution import CallContext, block_of
from quarkparsec.shard.calls.messages import ChainParameters
from quarkparsec.shard.calls.overriding import top_up
from quarkparsec.shard.calls.past_epoch import PastEpoch
from quarkparsec.shard.calls.referred_accounts import ReferredAccounts, RemoteAccount
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.calls.tracers.table import tracer_for
from quarkparsec.shard.calls.tracers.tracer import (
    BalanceAndNonce,
    Coinbase,
    Traced,
    TracedState,
    Tracer,
    too_large,
)
from quarkparsec.shard.calls.transfer_parties import TransferParties
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.queries.accounts import Lend
from quarkparsec.types import Address, Epoch, Gas, Hash32, Lane, Nonce, Recipient
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.traces import Trace, TraceCall, TraceOptions, Traces, TraceTransactions

TIMED_OUT: Final = "execution timeout"
"""geth's error text for a trace that takes too long."""


def trace_timed_out(limits: Limits, options: TraceOptions | None = None) -> Rejected:
    """Return the error for a trace that timed out. It cites the operator's limit, unless the client's was lower."""
    if options is not None and options.time_ms < limits.trace_time_ms:
        return Rejected(TIMED_OUT)
    return Rejected(f"{TIMED_OUT}; {limits.cite('rpc.tracetimeout')}")


def trace_transactions(
    chain: ChainParameters,
    reader: StateReader,
    query: TraceTransactions,
    out_of_time: Clock,
) -> Traces:
    """Trace the requested transactions of one shard block. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    query = replace(query, options=_with_size_limit(query.options, chain))
    try:
        return _collect_traces(_Replay(chain, reader, query, out_of_time), query)
    except OutOfTime as error:
        raise trace_timed_out(chain.limits, query.options) from error
    except Corrupt as error:
        # This must not stop the shard: a damaged disk is detected elsewhere.
        raise Rejected(f"the block can't be run again: {error}") from error


def trace_call(
    chain: ChainParameters,
    reader: StateReader,
    query: TraceCall,
    out_of_time: Clock,
) -> Traces:
    """Trace a call on committed state. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    context = CallContext(reader, query, block_of(chain, reader.root_hash, query.environment))
    journal, call, block = context.journal, context.call, context.block
    if query.options.tracer == "parityReplay":
        # Parity's trace_call funds the sender; geth's tracers don't.
        top_up(journal, call)
    block, terms = prepare(journal, call, block)
    nonce = Nonce(journal.entry(call.sender).nonce)
    if nonce > NONCE_MAX:
        raise Rejected(f"nonce has max value: {nonce}")
    transaction = replace(call.unsigned(), nonce=nonce)
    journal.begin_transaction(call.frame_key)
    tracer, trial = tracer_for(_with_size_limit(query.options, chain)), Trial(Gas(0), out_of_time)
    try:
        state = TracedState(context.working, coinbase=Coinbase(block.coinbase))
        done = run_traced(state, transaction, block, terms, trial, tracer)
    except OutOfTime as error:
        raise trace_timed_out(chain.limits, query.options) from error
    if not isinstance(done, Done):
        raise Unavailable(f"the call can't run: {done}")
    traced = Traced(transaction, done, Epoch(query.environment.epoch), None, 0)
    return Traces([Trace(b"", tracer.json(traced))])


def run_traced(
    state: TracedState,
    transaction: Transaction,
    block: BlockContext,
    terms: GasTerms,
    trial: Trial,
    tracer: Tracer,
) -> Outcome:
    """Run the journal's open transaction under `tracer`, undo it, and return its outcome.

    Raises OutOfTime, Rejected.
    """
    tracer.see_before(state)
    outcome = run_with_watcher(state.journal, transaction, block, terms, trial, tracer)
    if isinstance(outcome, Done):
        tracer.see_after()
    state.journal.rollback(0)
    return outcome


def _with_size_limit(options: TraceOptions, chain: ChainParameters) -> TraceOptions:
    return replace(options, bytes_max=chain.limits.trace_bytes)


def _collect_traces(replay: _Replay, query: TraceTransactions) -> Traces:
    """Run `replay` up to the last requested transaction, and trace those that `query` requests."""
    last, bytes_max = max(query.only, default=query.position), query.options.bytes_max
    traces, size_bytes = [], 0
    for position, due in enumerate(replay.run()):
        if replay.is_wanted(position):
            traces.append(replay.trace(position, due))
            size_bytes += len(traces[-1].json)
        if size_bytes > bytes_max:
            raise too_large(bytes_max)
        if position == last:
            break
    return Traces(traces)


class _Replay:
    """The re-execution of one shard block for a trace."""

    def __init__(
        self,
        chain: ChainParameters,
        reader: StateReader,
        query: TraceTransactions,
        out_of_time: Clock,
    ) -> None:
        self._query: Final = query
        self._out_of_time: Final = out_of_time
        past = self._past = PastEpoch(chain, reader, query)
        block = self._block = past.own_block
        self._receipts: Final = BlockStore(reader.snapshot).receipts(past.number)
        self._logs_before: Final = [
            0,
            *accumulate(len(receipt.logs) for receipt in self._receipts),
        ]
        past.before.own.expect(_parties(block, query.position))
        self._draft: Final = BlockDraft(*past.start_of(past.own_id))
        participants = query.environment.participants
        self._others: Final = ReferredAccounts(past, self._draft, participants, out_of_time)
        self._coinbase: Final = PastCoinbase(past, self._draft, self._others, participants)
        self._parties: TransferParties | None = None
        if tracer_for(query.options).shows_accounts and block.is_true and block.transfers:
            self._parties = TransferParties(
                block, self._draft.context.fork, past.after, reader.ask
            )

    def run(self) -> Iterator[Due]:
        """Run the block's transactions in order, yielding each one before it runs."""
        for due in run_lanes(self._draft, self._block):
            if self._out_of_time():
                raise OutOfTime(TIMED_OUT)
            yield due
            if self._parties and due.lane is Lane.TRANSFERS:
                self._parties.record_transfer(due.signed.transaction, due.signed.frame_key)

    def trace(self, position: int, due: Due) -> Trace:
        """Trace `due`, the next transaction, which is at `position`. Its changes are undone afterwards."""
        transaction, frame_key, trial = due.signed
        working, context = self._draft.state, self._draft.context
        if self._parties and due.lane is Lane.TRANSFERS:
            self._parties.catch_up(working, transaction)
        working.journal.begin_transaction(frame_key, transaction.named)
        working.borrowed.begin_loan(self._borrowed(due))
        if due.lane is not Lane.TRANSFERS:  # lane 3 has already queried the target's home
            find_target(working, transaction, context)
        terms = check(working, transaction, context, self._draft.gas_left)
        tracer = tracer_for(self._query.options)
        trial = trial._replace(out_of_time=self._out_of_time)
        state = TracedState(working, self._others, self._coinbase_at(position, due))
        outcome = run_traced(state, transaction, context, terms, trial, tracer)
        if not (isinstance(outcome, Done) and _matches_receipt(outcome, self._receipts[position])):
            raise Corrupt(f"the transaction's result differs from its receipt: {outcome}")
        environment = self._query.environment
        traced = Traced(
            transaction,
            outcome,
            Epoch(environment.epoch),
            Hash32(environment.block_hash),
            environment.indexes[position]
            if environment.indexes
            else environment.first_index + position,
            self._first_log_index(position),
        )
        return Trace(transaction.hash, tracer.json(traced))

    def is_wanted(self, position: int) -> bool:
        """Return whether the query requests a trace of the transaction at `position`."""
        query = self._query
        is_left_out = query.options.only_failed and self._receipts[position].status
        is_named = position in query.only if query.only else query.position in (position, None)
        return is_named and not is_left_out

    def _coinbase_at(self, position: int, due: Due) -> Coinbase | None:
        """Return the coinbase for the transaction at `position`; None if the query has no unpaid tips for it."""
        tips = self._query.environment.unpaid_tips
        if not tips:
            return None
        parties = self._parties if due.lane is Lane.TRANSFERS else None
        unpaid = from_amount(tips[position - (self._query.position or 0)])
        return Coinbase(
            self._draft.context.coinbase, unpaid, partial(self._coinbase.account, parties)
        )

    def _first_log_index(self, position: int) -> int:
        """Return how many logs the root block has before the transaction at `position`."""
        others = self._query.environment.other_logs
        if not others:  # the history index's tracer needs no log indexes
            return self._logs_before[position]
        return self._logs_before[position] + others[position - (self._query.position or 0)]

    def _borrowed(self, due: Due) -> tuple[EntryCopy, ...]:
        """Return the copies of other shards' accounts that the transaction `due` sees."""
        transaction, frame_key, _ = due.signed
        to = transaction.to
        if due.lane is not Lane.TRANSFERS or to is None or self._draft.state.shard.owns(frame_key):
            return due.borrowed
        if self._parties:
            return (self._parties.recipient(Address(to, frame_key)),)
        copy = self._past.before.lend(Lend(to, frame_key, Epoch(self._past.number - 1)))
        return (EntryCopy(to, b"") if copy.is_reference else copy,)


def _parties(block: ShardBlock, last: int | None) -> Iterator[Recipient]:
    """Yield the senders and targets of the transactions of `block`, up to position `last` (all if None)."""
    for entry in block.entries[: None if last is None else last + 1]:
        yield entry.sender
        if (to := decode_transaction(entry.raw, entry.sender).to) is not None:
            yield to


def _matches_receipt(done: Done, receipt: Receipt) -> bool:
    return (done.status, done.gas_used, done.logs) == (
        receipt.status,
        receipt.gas_used,
        receipt.logs,
    )


class PastCoinbase:
    """Reads the coinbase's account, without its unpaid tips, while one shard's block is re-executed.

    The coinbase really gets all tips at the end of the block, or of a later block if its shard is unreachable. But
    state diffs show it as paid by each transaction at once, by adding the *unpaid* tips of earlier transactions to
    its balance. Then each diff starts where the previous one ended, and the last ends at the balance after the block.
    """

    def __init__(
        self,
        past: PastEpoch,
        draft: BlockDraft,
        others: ReferredAccounts,
        participants: Collection[int],
    ) -> None:
        self._past: Final = past
        self._draft: Final = draft
        self._others: Final = others
        self._participants: Final = participants

    def account(self, parties: TransferParties | None) -> tuple[BalanceAndNonce, bytes]:
        """Return the coinbase's balance, nonce and code before the next transaction.

        Pass `parties` if that transaction is a transfer of lane 3, so that earlier transfers to the coinbase count.
        """
        address, journal = self._address, self._draft.journal
        if self._draft.state.shard.owns(address.shard_key):
            entry, owed = journal.entry(address.recipient), parties.owed(address) if parties else 0
            return BalanceAndNonce(entry.balance + owed, entry.nonce), journal.code(
                address.recipient
            )
        shard_id = self._past.before.shard(address.shard_key).place.shard_id
        if parties and shard_id in self._participants:
            found = RemoteAccount.of(parties.recipient(address))
        elif borrowed := TracedState(self._draft.state).balance_and_nonce(address.recipient):
            # Earlier transactions of the open leg may have changed the leg's borrowed copy.
            found = RemoteAccount(*borrowed, journal.code_hash(address.recipient))
        else:
            found = self._others.at(address)
        return found.balance_and_nonce, self._code(found.code_hash)

    @cached_property
    def _address(self) -> Address:
        return self._others.address_of(self._draft.context.coinbase)

    def _code(self, code_hash: Hash32) -> bytes:
        """Return the coinbase's code with `code_hash`. The leg under way may have set it, and no shard has it yet."""
        return self._draft.state.shard.codes.get(code_hash) or self._past.code(
            self._address, code_hash
        )
