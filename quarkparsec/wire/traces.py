"""The queries of gateways about the course of an execution, and their answer.

A trace can be large, and has a form of its own for each tracer. So the slave makes the final JSON, and a gateway
passes it on without reading it.
"""

from typing import Final, NamedTuple

import msgspec

from quarkparsec.operator_limits import DEFAULT_LIMITS, TIME_UNLIMITED_MS
from quarkparsec.wire.overrides import Overrides
from quarkparsec.wire.queries import AtKey, BlockEnvironment, BusMessage, UnsignedCall

REPLAY_PARTS: Final = ("trace", "stateDiff", "vmTrace")
"""What trace_replayTransaction can show, by Parity's names."""


class CallFilter(msgspec.Struct, frozen=True):
    """The calls from or to some accounts. An empty set matches any."""

    senders: frozenset[bytes] = frozenset()
    recipients: frozenset[bytes] = frozenset()
    is_union: bool = False
    """Whether one of the two is enough."""

    def matches(self, sender: bytes, recipient: bytes | None) -> bool:
        """Return whether a call is wanted."""
        sides = ((sender, self.senders), (recipient, self.recipients))
        checks = [who in wanted for who, wanted in sides if wanted]
        return not checks or (any if self.is_union else all)(checks)


class TraceOptions(msgspec.Struct, frozen=True):
    """What a tracer shows. Each tracer has some of these options, and ignores the others."""

    tracer: str = ""
    """One of quarkparsec/shard/calls/tracers. The struct logger has no name."""
    only_top_call: bool = False
    with_log: bool = False
    diff_mode: bool = False
    disable_code: bool = False
    disable_storage: bool = False
    include_empty: bool = False
    include_precompiles: bool = False
    convert_errors: bool = False
    disable_stack: bool = False
    enable_memory: bool = False
    enable_return_data: bool = False
    limit: int = 0
    """How many instructions the struct logger shows; 0 for all."""
    time_ms: int = TIME_UNLIMITED_MS
    """The client's own timeout. It counts if it is shorter than the operator's."""
    calls: CallFilter = CallFilter()
    """What a search looks for. Other calls never leave the sandbox."""
    parts: frozenset[str] = frozenset()
    """What a replay shows: some of REPLAY_PARTS."""
    ignored_opcodes: frozenset[int] | None = None
    """The instructions that erc7562Tracer doesn't count; None for its usual ones."""
    bytes_max: int = DEFAULT_LIMITS.trace_bytes
    """How large a trace may be. The slave sets it."""
    only_failed: bool = False
    """Whether the successful transactions of a block are left out."""

    @property
    def shows_changes(self) -> bool:
        """Whether the trace has accounts as they were before and after the transaction."""
        return (self.diff_mode and self.tracer == "prestateTracer") or "stateDiff" in self.parts


class PastBlock(msgspec.Struct, frozen=True, array_like=True):
    """A committed block, as its clients see it."""

    epoch: int
    block_hash: bytes
    shard_count: int
    """The number of shards that there were in its epoch."""
    first_index: int
    """Added to a transaction's position in the shard's block, it gives its index."""

    indexes: tuple[int, ...] = ()
    """The index for each position, if no one number gives them all."""
    participants: tuple[int, ...] = ()
    """The shards that have a block in its epoch. Only tracers that show accounts need them."""
    other_logs: tuple[int, ...] = ()
    """For each transaction that is traced, how many logs other shards have before it in the block."""
    unpaid_tips: tuple[bytes, ...] = ()
    """For each transaction that is traced, the tips that the coinbase has earned before it and not got yet, if the
    tracer `shows_changes`."""


class TraceTransactions(AtKey, frozen=True, rename={"environment": "upon"}):
    """Run a shard's block again, and trace one of its transactions, or all: Traces."""

    environment: PastBlock
    position: int | None
    """The transaction's position in the shard's block."""
    options: TraceOptions
    client: str
    """The client that asks. Clients take turns."""
    only: frozenset[int] = frozenset()
    """Without a `position`: the positions to trace, if not all."""


class TraceCall(AtKey, frozen=True, rename={"environment": "upon"}):
    """Trace a call on the state after an epoch: Traces."""

    call: UnsignedCall
    environment: BlockEnvironment
    client: str
    """The client that asks. Clients take turns."""
    overrides: Overrides
    options: TraceOptions


class Trace(msgspec.Struct, frozen=True, array_like=True):
    """The trace of one transaction."""

    transaction_hash: bytes
    json: bytes


class Traces(BusMessage, frozen=True):
    """The traces, in the order of the transactions."""

    traces: list[Trace]


Word = tuple[bytes, bytes]
"""A slot, and its value without leading zeros."""


class Cut(NamedTuple):
    """A place in the order of a block: a lane and, in lane 2, a call."""

    lane: int
    position: int
    ticket: int


class ListStorage(AtKey, frozen=True):
    """Read the first words of a storage after a block, in the order of their slots' hashes: StorageWords."""

    environment: PastBlock
    holders: bytes
    """The contract, or what the addresses of a spread one's storage partitions begin with."""
    start: bytes
    """The lowest hash."""
    count: int
    client: str
    """The client that asks. Clients take turns."""


class ReplayStorage(AtKey, frozen=True):
    """Run a part of a shard's block again, and read the words of a storage that have changed: StorageWords."""

    environment: PastBlock
    holders: bytes
    """The contract, or what the addresses of a spread one's storage partitions begin with."""
    until: int | Cut
    """The position of the shard's first transaction that doesn't run, or the place of another shard's."""
    client: str
    """The client that asks. Clients take turns."""


class StorageWords(BusMessage, frozen=True):
    """Words of one shard, in any order."""

    words: list[Word]
    borrowed: tuple[Word, ...] = ()
    """After a replay up to a position: what the open call has changed in other shards."""
    cut: Cut = Cut(0, 0, 0)
    """After a replay up to a position: the place of that transaction."""


StorageQuery = ListStorage | ReplayStorage
TraceMessage = TraceTransactions | TraceCall | Traces | StorageQuery | StorageWords
