"""A cluster without a network: real transactions, receipts and blocks behind the Node protocol.

Nothing is executed: whoever seals an epoch says what each transaction did. Everything else (hashes, blooms,
cumulative gas, summaries, lookups) is computed from that by the code of the chain itself.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import replace
from typing import Any, NamedTuple

import orjson
from eth_account import Account as Wallet

from quarkparsec.chain.block import BodyEntry, RootBlock, ShardBlock, ShardSummary
from quarkparsec.chain.block_order import outline_of
from quarkparsec.chain.fees import base_fee_after, effective_gas_price
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import NO_LEGS, ExecutionLeg
from quarkparsec.chain.log import EMPTY_BLOOM, Log, bloom, union
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.chain.serial_order import SerialOrder
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import PrunedHistory, QuarkparsecError, Rejected
from quarkparsec.jsonrpc.gateway.filter_store import FilterStore
from quarkparsec.jsonrpc.key_node import KeyNode
from quarkparsec.jsonrpc.method import Client, Method, Subscriber
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.next_block import plan_after
from quarkparsec.jsonrpc.node import (
    Accesses,
    Acknowledged,
    ClusterView,
    Made,
    NewArrivals,
    ShardStatus,
    Simulation,
    SlaveStatus,
    TransactionStatus,
)
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPositions
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.service import Service
from quarkparsec.jsonrpc.views.marks import index_of
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.primitives.store import MemoryStore, Overlay
from quarkparsec.root.blocks import still_upcoming
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.root.health import NOBODY
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.blocks.rows import body_batch
from quarkparsec.shard.index.searching import search
from quarkparsec.shard.index.steps import finish
from quarkparsec.shard.queries.accounts import AccountInfo, ReadAccount, info_of
from quarkparsec.shard.queries.blocks import BlockId, MinedTransaction
from quarkparsec.shard.queries.query import Query, Result
from quarkparsec.shard.queries.table import (
    decode_query,
    encode_query,
    encode_response,
    read_response,
)
from quarkparsec.shard.txpool.arrivals import Arrivals
from quarkparsec.state.account import Account
from quarkparsec.state.tables import KEPT_KEY, OLDEST_KEY, encode_epoch
from quarkparsec.types import (
    Address,
    Epoch,
    Fingerprint,
    Gas,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Stage,
    Wei,
    home_key,
    shard_of,
)
from quarkparsec.wire.development import Settings
from quarkparsec.wire.load import Limit, LoadReport
from quarkparsec.wire.queries import StoredFilter, Submission, WriteFilter
from quarkparsec.wire.simulation import SimulatedBlock
from quarkparsec.wire.traces import Trace, TraceOptions
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.headers import GWEI, SHARD_COUNT, root_block, shard_header
from tests.jsonrpc.memory_network import MemoryNetwork
from tests.jsonrpc.memory_shard import MemoryShard

CHAIN_ID = 20803
ALICE = Wallet.from_key(keccak(b"alice"))
BOB = Recipient(bytes.fromhex("b0" * 20))
TOKEN = Recipient(bytes.fromhex("70" * 20))
TRANSFER = keccak(b"Transfer(address,address,uint256)")


class Did(NamedTuple):
    """The result of a transaction."""

    raw: bytes
    gas_used: int = 21_000
    status: int = 1
    logs: tuple[Log, ...] = ()
    contract: Recipient | None = None
    callees: tuple[Recipient, ...] = ()


def sign(**fields: Any) -> bytes:
    """A transaction of Alice's; type 2 to Bob unless `fields` say otherwise. None leaves a field out."""
    transaction: dict[str, Any] = {"chainId": CHAIN_ID, "to": BOB, "gas": 21_000, "nonce": 0}
    transaction |= {"value": 1, "maxFeePerGas": 10 * GWEI, "maxPriorityFeePerGas": 2 * GWEI}
    if "gasPrice" in fields:
        del transaction["maxFeePerGas"], transaction["maxPriorityFeePerGas"]
    transaction |= fields
    optional = {name: value for name, value in transaction.items() if value is not None}
    return bytes(ALICE.sign_transaction(optional).raw_transaction)


def transfer_log(amount: int = 7, token: Recipient = TOKEN) -> Log:
    """An ERC-20 transfer from nobody to Bob."""
    topics = (TRANSFER, Hash32(bytes(32)), Hash32(bytes(12) + BOB))
    return Log(token, topics, amount.to_bytes(32, "big"))


