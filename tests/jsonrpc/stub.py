"""A stub of a node, only for what a development chain (chain.py) can't produce:

- blocks of earlier releases, other rules, transactions without tickets, and blocks that are full or very many;
- pruned history, processes in trouble, followers and members, and a clock that a test moves;
- any error as the outcome of a call, and exactly what the service asks of a node.

It has no accounts and no pool, and executes nothing: whoever seals an epoch says what each transaction did. The rows
of its blocks are written, read and searched by the shards' own code.
"""

import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

import orjson

from quarkparsec.chain.block import BodyEntry, RootBlock, ShardBlock, ShardSummary
from quarkparsec.chain.fees import base_fee_after, effective_gas_price
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import NO_LEGS
from quarkparsec.chain.log import EMPTY_BLOOM, Log, bloom, union
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.errors import PrunedHistory, QuarkparsecError
from quarkparsec.jsonrpc.gateway.filter_store import FilterStore
from quarkparsec.jsonrpc.next_block import plan_after
from quarkparsec.jsonrpc.node import ClusterView, ShardStatus, SlaveStatus
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPositions
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.primitives.store import MemoryStore, Overlay
from quarkparsec.root.blocks import still_upcoming
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.root.health import NOBODY
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.blocks.rows import body_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.index.progress import IndexProgress
from quarkparsec.shard.index.searching import search
from quarkparsec.shard.index.steps import finish
from quarkparsec.shard.queries.accounts import ReadAccount, ReadPendingNonce
from quarkparsec.shard.queries.blocks import BlockId, MinedTransaction
from quarkparsec.shard.queries.query import Query
from quarkparsec.shard.queries.table import (
    decode_query,
    encode_query,
    encode_response,
    read_response,
)
from quarkparsec.state.tables import KEPT_KEY, OLDEST_KEY, encode_epoch
from quarkparsec.types import (
    Address,
    Epoch,
    Gas,
    Hash32,
    Recipient,
    ShardId,
    Wei,
    home_key,
)
from quarkparsec.wire.development import Settings
from quarkparsec.wire.load import Limit, LoadReport
from quarkparsec.wire.queries import StoredFilter, WriteFilter
from quarkparsec.wire.traces import Trace
from tests.jsonrpc.accounts import BOB, CHAIN_ID, TOKEN, TRANSFER
from tests.jsonrpc.headers import SHARD_COUNT, root_block, shard_header
from tests.jsonrpc.stub_network import StubNetwork


class Did(NamedTuple):
    """What a successful transaction did."""

    raw: bytes
    gas_used: int = 21_000
    logs: tuple[Log, ...] = ()
    callees: tuple[Recipient, ...] = ()


def transfer_log(amount: int = 7) -> Log:
    """An ERC-20 transfer from nobody to Bob."""
    topics = (TRANSFER, Hash32(bytes(32)), Hash32(bytes(12) + BOB))
    return Log(TOKEN, topics, amount.to_bytes(32, "big"))


