"""Reads the blocks of a cluster in one thread as a gateway does, and compares the answers with one plain EVM's."""

from types import SimpleNamespace

import orjson

from cluster.gateway.tracing.remote_storage import RemoteStorage
from cluster.gateway.tracing.remote_traces import RemoteTraces
from quarkparsec.chain.genesis.accounts import write_account
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.node import StoragePage
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.maintenance.audit.exporting import Export
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.primitives.progress import untracked
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.trial import FIRST_TRIAL
from quarkparsec.runners.validity import check
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.dispatch import run_query
from quarkparsec.shard.calls.execution import EVERYWHERE, block_of
from quarkparsec.shard.calls.messages import environment_in, parameters_of
from quarkparsec.shard.calls.remote_reader import request_for
from quarkparsec.shard.calls.state_reader import KeptRows, StateReader
from quarkparsec.shard.calls.tracers.table import tracer_for
from quarkparsec.shard.calls.tracers.tracer import Coinbase, Traced, TracedState
from quarkparsec.shard.calls.tracing import run_traced
from quarkparsec.shard.lanes.legs import credit_fees
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.shard.queries.table import encode_response, read_response
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import home_key
from quarkparsec.wire.traces import TraceOptions
from tests.cluster.steady_loop import run_steadily
from tests.conformance.blocks.traces import expect_same, within
from tests.runners.dict_state import DictState

CALLS, PRESTATE = TraceOptions("callTracer"), TraceOptions("prestateTracer")


class Gateway:
    """A gateway's readers of blocks, with the disks of `cluster` in place of a router."""

    def __init__(self, cluster):
        self._cluster, self._count = cluster, len(cluster.shards)
        self._parameters, self._cache = parameters_of(cluster.genesis), KeptRows()
        router = SimpleNamespace(
            limits=DEFAULT_LIMITS,
            request=_awaitable(self._answer_at_home),
            settled=lambda attempt: attempt(),
            root=SimpleNamespace(
                head=cluster.chain.head, by_number=_awaitable(cluster.chain.require)
            ),
            slaves=SimpleNamespace(request_replica=_awaitable(self._run)),
        )
        receipts = _awaitable(lambda queries: [*map(self._ask, queries)])
        self._traces, self._storage = RemoteTraces(router, None, receipts), RemoteStorage(router)

    def traces(self, block, options, index=None):
        """The traces of all transactions, or of that at `index` alone."""
        results = TraceResults("", lambda _: True)
        if index is None:
            asked = self._traces.of_block(block, None, options, results)
        else:
            shard_id, position = block.order.place(index)
            asked = self._traces.of_chosen(block, {shard_id: [position]}, options, results)
        return [orjson.loads(trace.json) for trace in run_steadily(asked)]

    def storage(self, block, index, contract):
        """Before the transaction at `index`."""
        parent = self._cluster.chain.require(block.number - 1)
        page = StoragePage(contract, index, b"", 1_000, "")
        words = run_steadily(self._storage.words(parent, block, page))
        return [(slot, int.from_bytes(word)) for slot, word in words]

    def _run(self, shard_id, query, _kind):
        disk, epoch = self._cluster.disks[shard_id], query.environment.epoch
        reader = StateReader(disk, self._ask, self._cache, self._count, epoch)
        return run_query(self._parameters, reader, query, lambda: False)

    def _ask(self, query):
        return read_response(query, self._answer(query, request_for(query, self._count).shard_id))

    def _answer_at_home(self, query):
        return self._answer(query, home_key(query.recipient) % self._count)

    def _answer(self, query, shard_id):
        disk = self._cluster.disks[shard_id]
        return encode_response(
            query, Shard(self._cluster.genesis, shard_id, None, disk, self._count)
        )


def _awaitable(function):
    async def call(*arguments):
        return function(*arguments)

    return call


