"""The request-response protocol between a slave and one of its sandboxes.

    slave                     sandbox
    ChainParameters     ─>
                        <─    SandboxReady
    SandboxTask         ─>
                        <─    Get or Scan          for each row that it needs
    Value or Scanned    ─>
                        <─    QueryRequest         for many rows at once, or those of another shard
    Response or Failure   ─>
                        <─    ReadRootHashes       for each block hash that the shard no longer has
    RootHashes, Failure ─>
                        <─    SandboxDone          with the query's answer, or a Failure

A sandbox runs one task at a time, and has at most one request outstanding.
"""

from typing import Final

import msgspec

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.contract_keys import ContractKeys
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import ChainRules, encode_rules
from quarkparsec.errors import QuarkparsecError
from quarkparsec.operator_limits import DEFAULT_LIMITS, Limits
from quarkparsec.types import Recipient
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.copies import ReadRootHashes, RootHashes
from quarkparsec.wire.envelope import Failure
from quarkparsec.wire.queries import (
    AccessesResponse,
    BlockEnvironment,
    CallResponse,
    CallResponses,
    EstimateGas,
    ListAccesses,
    QueryRequest,
    ReadOnlyCall,
    Response,
)
from quarkparsec.wire.simulation import Simulate, Simulated
from quarkparsec.wire.traces import (
    StorageQuery,
    StorageWords,
    TraceCall,
    Traces,
    TraceTransactions,
)

WAITED_TOO_LONG: Final = (
    "the call timed out because the cores are busy or a shard is unreachable; try again"
)

TraceQuery = TraceCall | TraceTransactions | StorageQuery
SandboxQuery = ReadOnlyCall | EstimateGas | ListAccesses | Simulate | TraceQuery


class TooHeavy(QuarkparsecError):
    """A call can't run in a gateway, and needs a sandbox (`light_calls`)."""


class ChainParameters(msgspec.Struct, frozen=True, tag=True):
    """The genesis fields that calls depend on, and the operator's limits. This is a sandbox's first message."""

    chain_id: int
    rules: ChainRules
    """The rules of blocks that record no rules of their own."""

    any_key: bool
    everywhere: frozenset[Recipient]
    first_block: int = 0
    well_known: frozenset[Recipient] = frozenset()
    limits: Limits = DEFAULT_LIMITS
    is_development: bool = False
    deployers: frozenset[Recipient] = frozenset()
    """The deterministic deployers. Re-executing a block must give their contracts the same keys."""


def parameters_of(genesis: Genesis, limits: Limits = DEFAULT_LIMITS) -> ChainParameters:
    """Collect the parameters for calls from `genesis` and the operator's `limits`."""
    return ChainParameters(
        genesis.chain_id,
        genesis.rules,
        genesis.contract_calls == "any_key",
        genesis.everywhere,
        genesis.first_block,
        frozenset(genesis.well_known),
        limits,
        genesis.development,
        ContractKeys.of(genesis).deployers,
    )


def wait_ms_of(query: SandboxQuery, limits: Limits) -> int:
    """Return the limit on the total wall time of `query`, in milliseconds."""
    return limits.trace_wait_ms if isinstance(query, TraceQuery) else limits.call_wait_ms


def environment_in(block: ShardBlock, shard_count: int) -> BlockEnvironment:
    """Return the environment that the transactions of `block` saw. Its epoch had `shard_count` shards."""
    header, rules = block.header, block.rules
    return BlockEnvironment(
        header.number,
        header.timestamp,
        to_amount(header.base_fee),
        header.prevrandao,
        header.hash,
        rules=encode_rules(rules),
        gas_limit=0 if rules is None else rules.block_gas_limit(shard_count),
    )


class SandboxReady(msgspec.Struct, frozen=True, tag=True):
    """Sent once, when the sandbox has started. The first task's time limit runs only from then."""

    pid: int


class SandboxTask(msgspec.Struct, frozen=True, tag=True):
    """A query to answer from one snapshot of its shard's database."""

    query: SandboxQuery
    head: bytes
    place: bytes
    """`head` and `place` are the snapshot's values for HEAD_KEY and PLACE_KEY, which every call needs."""
    rows: dict[bytes, bytes | None] = {}
    """Further rows that the sandbox will need, sent along to save round trips."""


class Get(msgspec.Struct, frozen=True, tag=True):
    """Read a row. Answered by Value."""

    key: bytes


class Value(msgspec.Struct, frozen=True, tag=True):
    """The response to Get: the row's value, or None if there is no such row."""

    value: bytes | None


class Scan(msgspec.Struct, frozen=True, tag=True):
    """Read at most `rows_max` rows with start ≤ key < stop, in order. Answered by Scanned."""

    start: bytes
    stop: bytes
    rows_max: int


class Scanned(msgspec.Struct, frozen=True, tag=True):
    """The response to Scan: the first rows of the range. `are_all` is true if the range has no more."""

    rows: list[tuple[bytes, bytes]]
    are_all: bool


ForwardedQuery = QueryRequest | ReadRootHashes
"""The queries that a slave forwards to a shard or to the master."""
SandboxRead = Get | Scan | ForwardedQuery
ToSandbox = ChainParameters | SandboxTask | Value | Scanned | Response | RootHashes | Failure
SandboxResponse = (
    CallResponse | CallResponses | AccessesResponse | Simulated | Traces | StorageWords | Failure
)


class SandboxDone(msgspec.Struct, frozen=True, tag=True):
    """The result of a task, and the CPU time that it took."""

    response: SandboxResponse
    computed_ms: float
    walked: tuple[Recipient, ...] = ()
    """The contracts that the task would read far more slowly if they were spread (`state.walks`)."""


FromSandbox = SandboxReady | SandboxRead | SandboxDone
