"""The context in which read-only calls execute, and the handlers for calls, gas estimates and access lists."""

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final

from quarkparsec.chain.contract_keys import ContractKeys
from quarkparsec.chain.rules import ChainRules, decode_rules, rules_in_force
from quarkparsec.errors import NeedsMoreGas, Rejected
from quarkparsec.limits import CALL_OUTPUT_BYTES_MAX
from quarkparsec.operator_limits import Limits
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage, decode_call
from quarkparsec.runners.evm.access_list import list_accesses
from quarkparsec.runners.evm.call import CallResult, call
from quarkparsec.runners.evm.estimate import (
    AlwaysFails,
    ExceedsAllowance,
    JournalTrials,
    Trials,
    estimate_gas,
)
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.validity import check_target
from quarkparsec.shard.calls.cluster_state import ClusterState
from quarkparsec.shard.calls.messages import ChainParameters
from quarkparsec.shard.calls.overriding import override
from quarkparsec.shard.calls.past_shard import PastShards
from quarkparsec.shard.calls.state_reader import ShardRows
from quarkparsec.state.journal import Journal
from quarkparsec.state.place import Place
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Gas, Hash32, ShardId
from quarkparsec.wire import queries
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.overrides import AccountOverride, Overrides
from quarkparsec.wire.queries import AccessesResponse, CallResponse
from quarkparsec.wire.traces import TraceCall

EVERYWHERE: Final = Place(ShardId(0), 1)
"""The position of a shard that owns every key. Calls run as if in such a shard, so they never have to borrow
accounts."""


class CallContext:
    """The state and the block that the call of one query sees."""

    def __init__(
        self,
        reader: ShardRows,
        query: queries.ReadOnlyCall | queries.EstimateGas | queries.ListAccesses | TraceCall,
        block: BlockContext,
        working: WorkingState | None = None,
    ) -> None:
        """`block` is the one that `query` describes, without its overrides. `working` is that of an earlier call.

        Raises Rejected, Elsewhere, Unavailable, PrunedHistory.
        """
        call = decode_call(query.call)
        named = () if query.call.key is None else call.unsigned().named
        state = state_of(reader, query.environment, named, query.overrides.accounts)
        self.working: Final = working or block.working_state(state, EVERYWHERE)
        self.journal: Final = self.working.journal
        if named:
            own = PastShards(reader, query.environment.shard_count or query.shard_count).own
            check_target(block.working_state(own, own.place), call.unsigned(), block.fork)
        self.block: Final = override(self.journal, block, query.overrides, named)
        self.call: Final = call.with_fee_cap(self.block.base_fee)
        """The query's call, with its fee cap filled in for this block."""


def answer_call(
    chain: ChainParameters,
    context: CallContext,
    query: queries.ReadOnlyCall | queries.EstimateGas | queries.ListAccesses,
    out_of_time: Callable[[], bool],
    after_run: Callable[[], None],
) -> CallResponse | AccessesResponse:
    """Run the context's call, estimate its gas, or build its access list. `after_run` follows each run of an
    estimate.

    Raises Rejected, Elsewhere, Unavailable, PrunedHistory.
    """
    journal, message, block = context.journal, context.call, context.block
    try:
        if isinstance(query, queries.ReadOnlyCall):
            return to_answer(journal, call(journal, message, block, out_of_time))
        if isinstance(query, queries.ListAccesses):
            # A call that names no gas has the node's cap, which its sender may not afford.
            has_own_limit = message.gas_limit < chain.limits.call_gas
            access_list, result = list_accesses(
                journal, message, block, out_of_time, buys_gas=has_own_limit
            )
            return AccessesResponse(access_list, result.gas_used, result.error or "")
        trials = JournalTrials(journal, message, out_of_time, after_run)
        blocks = estimated_blocks(block, query.environment, query.overrides)
        return answer_estimate(
            chain, trials, message, blocks, gas_cap_in(chain, query.environment)
        )
    except OutOfTime as error:
        raise timed_out(chain.limits) from error


def answer_estimate(
    chain: ChainParameters,
    trials: Trials,
    message: CallMessage,
    blocks: Sequence[BlockContext],
    gas_cap: int,
) -> CallResponse:
    """Return the gas limit with which `message` succeeds in each of `blocks`, or why it can't. Raises Rejected."""
    try:
        return CallResponse(b"", estimate_gas(trials, message, blocks, gas_cap), "")
    except AlwaysFails as failed:
        return to_answer(trials.journal, failed.result)
    except ExceedsAllowance as error:
        if error.allowance != chain.limits.call_gas:
            raise
        raise NeedsMoreGas(f"{error}; {chain.limits.cite('rpc.gascap')}") from error


def estimated_blocks(
    block: BlockContext, environment: queries.BlockEnvironment, overrides: Overrides
) -> list[BlockContext]:
    """Return the blocks in which an estimate must suffice: `block`, and the same at an earlier time that it may
    get."""
    earlier = environment.earlier_timestamp
    if earlier and overrides.block.timestamp is None:
        return [block, block._replace(timestamp=earlier)]
    return [block]


def gas_cap_in(chain: ChainParameters, environment: queries.BlockEnvironment) -> int:
    """Return the most that an estimate in `environment` may be."""
    return min(chain.limits.call_gas, _rules_in(chain, environment).transaction_gas_limit)


def timed_out(limits: Limits) -> Rejected:
    """Return the error for a call that exceeds its CPU time. The text starts like geth's."""
    time = limits.written("rpc.evmtimeout")
    return Rejected(f"execution aborted (timeout = {time}); {limits.cite('rpc.evmtimeout')}")


def state_of(
    reader: ShardRows,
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
    chain: ChainParameters,
    root_hash: Callable[[int], Hash32 | None],
    environment: queries.BlockEnvironment,
) -> BlockContext:
    """Build the block context that a call in `environment` sees. `root_hash` reads the hash of a committed block.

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
        # An overridden block number may be later than the state.
        block_hash=lambda number: root_hash(number) if number <= environment.epoch else None,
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


def to_answer(journal: Journal | None, result: CallResult) -> CallResponse:
    """Convert `result` into the response for the gateway. Raises Rejected if its output is too large."""
    if len(result.output) > CALL_OUTPUT_BYTES_MAX:
        raise Rejected(f"the call returns more than {CALL_OUTPUT_BYTES_MAX} bytes")
    if result.error is None:
        return CallResponse(result.output, result.gas_used, "")
    # A *stub* is a contract that the call couldn't use, because it lives under another key (`same_key`).
    stubs = [(contract, journal.key_of_code(contract)) for contract in result.stubs[:1] if journal]
    return CallResponse(result.output, result.gas_used, result.error, *stubs)
