"""Everything that JSON-RPC needs from a cluster.

The methods are pure functions that take a `Node`. A gateway implements it. The gateway knows the root chain's head,
finds the shard of an account, a contract or a transaction, asks several slaves in parallel, and gives every query
a deadline.

An implementation must keep these rules:

- `head()` is cheap and never goes back. Nothing after it is visible: an answer about a later epoch counts as no
  answer.
- An `epoch` that is passed in exists (0 ≤ epoch ≤ head), or is that of the `pending_block`. The state at epoch e is
  the state after the shard's last block ≤ e.
- The cluster finds the account that a query is about: a contract where it lives, a user at home. With a `key`, a
  user's account is recipient ‖ key, read in the key's shard as it appears under that key (state/visibility.py).
- A method that takes a sequence returns one answer for each item, in the same order. The sequence may be empty.
- If a query can't be answered now, the node raises `Unavailable`; if it never can be again, `PrunedHistory`. A
  malformed transaction raises `InvalidInput`. One that breaks a rule raises `Rejected`, with geth's message. Any
  other exception is a bug, and the client gets "internal error".
"""

from collections.abc import Awaitable, Callable, Hashable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from typing import Any, NamedTuple, Protocol

from msgspec import Struct

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.chain.transaction import AccessList
from quarkparsec.errors import QuarkparsecError, Rejected
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPositions
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.network.range_assembly import RangeReader
from quarkparsec.operator_limits import Limits
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.queries.accounts import AccountInfo
from quarkparsec.shard.queries.blocks import MinedTransaction
from quarkparsec.shard.queries.query import Query
from quarkparsec.state.account import Account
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
)
from quarkparsec.wire.development import Order, Settings
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import ClusterHealth, Starving
from quarkparsec.wire.load import LoadReport
from quarkparsec.wire.network import NetworkOrder, NetworkStatus
from quarkparsec.wire.operations import ClockOrder, ClockStatus, Moves, Operation, RulesChanged
from quarkparsec.wire.overrides import Overrides
from quarkparsec.wire.queries import SearchQuery, StoredFilter, Submission, WriteFilter
from quarkparsec.wire.simulation import SimulatedBlock
from quarkparsec.wire.traces import Trace, TraceOptions

# --- requests and answers


class Acknowledged(Struct, frozen=True, gc=False):
    """The pool has accepted a transaction. It will be in `epoch` or a later one, unless a crash loses it."""

    transaction_hash: Hash32
    epoch: Epoch
    epoch_start: int
    """Seconds since 1970."""
    shard_id: ShardId
    """The sender's shard."""
    stage: Stage


class TransactionStatus(NamedTuple):
    """The stage that a transaction has reached, and where."""

    stage: Stage
    shard_id: ShardId
    """The shard where it has reached this stage."""
    epoch: Epoch
    """The epoch that it is in, or that refused it. While it is ADMITTED, the first one that it can be in."""
    fingerprint: Fingerprint | None
    """The transaction's place in the serial order; None before it is ORDERED."""
    transaction_index: int
    """The transaction's index in the shard block, once it is COMMITTED."""
    is_queued: bool = False
    """Whether it is ADMITTED, but waits for an earlier nonce or for money."""
    reason: str = ""
    """The reason why it was REFUSED."""


class SimulationCall(NamedTuple):
    """One call of a simulation. Its request's gas limit and overrides don't count."""

    request: CallMessage
    nonce: int | None
    """The call's nonce; None takes the sender's next one."""
    gas_limit: int | None
    """The call's gas limit; None takes what is left of the block."""


class SimulationBlock(NamedTuple):
    """One block of a simulation. The overrides apply before its calls."""

    overrides: Overrides
    calls: tuple[SimulationCall, ...]


