"""The context in which read-only calls execute, and the handlers for gas estimates and access lists."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Final

from quarkparsec.chain.contract_keys import ContractKeys
from quarkparsec.chain.rules import ChainRules, decode_rules, rules_in_force
from quarkparsec.errors import NeedsMoreGas, Rejected
from quarkparsec.limits import CALL_OUTPUT_BYTES_MAX
from quarkparsec.operator_limits import Limits
from quarkparsec.primitives.store import Reader
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage, decode_call
from quarkparsec.runners.evm.access_list import list_accesses
from quarkparsec.runners.evm.call import CallResult, call_each
from quarkparsec.runners.evm.estimate import AlwaysFails, ExceedsAllowance, estimate_gas
from quarkparsec.runners.evm.forks import rules_in
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.validity import check_target
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.cluster_state import ClusterState
from quarkparsec.shard.calls.messages import ChainParameters
from quarkparsec.shard.calls.overriding import override
from quarkparsec.shard.calls.past_shard import PastShards
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.state.journal import Journal
from quarkparsec.state.place import Place
from quarkparsec.types import Address, Gas, Hash32, ShardId, Wei
from quarkparsec.wire import queries
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.overrides import AccountOverride
from quarkparsec.wire.queries import AccessesResponse, CallResponse
from quarkparsec.wire.traces import TraceCall

EVERYWHERE: Final = Place(ShardId(0), 1)
"""The position of a shard that owns every key. Calls run as if in such a shard, so they never have to borrow
accounts."""


class CallContext:
    """The state and the block that the calls of one query see. Each call is undone, so they can share loaded rows."""

    def __init__(
        self,
        chain: ChainParameters,
        reader: StateReader,
        query: queries.ReadOnlyCall | queries.EstimateGas | queries.ListAccesses | TraceCall,
        block: BlockContext | None = None,
    ) -> None:
        """`block`, if given, replaces the block that `query` describes.

        Raises Rejected, Elsewhere, Unavailable, PrunedHistory.
        """
        call = decode_call(query.call)
        named = () if query.call.key is None else call.unsigned().named
        block = block or block_of(chain, reader.snapshot, query.environment)
        self.reader: Final = reader
        self.limits: Final = chain.limits
        self.state: Final = state_of(reader, query.environment, named, query.overrides.accounts)
        self.working: Final = block.working_state(self.state, EVERYWHERE)
        self.journal: Final = self.working.journal
        if named:
            own = PastShards(reader, query.environment.shard_count or query.shard_count).own
            check_target(block.working_state(own, own.place), call.unsigned(), block.fork)
        self.block: Final = override(self.journal, block, query.overrides, named)
        self.call = call.with_fee_cap(self.block.base_fee)
        """The query's first call, with its fee cap filled in for this block."""
        self.rules = rules_in(self.block)
        self._free_block: Final = (
            self.block._replace(base_fee=Wei(0)) if self.block.base_fee else self.block
        )
        """The block with a base fee of 0, for calls that pay no fees. They share this object, and so the
        interpreter's cache."""

    def run(
        self,
        calls: Sequence[CallMessage],
        out_of_time: Callable[[], bool],
        hashed: dict[int, bytes] | None = None,
    ) -> Iterator[CallResult]:
        """Run one call, or several that pay no fees, and yield their results.

        `hashed`, if given, collects the preimages of the hashes that they compute. Raises OutOfTime, Rejected, and
        the errors of `StateReader`.
        """
        block = self.block if calls[0].max_fee_per_gas else self._free_block
        return call_each(self.journal, calls, block, out_of_time, self.rules, hashed)