class PlainChain:
    """Runs the blocks of `cluster` on one EVM that has all accounts, and no spread contract."""

    def __init__(self, cluster, tracers, contracts):
        """`tracers`: options by name. `contracts`: whose storage is compared."""
        self._cluster, self._tracers, self._contracts = cluster, tracers, contracts
        self._gateway, self.state = Gateway(cluster), DictState()
        for recipient, entry in cluster.genesis.alloc.entries.items():
            storage = {int.from_bytes(slot): word for slot, word in entry.storage.items()}
            terms = entry.balance, entry.nonce, entry.code, storage, home_key(recipient)
            self.state.put(recipient, *terms)

    def check_block(self, number):
        """Raise Violation unless the readers of the next block, `number`, show what this EVM does."""
        chain, gateway = self._cluster.chain, self._gateway
        block, parent = chain.require(number), chain.require(number - 1)
        context = self._context(block, parent)
        shown = {name: gateway.traces(block, options) for name, options in self._tracers.items()}
        unpaid, first_log = parent.fees_pending, 0
        for index, (entry, receipt) in enumerate(self._cluster.results(number)):
            transaction = decode_transaction(entry.raw, entry.sender)
            name = f"transaction {index} of block {number}"
            if self._contracts:
                self._check_storage(block, index, name)
            working = context.working_state(self.state, EVERYWHERE)
            state = TracedState(working, coinbase=Coinbase(context.coinbase, unpaid))
            place = number, block.hash, index, first_log
            runs_out_of_gas = "out of gas" in str(
                _trace(state, transaction, context, CALLS, place)
            )
            for turn, (tracer, options) in enumerate(self._tracers.items()):
                right = _trace(state, transaction, context, options, place)
                if runs_out_of_gas and options == PRESTATE:
                    right = within(right, shown[tracer][index])
                elif runs_out_of_gas and options.tracer == "erc7562Tracer":
                    right = _with_reads_of(right, shown[tracer][index])
                expect_same(f"{tracer} of {name}", shown[tracer][index], right)
                if turn == index % len(self._tracers):
                    alone = gateway.traces(block, options, index)
                    expect_same(f"{tracer} of {name} alone", alone, [right])
            done = execute(working, transaction, home_key(transaction.sender), context)
            outcome = receipt.status, receipt.gas_used, receipt.logs
            expect_same(f"the receipt of {name}", outcome, (done.status, done.gas_used, done.logs))
            self.state.absorb(working)
            unpaid, first_log = unpaid + done.tip, first_log + len(done.logs)
        working = context.working_state(self.state, EVERYWHERE)
        credit_fees(working, context.coinbase, unpaid - block.fees_pending)
        self.state.absorb(working)

    def check_export(self, number):
        """Raise Violation unless an export of block `number`, the last that was checked, has this EVM's accounts."""
        cluster, state = self._cluster, self.state
        disks = {shard_id: cluster.disks[shard_id] for shard_id in cluster.shards}
        export = Export(cluster.genesis, cluster.chain, disks, number, for_geth=True)
        shown = dict(export.accounts(untracked))
        pending = {cluster.genesis.coinbase: export.block.fees_pending}
        for recipient, account in state.accounts.items():
            balance, code = (
                account.balance + pending.get(recipient, 0),
                state.code(account.code_hash),
            )
            words = {slot: word for slot, word in state.slots[recipient].items() if word}
            right = write_account(GenesisEntry(0, account.nonce, balance, code or b"", words))
            name = "0x" + recipient.hex()
            expect_same(f"{name} in the export of block {number}", shown.get(name), right)

    def _context(self, block, parent):
        disk = self._cluster.disks[block.participants[0]]
        environment = environment_in(BlockStore(disk).block(block.number), parent.shard_count)
        return block_of(
            parameters_of(self._cluster.genesis), BlockStore(disk).root_hash, environment
        )

    def _check_storage(self, block, index, name):
        contract = self._contracts[index % len(self._contracts)]
        words = [item for item in self.state.slots.get(contract, {}).items() if item[1]]
        right = sorted(words, key=lambda item: keccak(item[0]))
        shown = self._gateway.storage(block, index, contract)
        expect_same(f"the storage of {contract.hex()} before {name}", shown, right)


def _with_reads_of(call, shown):
    """An erc7562Tracer's `call` with only those reads that `shown` has, as `within` does for a prestate."""
    slots, reads = call["accessedSlots"], shown["accessedSlots"]["reads"]
    slots["reads"] = {slot: words for slot, words in slots["reads"].items() if slot in reads}
    for pair in zip(call.get("calls", ()), shown.get("calls", ()), strict=False):
        _with_reads_of(*pair)
    return call


def _trace(state, transaction, context, options, place):
    state.journal.begin_transaction(home_key(transaction.sender))
    terms, tracer = (
        check(state.working, transaction, context, context.gas_limit),
        tracer_for(options),
    )
    done = run_traced(state, transaction, context, terms, FIRST_TRIAL, tracer)
    return orjson.loads(tracer.json(Traced(transaction, done, *place)))