class Simulation(NamedTuple):
    """Calls that build on each other, in blocks that nobody commits."""

    blocks: tuple[SimulationBlock, ...]
    validates: bool
    """Whether nonces and fees must be right, as in a transaction."""
    traces_transfers: bool
    """Whether there is a log for each payment."""
    client: str
    """The client's IP address."""


class Accesses(NamedTuple):
    """The access list with which a call finds everything warm, and the result of the call with it."""

    access_list: AccessList
    gas_used: Gas
    error: str
    """Why the call fails; "" if it doesn't."""


class StoragePage(NamedTuple):
    """Some words of an account's storage before a transaction, in the order of their slots' hashes."""

    recipient: Recipient
    transaction_index: int
    """The transaction's index in its block; 0 if that is empty."""
    start: bytes
    """The lowest hash."""
    size: int
    """How many words it has at most."""
    client: str
    """The client's IP address."""


class NewArrivals(NamedTuple):
    """Transactions that the pools have accepted."""

    entries: Sequence[tuple[bytes, Recipient]]
    """Each raw transaction and its sender."""
    place: Mapping[str, int]
    """The cursor for the next poll."""


class SlaveStatus(NamedTuple):
    """A slave process. The operator chose its name."""

    name: str
    is_connected: bool


class ShardStatus(NamedTuple):
    """The slave that leads a shard, the shard's progress, and its replicas."""

    shard_id: ShardId
    slave: str
    epoch: Epoch
    """The epoch of its last block."""
    trouble: str
    """Why it doesn't take part, and what to do about it; "" if it does."""
    swept_percent: int
    """The progress of garbage collection after the last split."""
    term: int
    """How often the leader has changed, plus 1."""
    replicas: tuple[SlaveStatus, ...]
    """The slaves with a replica. The first one is the preferred leader."""


class ShardLoad(NamedTuple):
    """The load of a shard."""

    transactions: int
    """The number of transactions in the last ten minutes."""
    size_bytes: int
    """The approximate size of its database; 0 while that is unknown."""


class ClusterView(NamedTuple):
    """All shards by id, and all slaves by name."""

    shards: tuple[ShardStatus, ...]
    slaves: tuple[SlaveStatus, ...]
    master: str
    """The master that leads, or led last."""
    cluster_health: ClusterHealth
    """The state of all processes and replicas, as the leading master knows it."""
    replica_count: int
    """How many replicas each shard should have."""
    trouble: str = ""
    """Why the chain accepts no new work, and what to do about it; "" if it does."""
    network: NetworkStatus = NetworkStatus()
    follower_count: int = 0
    """Other clusters that follow this gateway."""
    genesis_hash: bytes = bytes(32)
    genesis_shard_count: int = 1
    clock_warning: str = ""
    """What is wrong with the master's clock, and what to do about it."""
    host_count: int = 1
    """On how many machines the configuration has masters and slaves."""
    hosts: tuple[tuple[str, ...], ...] = ()
    """The names of the slaves on each host."""

    def starving(self, shard_id: ShardId) -> Starving | None:
        """Return the transaction that has starved longest in a shard, or None. A follower makes no blocks, so it
        starves none.
        """
        if self.network.follows:
            return None
        replicas = self.cluster_health.replicas[shard_id : shard_id + 1]
        return next(
            (replica.starving for group in replicas for replica in group if replica.starving), None
        )


CallOutcome = bytes | QuarkparsecError
"""What a call has returned, or why it has failed."""


class NetworkApi(RangeReader, Protocol):
    """The interface of a cluster for its followers."""

    @property
    def genesis(self) -> Genesis:
        """The beginning of the chain."""

    @property
    def status(self) -> NetworkStatus:
        """The cluster's role and sources, as the leading master has last reported them."""

    def record_follower(self, name: bytes) -> None:
        """Record a request of the follower `name`, so that it is counted."""

    async def hash_of(self, number: Epoch) -> Hash32:
        """Return the hash of the kept block `number`."""

    async def packed_range(self, first: int, count: int, client: str, wait_ms: int) -> bytes:
        """Return about `count` signed blocks from `first` on, or b"" if there is none within `wait_ms`. `client` is
        an IP address.
        """