class StubNode:
    """The parts of a `Node` that those tests need."""

    chain_id = cluster_id = CHAIN_ID
    first_kept = 0
    client_version = "QuarkParsec/v0.1.0/test"
    first_rules = ChainRules(0, "prague", 30_000_000, 2**24, bytes(20))
    cluster_health = NOBODY
    upstream = None
    is_development = False
    limits = DEFAULT_LIMITS
    load = LoadReport(Limit.NOTHING, "All is well.")

    def __init__(self) -> None:
        summaries = [
            ShardSummary(
                ShardId(shard_id), shard_header(0, 0, ()).encode(), 0, 0, Wei(0), Wei(0), ()
            )
            for shard_id in range(SHARD_COUNT)
        ]
        self.roots = [root_block(None, summaries, (), EMPTY_BLOOM)]
        self.filter_positions = FilterPositions()
        self.network = StubNetwork(self.roots)
        self.stores = [MemoryStore() for _ in range(SHARD_COUNT)]
        """The rows of each shard's blocks."""
        self.is_old_release = False
        """Whether new blocks are stored without their callees."""
        self.search_ms = 0
        """How long a round of a search takes. If it takes any time, each page ends after a block."""
        self.mined: dict[Hash32, MinedTransaction] = {}
        self.oldest_state = 0
        self.calls: list[CallMessage] = []
        self.outcome: bytes | Exception = b""
        """What every call returns or raises."""
        self.trace: object = []
        """What every trace shows."""
        self.fault: QuarkparsecError | None = None
        """Why the latest block isn't known."""
        self.trouble = ""
        self.shard_troubles: dict[int, str] = {}
        self.filters = FilterStore()
        self.now_ms = 0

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
            log_count = sum(len(did.logs) for did in done)
            tips = Wei(sum(self._tip(did) for did in done))
            summaries[shard_id] = ShardSummary(
                ShardId(shard_id), header.encode(), len(done), log_count, tips, Wei(0), ()
            )
        participants = tuple(map(ShardId, sorted(shards)))
        self.roots.append(root_block(parent, summaries, participants, union(blooms)))
        return self.roots[-1]

    def seal_true(self, *upcoming: RuleChange) -> None:
        """Commit an empty block of the present format, which announces changes of rules."""
        parent, block = self.head(), self.seal({})
        rules = parent.next_rules or self.first_rules.made_true(block.number).revised(block.number)
        self.roots[-1] = replace(block, rules=rules, upcoming=upcoming or still_upcoming(parent))

    def _seal_shard(self, block_id: BlockId, done: Sequence[Did]) -> Header:
        receipts: list[Receipt] = []
        entries: list[BodyEntry] = []
        gas = logs = 0
        for index, did in enumerate(done):
            transaction = decode_transaction(did.raw)
            gas += did.gas_used
            receipts.append(self._receipt(transaction, did, gas))
            key = home_key(transaction.to or transaction.sender)
            entries.append(BodyEntry(did.raw, transaction.sender, key))
            self.mined[transaction.hash] = MinedTransaction(
                block_id, index, logs, entries[-1], receipts[-1]
            )
            logs += len(did.logs)
        header = shard_header(block_id.epoch, gas, [log for did in done for log in did.logs])
        block = ShardBlock(header, tuple(entries), NO_LEGS, Wei(0))
        callees = {position: did.callees for position, did in enumerate(done)}
        rows = body_batch(block, receipts, None if self.is_old_release else callees)
        self.stores[block_id.shard_id].write(rows, sync=False)
        return header

    def _receipt(self, transaction: Transaction, done: Did, cumulative_gas: int) -> Receipt:
        return Receipt(
            transaction.type,
            1,
            Gas(cumulative_gas),
            bloom(done.logs),
            done.logs,
            Gas(done.gas_used),
            effective_gas_price(transaction, base_fee_after(self.roots[-1])),
            None,
        )

    def _tip(self, done: Did) -> int:
        base_fee = base_fee_after(self.roots[-1])
        return done.gas_used * (
            effective_gas_price(decode_transaction(done.raw), base_fee) - base_fee
        )

    # --- the Node protocol

    def entropy(self) -> bytes:
        return os.urandom(32)

    def head(self) -> RootBlock:
        if self.fault is not None:
            raise self.fault
        return self.roots[-1]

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
                ShardId(shard_id),
                f"slave-{shard_id % 2}",
                self.head().number,
                self.shard_troubles.get(shard_id, ""),
                100,
                1,
                (SlaveStatus(f"slave-{shard_id % 2}", shard_id % 2 == 0),),
            )
            for shard_id in range(SHARD_COUNT)
        ]
        slaves = (SlaveStatus("slave-0", True), SlaveStatus("slave-1", False))
        network = self.network.status, len(self.network.met)
        return ClusterView(
            tuple(shards), slaves, "master-0", self.cluster_health, 1, self.trouble, *network
        )

    async def request[Result](self, query: Query[Any, Result]) -> Result:
        shard: Any = _StubShard(self, query.shard_id)
        asked = decode_query(encode_query(query))
        return read_response(query, encode_response(asked, shard))

    async def request_all[Result](self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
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
        """No block is on its way."""

    async def find_transaction(self, transaction_hash: Hash32) -> MinedTransaction | None:
        return self.mined.get(transaction_hash)

    async def render_view[Made](self, items: int, view: Callable[[], Made]) -> Made:
        return view()

    async def search(self, searches, kind):
        """The true searches, on the rows of the blocks. They have no index."""
        self.now_ms += self.search_ms
        marks = {
            KEPT_KEY: encode_epoch(self.first_kept),
            OLDEST_KEY: encode_epoch(self.oldest_state),
        }
        readers = (Overlay(self.stores[query.shard_id], marks) for query in searches)
        return [
            finish(search(reader, query, lambda: bool(self.search_ms)))
            for reader, query in zip(readers, searches, strict=True)
        ]

    def clock_ms(self):
        return self.now_ms

    async def read_filter(self, name: bytes) -> StoredFilter | None:
        return self.filters.read(self.now_ms, name)

    async def write_filter(self, order: WriteFilter) -> bool:
        return self.filters.write(self.now_ms, order)

    async def address(self, recipient: Recipient) -> Address:
        return Address(recipient, home_key(recipient))

    async def shared(self, _name, make, **_):
        return await make()

    def is_on_its_way(self, _transaction_hash) -> bool:
        return False

    async def account(self, recipient, epoch):
        return await self.request(ReadAccount(recipient, epoch))

    async def pending_nonce(self, recipient, key=None):
        return await self.request(ReadPendingNonce(recipient, key=key))

    async def call_together(
        self, client: str, requests: Sequence[CallMessage], epoch: Epoch
    ) -> list[None]:
        return [None] * len(requests)

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        self.calls.append(request)
        if isinstance(self.outcome, Exception):
            raise self.outcome
        return self.outcome

    async def traces(self, block, wanted, options, results) -> Sequence[Trace]:
        every = {
            shard_id: range(block.summaries[shard_id].transaction_count)
            for shard_id in block.participants
        }
        return await self.chosen_traces(block, every, options, results)

    async def chosen_traces(self, block, chosen, options, results) -> Sequence[Trace]:
        return [Trace(b"", orjson.dumps(self.trace))] * sum(map(len, chosen.values()))


class _StubShard(NamedTuple):
    """As `shard.queries.shard.Shard`, without a state."""

    node: StubNode
    shard_id: ShardId

    def blocks(self) -> BlockStore:
        return BlockStore(self.node.stores[self.shard_id])

    def state_page(self, epoch, shard_count, start):
        return [(start, b"\2")], b""

    def oldest_state(self) -> int:
        return self.node.oldest_state

    def index_progress(self) -> IndexProgress:
        return IndexProgress(100 - 10 * self.shard_id, self.shard_id)