def estimate(
    chain: ChainParameters,
    context: CallContext,
    query: queries.EstimateGas | queries.ListAccesses,
    out_of_time: Callable[[], bool],
) -> CallResponse | AccessesResponse:
    """Estimate the gas of the context's call, or build its access list.

    Raises Rejected, Elsewhere, Unavailable, PrunedHistory.
    """
    journal, message, block = context.journal, context.call, context.block
    limits = chain.limits
    try:
        if isinstance(query, queries.ListAccesses):
            has_own_limit = message.gas_limit < limits.call_gas
            access_list, result = list_accesses(
                journal, message, block, out_of_time, buys_gas=has_own_limit
            )
            return AccessesResponse(access_list, result.gas_used, result.error or "")
        transaction_gas_limit = _rules_in(chain, query.environment).transaction_gas_limit
        blocks, earlier = [block], query.environment.earlier_timestamp
        if earlier and query.overrides.block.timestamp is None:
            blocks.append(block._replace(timestamp=earlier))
        gas = estimate_gas(
            journal, message, blocks, Gas(min(limits.call_gas, transaction_gas_limit)), out_of_time
        )
    except AlwaysFails as failed:
        return to_answer(journal, failed.result)
    except ExceedsAllowance as error:
        if error.allowance != limits.call_gas:
            raise
        raise NeedsMoreGas(f"{error}; {limits.cite('rpc.gascap')}") from error
    except OutOfTime as error:
        raise timed_out(limits) from error
    return CallResponse(b"", gas, "")


def timed_out(limits: Limits) -> Rejected:
    """Return the error for a call that exceeds its CPU time. The text starts like geth's."""
    time = limits.written("rpc.evmtimeout")
    return Rejected(f"execution aborted (timeout = {time}); {limits.cite('rpc.evmtimeout')}")


def state_of(
    reader: StateReader,
    environment: queries.BlockEnvironment,
    named: Collection[Address],
    overridden: Iterable[AccountOverride],
) -> ClusterState:
    """Return the unified state of all shards for a call in `environment`.

    What a call finds under an explicit key depends on which keys share a shard. So a call with `named` accounts sees
    the shards as they were at its block. Any other call finds the same accounts in the current shards, with fewer
    queries.
    """
    count = environment.shard_count
    if named and count and count != reader.place.shard_count:
        return ClusterState(PastShards(reader, count), named, overridden)
    return ClusterState(reader, named, overridden)


def block_of(
    chain: ChainParameters, reader: Reader, environment: queries.BlockEnvironment
) -> BlockContext:
    """Build the block context that a call in `environment` sees.

    Before a migration, shards had no forwarding pointers to each other's contracts, and all contracts except the
    predeploys could only be called under their own key.
    """
    is_before_migration, rules = (
        environment.epoch < chain.first_block,
        _rules_in(chain, environment),
    )
    return BlockContext(
        chain_id=chain.chain_id,
        number=environment.epoch + 1 if environment.is_next else environment.epoch,
        timestamp=environment.timestamp,
        gas_limit=rules.gas_limit,
        base_fee=from_amount(environment.base_fee),
        coinbase=rules.coinbase,
        prevrandao=Hash32(environment.prevrandao),
        block_hash=lambda number: _root_hash(reader, number, environment.epoch),
        fork=rules.fork,
        any_key=chain.any_key and not is_before_migration,
        everywhere=chain.well_known if is_before_migration else chain.everywhere,
        cluster_gas_limit=Gas(environment.gas_limit),
        history_since=rules.history_since,
        permissions=rules.permissions,
        spread_contracts=rules.spread_contracts,
        revision=rules.revision,
        reserve_refills=rules.reserve_refills,
        # Block 0 records no rules, and a call on it must predict the behaviour of a new chain's first mint.
        direct_mints=rules.direct_mints or not environment.rules,
        children_at_home=rules.children_at_home,
        collect_base_fee=rules.collect_base_fee,
        contract_keys=ContractKeys(deployers=chain.deployers, well_known=chain.well_known),
        is_development=chain.is_development,
    )


def _rules_in(chain: ChainParameters, environment: queries.BlockEnvironment) -> ChainRules:
    return rules_in_force(decode_rules(environment.rules), chain.rules)


def _root_hash(reader: Reader, number: int, last: int) -> Hash32 | None:
    """Return the hash of root block `number`; None if it is after block `last`, as with an overridden
    block number.
    """
    return BlockStore(reader).root_hash(number) if number <= last else None


def to_answer(journal: Journal, result: CallResult) -> CallResponse:
    """Convert `result` into the response for the gateway. Raises Rejected if its output is too large."""
    if len(result.output) > CALL_OUTPUT_BYTES_MAX:
        raise Rejected(f"the call returns more than {CALL_OUTPUT_BYTES_MAX} bytes")
    if result.error is None:
        return CallResponse(result.output, result.gas_used, "")
    stubs = [(contract, journal.key_of_code(contract)) for contract in result.stubs[:1]]
    return CallResponse(result.output, result.gas_used, result.error, *stubs)