class Upstream(Protocol):
    """A follower's connection to its sources, and through them to the producer."""

    async def relay(self, method: str, *params: object) -> Any:
        """Call `method` at a source, and return its unverified result."""


class Node(Protocol):
    """A cluster, as the public port sees it."""

    @property
    def chain_id(self) -> int:
        """The chain id to sign for: that of the cluster or of a shard key."""

    @property
    def cluster_id(self) -> int:
        """The chain id of the cluster, under every shard key."""

    @property
    def client_version(self) -> str:
        """Name/version/platform/language, in geth's format."""

    @property
    def first_rules(self) -> ChainRules:
        """The rules of the genesis file. They are those of every block that names none."""

    @property
    def limits(self) -> Limits:
        """The limits that the operator has set."""

    @property
    def min_epoch_ms(self) -> int:
        """The least time between two blocks."""

    @property
    def is_development(self) -> bool:
        """Whether it is a development chain. Tests mine millions of empty blocks there, which cost nothing to
        search."""

    @property
    def first_kept(self) -> Epoch:
        """The first block that isn't pruned; 0 if none is. Block 0 itself always stays."""

    @property
    def filter_positions(self) -> FilterPositions:
        """The record of rewinds, which says where a filter or a subscription continues."""

    @property
    def network(self) -> NetworkApi:
        """The interface for other clusters."""

    @property
    def upstream(self) -> Upstream | None:
        """The cluster that this one follows, which has the pools; None if it follows none."""

    def entropy(self) -> bytes:
        """Return 32 unpredictable bytes."""

    def head(self) -> RootBlock:
        """Return the last committed root block. Raises Unavailable if the node can't be sure that it is the
        latest.
        """

    def last_seen_head(self) -> RootBlock:
        """Return the last root block that the node has received. It is committed, but there may be later ones."""

    async def next_plan(self) -> EpochPlan:
        """Predict the values of the next block. Its time is later than the head's."""

    async def pending_block(self) -> RootBlock | None:
        """Return the next block with the pending transactions, or None if there are none or the node can't know
        it.
        """

    def cluster_view(self) -> ClusterView:
        """Return the shards and slaves, as far as the node knows them now."""

    async def load_report(self) -> LoadReport:
        """Return the leading master's report on the last minute. If it gives none, the report says why."""

    async def render_view[Made](self, items: int, view: Callable[[], Made]) -> Made:
        """Call `view`, which renders `items` transactions and logs. A large one runs where it doesn't block other
        requests.
        """

    # --- shards

    async def request[Result](self, query: Query[Any, Result]) -> Result:
        """Send `query` to the shard that can answer it, and return the result."""

    async def request_all[Result](self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        """Send `queries` concurrently, and return their results in order."""

    async def address(self, recipient: Recipient) -> Address:
        """Return the 24-byte address at which `recipient` lives."""

    # --- root blocks

    async def root_blocks(self, epochs: Sequence[Epoch]) -> Sequence[RootBlock]:
        """Return the root blocks of `epochs`, none of which is after the head."""

    async def block_hashes(self, first: Epoch, last: Epoch) -> Sequence[Hash32]:
        """Return the hashes of the kept blocks `first` … `last`. That costs much less than reading the blocks."""

    async def last_kept_block(self, epoch: Epoch) -> RootBlock:
        """Return the root block of `epoch` or, if that is pruned, an earlier one with the same rules."""

    async def root_block_by_hash(self, block_hash: Hash32) -> RootBlock | None:
        """Return the root block with `block_hash`, or None."""

    async def until_blocks(self, number: int, hashes: Sequence[Hash32], client: str) -> None:
        """Wait briefly until the head has reached `number` and the blocks with `hashes`, if other nodes may have
        them.

        `client` is the IP address that asks. If too many requests are waiting, it returns at once.
        """

    # --- transactions and logs

    async def submit(self, raws: Sequence[bytes]) -> Sequence[Acknowledged | QuarkparsecError]:
        """Send signed transactions to the pools, in order. Returns an acknowledgement or an error for each."""

    async def find_transaction(
        self, transaction_hash: Hash32
    ) -> MinedTransaction | BodyEntry | None:
        """Return a committed transaction, one in a txpool (as a BodyEntry), or None."""

    def is_on_its_way(self, transaction_hash: Hash32) -> bool:
        """Return whether this node has admitted a transaction so lately that no block can have it yet."""

    async def committed(
        self, transaction_hash: Hash32, client: str, limit_ms: int
    ) -> MinedTransaction | None:
        """Wait until a transaction that is in a pool is committed. `client` is the IP address that asks.

        None if that takes longer than `limit_ms`, if the pool drops it, or if too many requests are waiting.
        """

    async def transaction_status(self, transaction_hash: Hash32) -> TransactionStatus | None:
        """Return the stage of a transaction, or None if it is unknown. COMMITTED means that the head includes it."""

    async def arrivals(self, after: Mapping[str, int]) -> NewArrivals:
        """Return the transactions that the txpools have accepted since the cursor `after`, which is empty in the
        first poll.
        """

    async def search[Made](
        self, searches: Sequence[SearchQuery], kind: type[Made]
    ) -> Sequence[Made]:
        """Let several shards search at once. Returns a page of each. Raises Unavailable, PrunedHistory."""

    def clock_ms(self) -> int:
        """Return a monotonic time."""

    # --- filters

    async def read_filter(self, name: bytes) -> StoredFilter | None:
        """Return the filter `name`, which any gateway may have written, or None."""

    async def write_filter(self, order: WriteFilter) -> bool:
        """Write a filter for all gateways. Returns False if there is a newer one."""

    # --- execution

    async def account(self, recipient: Recipient, epoch: Epoch) -> Account | None:
        """Return the account of `recipient` after `epoch`, or None if it doesn't exist."""

    async def pending_nonce(self, recipient: Recipient, key: ShardKey | None = None) -> int:
        """Return the next nonce of `recipient`, at home or under `key`, after its transactions in the txpool. On a
        follower, the source's txpool counts, too."""

    async def shared[Made](
        self,
        name: Hashable,
        make: Callable[[], Awaitable[Made]],
        *,
        of_block: RootBlock | None = None,
        keeps: Callable[[Made], bool] = lambda _: True,
    ) -> Made:
        """Return the answer called `name`, which `make` makes once for all clients if `keeps` accepts it. It must
        follow from the block `of_block`, or else from the head and the next block's plan."""

    async def account_infos(
        self, recipients: Sequence[Recipient], epoch: Epoch
    ) -> Sequence[AccountInfo | None]:
        """Read the balances and nonces of `recipients` together. One that must be read alone gets None."""

    async def call_together(
        self, client: str, requests: Sequence[CallMessage], epoch: Epoch
    ) -> Sequence[CallOutcome | None]:
        """Run the `requests` of `client` together, and return their outcomes. One that must run alone gets None."""

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        """Run `request`, and return its output. Raises ExecutionReverted, CallFailed or Rejected.

        It runs on the state after the epoch, and sees that block, or with `is_next` the one after it.
        """

    async def estimate_gas(self, request: CallMessage, epoch: Epoch) -> Gas:
        """Return the lowest gas limit with which `request` succeeds in the block after `epoch`. Raises the same
        errors as `call`.
        """

    async def list_accesses(self, request: CallMessage, epoch: Epoch) -> Accesses:
        """Return what `request` accesses in the block after `epoch`. Raises Rejected if it can't start."""

    async def simulate(self, wanted: Simulation, epoch: Epoch) -> Sequence[SimulatedBlock]:
        """Run a simulation on the state after an epoch. Raises Rejected, often SimulationRefused."""

    # --- traces

    async def traces(
        self,
        block: RootBlock,
        wanted: MinedTransaction | None,
        options: TraceOptions,
        results: TraceResults,
    ) -> Sequence[Trace]:
        """Run the transactions of a block again. Returns the trace of the one that is wanted, or of all, in order.

        Each shard's part is reported to `results` as it arrives. If that raises an error, the other shards stop.
        """

    async def revert_data(
        self,
        block: RootBlock,
        wanted: Mapping[Hash32, ShardId],
        client: str,
        pay: Callable[[], bool],
    ) -> Mapping[Hash32, bytes]:
        """Return the revert data of the `wanted` transactions of `block`, by hash, as far as it can be found quickly.

        `client` is the IP address that asks. It has to `pay` for each shard's block that must run again.
        """

    async def chosen_traces(
        self,
        block: RootBlock,
        chosen: Mapping[ShardId, Sequence[int]],
        options: TraceOptions,
        results: TraceResults,
    ) -> Sequence[Trace]:
        """Trace the transactions at the `chosen` ascending positions of the shards' blocks. Return the traces in
        block order.
        """

    async def trace_call(
        self, request: CallMessage, epoch: Epoch, options: TraceOptions, *, is_next: bool = False
    ) -> Trace:
        """Trace `request`, which runs as in `call`. Raises Rejected if it can't start."""

    async def storage_words(
        self, parent: RootBlock, block: RootBlock, page: StoragePage
    ) -> Sequence[tuple[Slot, bytes]]:
        """Return the slots of `page`, and their words without leading zeros. Raises Rejected if there are too
        many.
        """


class Operator(Node, Protocol):
    """A cluster, as the admin port sees it."""

    async def reshard(self, shard_count: int) -> Epoch:
        """Split every shard, and return the epoch of the root block that did it. Raises Rejected."""

    async def change_rules(self, change: RuleChange, *, is_dry_run: bool) -> RulesChanged:
        """Record a change of rules in a root block, or only check it. Raises Rejected."""

    async def change_producer(self, order: NetworkOrder) -> Message:
        """Send the master an `order` about its role, such as a handover or an appointment, and return its answer.
        Raises Rejected.
        """

    async def ask_clock(self, order: ClockOrder) -> ClockStatus:
        """Read or confirm the master's clock. Raises Rejected."""

    async def operate(self, operation: Operation) -> Moves:
        """Begin an operation on slaves or their shards, and return the current moves. Raises Rejected."""

    async def clear_pools(self, sender: Recipient | None) -> int:
        """Drop the waiting transactions of one sender, or of all, for good. Returns how many. Raises Rejected."""

    async def loads(self) -> Sequence[ShardLoad]:
        """Return the recent load of each shard, in shard order."""

    async def settings(self) -> Settings:
        """Return the current settings of a development chain."""


class DevApi(Node, Protocol):
    """A development chain, as its user sees it."""

    @property
    def signing_lock(self) -> AbstractAsyncContextManager[None]:
        """Held from the choice of a nonce until the pool has the transaction, so that no nonce is chosen twice."""

    async def order(self, order: Order) -> int:
        """Let the master carry out an order, and return its result. Raises Rejected."""

    async def settings(self) -> Settings:
        """Return the chain's current settings."""

    async def submissions(self, raws: Sequence[bytes]) -> Sequence[Submission]:
        """Decode and route `raws` as `submit` would, without sending them. Raises InvalidInput, Rejected."""

    async def failure(self, transaction_hash: Hash32) -> Rejected | None:
        """Return the error of a transaction that was just mined, or None if it has succeeded or is still pending."""

    async def dump_state(self) -> bytes:
        """Return the latest state in the format of anvil's dumps."""

    async def drop(self, transaction_hash: Hash32) -> bool:
        """Remove a transaction from its pool. Returns whether it was there."""