class MemoryCluster:
    """A Node whose slaves are dicts."""

    chain_id = cluster_id = CHAIN_ID
    first_kept = 0
    client_version = "QuarkParsec/v0.1.0/test"
    first_rules = ChainRules(0, "prague", 30_000_000, 2**24, bytes(20))
    cluster_health = NOBODY
    was_next = False

    def __init__(self) -> None:
        summaries = [
            ShardSummary(ShardId(i), shard_header(0, 0, ()).encode(), 0, 0, Wei(0), Wei(0), ())
            for i in range(SHARD_COUNT)
        ]
        self.roots = [root_block(None, summaries, (), EMPTY_BLOOM)]
        self.filter_positions = FilterPositions()
        self.network = MemoryNetwork(self.roots)
        self.blocks: dict[BlockId, ShardBlock] = {}
        self.stores = [MemoryStore() for _ in range(SHARD_COUNT)]
        """The rows of each shard's blocks."""
        self.is_old_release = False
        """Whether new blocks are stored without their callees."""
        self.searched = []
        self.search_ms = 0
        """How long a round of a search takes. If it takes any time, each page ends after a block."""
        self.block_receipts: dict[BlockId, list[Receipt]] = {}
        self.mined: dict[Hash32, MinedTransaction] = {}
        self.waiting: dict[Hash32, BodyEntry] = {}
        self.on_the_way: dict[Hash32, TransactionStatus] = {}
        """The status of transactions that are neither in a pool nor in a block."""
        self.accounts: dict[Recipient, Account] = {}
        self.codes: dict[Recipient, bytes] = {}
        self.slots: dict[tuple[Recipient, Slot], int] = {}
        self.calls: list[tuple[CallMessage, Epoch]] = []
        self.accesses = Accesses((), Gas(21_000), "")
        self.simulations: list[tuple[Simulation, Epoch]] = []
        self.simulated: Sequence[SimulatedBlock] = ()
        self.oldest_state = 0
        self.outcome: bytes | Exception = b""
        self.trace: object = {"output": "0x"}
        self.traced: list[TraceOptions] = []
        """The options of all traces that were asked for."""
        self.submitted: list[list[bytes]] = []
        self.waits: list[tuple[Hash32, str, int]] = []
        """What was asked of `committed`."""
        self.awaited: list[tuple[int, list[Hash32]]] = []
        """What was asked of `until_blocks`."""
        self.on_wait: Callable[[], object] = lambda: None
        """What happens while somebody waits for a block."""
        self.fault: QuarkparsecError | None = None
        """Why the latest block isn't known."""
        self.trouble = ""
        self.shard_troubles: dict[int, str] = {}
        self.filters = FilterStore()
        self.accepted = Arrivals(0)
        self.now_ms = 0
        self.written = 0
        """The number of notes written, each of which needs another name."""
        self.any_key = True
        """Whether any contract can call any other."""

    # --- what happens in the cluster

    def seal(self, shards: Mapping[int, Sequence[Did]]) -> RootBlock:
        """Commit an epoch in which some shards take part."""
        parent = self.roots[-1]
        epoch = Epoch(len(self.roots))
        summaries = [summary.carried_over() for summary in parent.summaries]
        blooms = []
        for shard_id, done in sorted(shards.items()):
            header = self._seal_shard(BlockId(ShardId(shard_id), epoch), done)
            blooms.append(header.logs_bloom)
            log_count = sum(len(each.logs) for each in done)
            tips = Wei(sum(self._tip(each) for each in done))
            summaries[shard_id] = ShardSummary(
                ShardId(shard_id), header.encode(), len(done), log_count, tips, Wei(0), ()
            )
        participants = tuple(map(ShardId, sorted(shards)))
        self.roots.append(root_block(parent, summaries, participants, union(blooms)))
        return self.roots[-1]

    def seal_in_order(self, *done: tuple[int, Did]) -> RootBlock:
        """Commit a true block whose transactions have run in this order, each in its shard, under tickets."""
        shards = {shard_id: [did for own, did in done if own == shard_id] for shard_id, _ in done}
        block = self.seal(shards)
        summaries = list(block.summaries)
        for shard_id in block.participants:
            calls = [ExecutionLeg(n, n, ()) for n, (own, _) in enumerate(done) if own == shard_id]
            order = SerialOrder(block.number, len(calls), tuple(calls), 0)
            outline = outline_of(order, self.block_receipts[BlockId(shard_id, block.number)])
            summaries[shard_id] = summaries[shard_id]._replace(outline=outline)
        parent = self.roots[-2]
        rules = parent.next_rules or self.first_rules.made_true(block.number).revised(block.number)
        upcoming = still_upcoming(parent)
        self.roots[-1] = replace(block, summaries=tuple(summaries), rules=rules, upcoming=upcoming)
        return self.roots[-1]

    def record(self, *changes: RuleChange) -> None:
        """Commit an empty block with these as its upcoming changes of rules."""
        block = self.seal_in_order()
        self.roots[-1] = replace(block, upcoming=changes)

    def _seal_shard(self, block_id: BlockId, done: Sequence[Did]) -> Header:
        receipts: list[Receipt] = []
        entries: list[BodyEntry] = []
        gas = logs = 0
        for index, each in enumerate(done):
            transaction = decode_transaction(each.raw)
            gas += each.gas_used
            receipts.append(self._receipt(transaction, each, gas))
            key = home_key(transaction.to or transaction.sender)
            entries.append(BodyEntry(each.raw, transaction.sender, key))
            self.waiting.pop(transaction.hash, None)
            self.mined[transaction.hash] = MinedTransaction(
                block_id, index, logs, entries[-1], receipts[-1]
            )
            logs += len(each.logs)
        header = shard_header(block_id.epoch, gas, [log for each in done for log in each.logs])
        self.blocks[block_id] = ShardBlock(header, tuple(entries), NO_LEGS, Wei(0))
        self.block_receipts[block_id] = receipts
        callees = {position: each.callees for position, each in enumerate(done)}
        rows = body_batch(
            self.blocks[block_id], receipts, None if self.is_old_release else callees
        )
        self.stores[block_id.shard_id].write(rows, sync=False)
        return header

    def _receipt(self, transaction: Transaction, done: Did, cumulative_gas: int) -> Receipt:
        return Receipt(
            transaction.type,
            done.status,
            Gas(cumulative_gas),
            bloom(done.logs),
            done.logs,
            Gas(done.gas_used),
            effective_gas_price(transaction, base_fee_after(self.roots[-1])),
            done.contract,
        )

    def _tip(self, done: Did) -> int:
        base_fee = base_fee_after(self.roots[-1])
        return done.gas_used * (
            effective_gas_price(decode_transaction(done.raw), base_fee) - base_fee
        )

    # --- the Node protocol

    def entropy(self) -> bytes:
        return keccak(b"entropy" + bytes(self.written))

    def head(self) -> RootBlock:
        if self.fault is not None:
            raise self.fault
        return self.roots[-1]

    upstream = None
    is_development = False
    limits = DEFAULT_LIMITS
    min_epoch_ms = 0
    load = LoadReport(Limit.NOTHING, "All is well.")

    def last_seen_head(self) -> RootBlock:
        return self.roots[-1]

    async def next_plan(self) -> EpochPlan:
        return plan_after(self.head(), self.first_rules, 0, Settings())

    async def pending_block(self) -> None:
        return None

    async def load_report(self) -> LoadReport:
        return self.load

    def cluster_view(self) -> ClusterView:
        shards = [
            ShardStatus(
                ShardId(i),
                f"slave-{i % 2}",
                self.head().number,
                self.shard_troubles.get(i, ""),
                100,
                1,
                (SlaveStatus(f"slave-{i % 2}", i % 2 == 0),),
            )
            for i in range(SHARD_COUNT)
        ]
        slaves = (SlaveStatus("slave-0", True), SlaveStatus("slave-1", False))
        network = self.network.status, len(self.network.met)
        return ClusterView(
            tuple(shards), slaves, "master-0", self.cluster_health, 1, self.trouble, *network
        )

    async def request(self, query: Query[Any, Result]) -> Result:
        shard: Any = MemoryShard(self, getattr(query, "shard_id", None))
        asked = decode_query(encode_query(query))
        return read_response(query, encode_response(asked, shard))

    async def request_all(self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        return [await self.request(query) for query in queries]

    async def root_blocks(self, epochs: Sequence[Epoch]) -> Sequence[RootBlock]:
        if any(0 < epoch < self.first_kept for epoch in epochs):
            raise PrunedHistory("that block is no longer kept")
        return [self.roots[epoch] for epoch in epochs]

    async def block_hashes(self, first: Epoch, last: Epoch) -> Sequence[Hash32]:
        return [block.hash for block in self.roots[first : last + 1]]

    async def last_kept_block(self, epoch: Epoch) -> RootBlock:
        return self.roots[epoch]

    async def root_block_by_hash(self, block_hash: Hash32) -> RootBlock | None:
        return next((block for block in self.roots if block.hash == block_hash), None)

    async def until_blocks(self, number: int, hashes: Sequence[Hash32], client: str) -> None:
        self.awaited.append((number, list(hashes)))
        self.on_wait()

    async def submit(self, raws: Sequence[bytes]) -> Sequence[Acknowledged | QuarkparsecError]:
        self.submitted.append(list(raws))
        return [self._admit(raw) for raw in raws]

    def _admit(self, raw: bytes) -> Acknowledged | QuarkparsecError:
        try:
            transaction = decode_transaction(raw)
        except QuarkparsecError as error:
            return error
        if transaction.hash in self.waiting:
            return Rejected("already known")
        key = home_key(transaction.sender)
        self.waiting[transaction.hash] = BodyEntry(raw, transaction.sender, key)
        submission = Submission(self._home_of(transaction), raw, transaction.sender, key, False)
        self.accepted.note(self.now_ms, [submission])
        start = self.head().header.timestamp
        return Acknowledged(
            transaction.hash, self._next_epoch(), start, self._home_of(transaction), Stage.ADMITTED
        )

    async def find_transaction(
        self, transaction_hash: Hash32
    ) -> MinedTransaction | BodyEntry | None:
        return self.mined.get(transaction_hash) or self.waiting.get(transaction_hash)

    async def committed(
        self, transaction_hash: Hash32, client: str, limit_ms: int
    ) -> MinedTransaction | None:
        self.waits.append((transaction_hash, client, limit_ms))
        self.on_wait()
        return self.mined.get(transaction_hash)

    async def transaction_status(self, transaction_hash: Hash32) -> TransactionStatus | None:
        if transaction_hash in self.on_the_way:
            return self.on_the_way[transaction_hash]
        mined, entry = self.mined.get(transaction_hash), self.waiting.get(transaction_hash)
        if mined is not None:
            place = self._fingerprint(mined), mined.transaction_index
            return TransactionStatus(Stage.COMMITTED, *mined.block, *place, is_queued=False)
        if entry is None:
            return None
        shard_id = self._home_of(decode_transaction(entry.raw))
        return TransactionStatus(
            Stage.ADMITTED, shard_id, self._next_epoch(), None, 0, is_queued=False
        )

    def _fingerprint(self, mined: MinedTransaction) -> Fingerprint:
        return self.blocks[mined.block].serial_order.position(mined.transaction_index).fingerprint

    def _next_epoch(self) -> Epoch:
        return Epoch(self.head().number + 1)

    def _home_of(self, transaction: Transaction) -> ShardId:
        return shard_of(home_key(transaction.sender), SHARD_COUNT)

    async def render_view(self, items: int, view: Callable[[], Made]) -> Made:
        return view()

    async def search(self, searches, kind):
        """The true searches, on the rows of the blocks. They have no index."""
        self.searched += searches
        self.now_ms += self.search_ms
        marks = {
            KEPT_KEY: encode_epoch(self.first_kept),
            OLDEST_KEY: encode_epoch(self.oldest_state),
        }
        readers = (Overlay(self.stores[each.shard_id], marks) for each in searches)
        return [
            finish(search(reader, each, lambda: bool(self.search_ms)))
            for reader, each in zip(readers, searches, strict=True)
        ]

    def clock_ms(self):
        return self.now_ms

    async def arrivals(self, after: Mapping[str, int]) -> NewArrivals:
        answer = self.accepted.after(self.now_ms, after.get("slave-0"))
        entries = [(each.raw, Recipient(each.sender)) for each in answer.arrivals]
        return NewArrivals(entries, {"slave-0": answer.last})

    async def read_filter(self, name: bytes) -> StoredFilter | None:
        return self.filters.read(self.now_ms, name)

    async def write_filter(self, order: WriteFilter) -> bool:
        self.written += 1
        return self.filters.write(self.now_ms, order)

    async def address(self, recipient: Recipient) -> Address:
        account = self.accounts.get(recipient)
        return Address(recipient, account.shard_key if account else home_key(recipient))

    async def account_info(self, recipient: Recipient, epoch: Epoch) -> AccountInfo:
        return info_of(await self.request(ReadAccount(recipient, epoch)))

    async def account_infos(
        self, recipients: Sequence[Recipient], epoch: Epoch
    ) -> list[AccountInfo]:
        return [await self.account_info(each, epoch) for each in recipients]

    async def call_together(
        self, client: str, requests: Sequence[CallMessage], epoch: Epoch
    ) -> list[None]:
        return [None] * len(requests)

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        self.calls.append((request, epoch))
        self.was_next = is_next
        if isinstance(self.outcome, Exception):
            raise self.outcome
        return self.outcome

    async def estimate_gas(self, request: CallMessage, epoch: Epoch) -> Gas:
        await self.call(request, epoch)
        return Gas(21_000)

    async def list_accesses(self, request: CallMessage, epoch: Epoch) -> Accesses:
        self.calls.append((request, epoch))
        return self.accesses

    async def simulate(self, wanted: Simulation, epoch: Epoch) -> Sequence[SimulatedBlock]:
        self.simulations.append((wanted, epoch))
        return self.simulated

    async def traces(
        self,
        block: RootBlock,
        wanted: MinedTransaction | None,
        options: TraceOptions,
        results: TraceResults,
    ) -> Sequence[Trace]:
        """The traces show `trace`, whatever happened."""
        self.traced.append(options)
        mined = [
            (transaction_hash, each)
            for transaction_hash, each in self.mined.items()
            if each.block.epoch == block.number and wanted in (each, None)
        ]
        mined.sort(
            key=lambda pair: index_of(block, pair[1].block.shard_id, pair[1].transaction_index)
        )
        is_empty_list = options.tracer == "parityCalls" and not isinstance(self.trace, list)
        shown = orjson.dumps([] if is_empty_list else self.trace)
        results.add(len(mined) * len(shown), self.limits)
        return [Trace(transaction_hash, shown) for transaction_hash, _ in mined]

    async def revert_data(self, block, wanted, client, pay):
        """No transaction has reverted with anything."""
        return {}

    async def chosen_traces(self, block, chosen, options, results):
        wanted = {
            transaction_hash
            for transaction_hash, each in self.mined.items()
            if each.transaction_index in chosen.get(each.block.shard_id, ())
        }
        traces = await self.traces(block, None, options, results)
        return [each for each in traces if each.transaction_hash in wanted]

    async def storage_words(self, parent: RootBlock, block: RootBlock, page: Any) -> list[Any]:
        """No account has storage in a page."""
        return []

    async def trace_call(
        self, request: CallMessage, epoch: Epoch, options: TraceOptions, *, is_next: bool = False
    ) -> Trace:
        await self.call(request, epoch, is_next=is_next)
        self.traced.append(options)
        return Trace(b"", orjson.dumps(self.trace))


class Door:
    """A Service over a MemoryCluster, or over one shard key of it, asked synchronously."""

    def __init__(
        self,
        cluster: MemoryCluster,
        key: ShardKey | None = None,
        methods: Mapping[str, Method] = METHODS,
    ) -> None:
        node = cluster if key is None else KeyNode(cluster, key)
        self.network_address = "192.0.2.1"
        self.faults: list[tuple[str, Exception]] = []
        self.budget = 10**9
        self.room_bytes = 10**9
        self.pieces: list[bytes] = []
        """The pieces of the last answer, if it was streamed."""
        self.subscriber: Subscriber | None = None
        self.service = Service(
            node,
            methods,
            together=_together,
            report_fault=self._report_fault,
        )

    def handle(self, body: bytes) -> bytes:
        """The answer to a body."""
        client = Client(
            self.network_address,
            self._spend,
            self._add_bytes,
            nullcontext(),
            subscriber=self.subscriber,
        )

        async def answer() -> bytes:
            reply = await self.service.handle(body, client)
            self.pieces = [] if isinstance(reply, bytes) else [piece async for piece in reply]
            return reply if isinstance(reply, bytes) else b"".join(self.pieces)

        return run_steadily(answer())

    def exchange(self, message: object) -> Any:
        """The parsed answer to a message or batch; None for silence."""
        answer = self.handle(orjson.dumps(message))
        return orjson.loads(answer) if answer else None

    def request(self, method: str, *params: object) -> Any:
        """The result of one request; fails if it's an error."""
        answer = self.exchange({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        assert "error" not in answer, answer
        return answer["result"]

    def refusal(self, method: str, *params: object) -> dict[str, Any]:
        """The error of one request; fails if it's a result."""
        answer = self.exchange({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        assert "result" not in answer, answer
        error: dict[str, Any] = answer["error"]
        return error

    def _spend(self, cost: int) -> bool:
        if cost > self.budget:
            return False
        self.budget -= cost
        return True

    def _add_bytes(self, size_bytes: int) -> bool:
        self.room_bytes -= size_bytes
        return self.room_bytes >= 0

    def _report_fault(self, method: str, fault: Exception) -> None:
        self.faults.append((method, fault))


async def _together(
    coroutines: Sequence[Coroutine[Any, Any, list[bytes]]],
) -> Sequence[list[bytes]]:
    return await asyncio.gather(*coroutines)
