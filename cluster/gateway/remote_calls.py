"""Calls and gas estimates of a gateway. They run on the shard of their target, as the transaction would.

That shard finds all other accounts itself (quarkparsec/shard/calls/cluster_state.py). While its slave is busy,
others take its calls (quarkparsec/jsonrpc/gateway/call_balancing.py).
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, TypeVar

from msgspec.structs import replace

from cluster.gateway.pending import earliest_timestamp, next_plan, pending_block
from cluster.gateway.router import Router
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import ChainRules, encode_rules
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.call_errors import (
    CallFailed,
    ContractElsewhere,
    ExecutionReverted,
    SimulationRefused,
)
from quarkparsec.jsonrpc.gateway.call_balancing import CallBalancer
from quarkparsec.jsonrpc.node import Accesses, CallOutcome, Simulation, SimulationBlock
from quarkparsec.root.blocks import still_upcoming
from quarkparsec.runners.call_message import CallMessage, encode_call
from quarkparsec.runners.evm.faults import OUT_OF_GAS
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, ShardId, ShardKey, Wei, shard_of
from quarkparsec.wire.amounts import Amount, to_amount
from quarkparsec.wire.queries import (
    AccessesResponse,
    BlockEnvironment,
    CallResponse,
    CallResponses,
    EstimateGas,
    ListAccesses,
    ReadOnlyCall,
    SimpleCall,
)
from quarkparsec.wire.simulation import (
    PlannedBlock,
    PlannedCall,
    Simulate,
    Simulated,
    SimulatedBlock,
)
from quarkparsec.wire.traces import Trace, TraceCall, TraceOptions, Traces

Response = TypeVar("Response")

OneCall = ReadOnlyCall | EstimateGas | ListAccesses | TraceCall

REVERTED: Final = "execution reverted"


class RemoteCalls:
    """Read-only execution for one gateway."""

    def __init__(self, router: Router) -> None:
        self._router: Final = router
        self._balancer: Final = CallBalancer()
        self._last: tuple[RootBlock, BlockEnvironment] | None = None
        """The block that the last call saw."""

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        """Run a call and return its output. Raises the same errors as `Node.call`."""
        environment = await self._environment(epoch, is_next=is_next)
        return (await self._run(ReadOnlyCall, request, environment)).output

    async def call_with(
        self,
        first: CallMessage,
        others: list[tuple[SimpleCall, ShardKey]],
        shard_count: int,
        epoch: Epoch,
    ) -> list[CallOutcome | None]:
        """Run calls of one shard in one message; None for each postponed one. Raises Elsewhere, Unavailable."""
        environment = await self._environment(epoch, is_next=False)
        shard_id, call = (
            shard_of(first.frame_key, shard_count),
            encode_call(first, first.frame_key),
        )
        query = ReadOnlyCall(shard_id, shard_count, call, environment, first.client, others=others)
        answer = await self._send(query, CallResponses)
        keys = [first.frame_key, *[key for _, key in others]]
        return [
            self._error_of(outcome, key) if isinstance(outcome, CallResponse) else outcome
            for outcome, key in zip(answer.outcomes, keys, strict=True)
        ]

    async def estimate_gas(self, request: CallMessage, epoch: Epoch) -> Gas:
        """The lowest gas limit with which a call succeeds. Raises the same errors as `Node.call`."""
        environment = await self._environment(epoch, is_next=True)
        return Gas((await self._run(EstimateGas, request, environment)).gas_used)

    async def list_accesses(self, request: CallMessage, epoch: Epoch) -> Accesses:
        """What a call accesses. Raises the same errors as `Node.list_accesses`."""
        environment = await self._environment(epoch, is_next=True)
        answer, _ = await self._ask(ListAccesses, AccessesResponse, request, environment)
        return Accesses(answer.access_list, answer.gas_used, answer.error)

    async def trace(
        self, request: CallMessage, epoch: Epoch, options: TraceOptions, *, is_next: bool = False
    ) -> Trace:
        """Run a call under the eyes of a tracer. Raises Rejected, Unavailable."""
        environment = await self._environment(epoch, is_next=is_next)
        kind = partial(TraceCall, options=options)
        answer, _ = await self._ask(kind, Traces, request, environment)
        return answer.traces[0]

    async def simulate(self, wanted: Simulation, epoch: Epoch) -> Sequence[SimulatedBlock]:
        """Run a simulation in the shard of its first call. Raises the same errors as `Node.simulate`."""
        parent = await self._root_block(epoch)
        environment = await self._following(parent)
        requests = [call.request for block in wanted.blocks for call in block.calls]

        async def attempt() -> Simulated:
            keys = await self._router.keys_of_calls(requests)
            shard_count = self._router.root.head().shard_count
            shard_id = shard_of(keys[0], shard_count) if keys else ShardId(0)
            query = Simulate(
                shard_id,
                shard_count,
                _planned(wanted.blocks, iter(keys)),
                environment,
                wanted.client,
                parent.header.encode(),
                Amount(environment.base_fee),
                wanted.validates,
                wanted.traces_transfers,
                tuple([change.encode() for change in still_upcoming(parent)]),
            )
            return await self._router.slaves.request_replica(shard_id, query, Simulated)

        simulated = await self._router.settled(attempt)
        if simulated.broken_rule is not None:
            raise SimulationRefused(simulated.broken_rule.code, simulated.broken_rule.reason)
        return simulated.blocks

    async def _run(
        self,
        kind: type[ReadOnlyCall | EstimateGas],
        request: CallMessage,
        environment: BlockEnvironment,
    ) -> CallResponse:
        answer, key = await self._ask(kind, CallResponse, request, environment)
        if answer.error:
            raise self._error_of(answer, key)
        return answer

    def _error_of(self, answer: CallResponse, key: ShardKey) -> Rejected:
        limits = self._router.limits
        if answer.error == OUT_OF_GAS and answer.gas_used >= limits.call_gas:
            answer = replace(answer, error=f"{OUT_OF_GAS}; {limits.cite('rpc.gascap')}")
        return error_of(
            answer, _elsewhere(answer, key), development=self._router.genesis.development
        )

    async def _ask(
        self,
        kind: Callable[..., OneCall],
        answer_kind: type[Response],
        request: CallMessage,
        environment: BlockEnvironment,
    ) -> tuple[Response, ShardKey]:
        """The answer, and the key of the call's frames. If shards are split or moved meanwhile, start over."""

        async def attempt() -> tuple[Response, ShardKey]:
            (key,) = await self._router.keys_of_calls([request])
            shard_count = self._router.root.head().shard_count
            shard_id = shard_of(key, shard_count)
            call, client = encode_call(request, key), request.client
            query = kind(shard_id, shard_count, call, environment, client, request.overrides)
            return await self._send(query, answer_kind), key

        return await self._router.settled(attempt)

    async def _send(self, query: OneCall, kind: type[Response]) -> Response:
        """Ask the shard of a call, or another slave if that one is busy. Raises the call's errors."""
        slaves, shard_id = self._router.slaves, ShardId(query.shard_id)
        # What these find depends on the shard in which they run.
        is_old = query.environment.epoch < self._router.genesis.first_block
        needs_shard = is_old or query.call.key is not None or isinstance(query, TraceCall)
        if other := self._balancer.choose(
            slaves.topology, shard_id, slaves.is_connected, needs_shard=needs_shard
        ):
            slave, moved = other[0], replace(query, shard_id=other[1])
            with suppress(Unavailable):
                return await self._counted(slave, slaves.request(slave, moved, kind))
        answer = slaves.request_replica(shard_id, query, kind)
        return await self._counted(slaves.holder(shard_id), answer)

    async def _counted(self, slave: str, answer: Awaitable[Response]) -> Response:
        self._balancer.open[slave] += 1
        try:
            return await answer
        finally:
            self._balancer.open[slave] -= 1

    async def _environment(self, epoch: Epoch, *, is_next: bool) -> BlockEnvironment:
        """What a call on the state after an epoch sees: that block, or the next one. A pending block has room."""
        block = await self._root_block(epoch)
        if is_next and block.number <= self._router.root.head().number:
            return await self._following(block)
        if self._last is None or self._last[0] is not block:
            self._last = block, environment_of(block)
        return self._last[1]

    async def _following(self, block: RootBlock) -> BlockEnvironment:
        if block.number < self._router.root.head().number:
            child = await self._root_block(Epoch(block.number + 1))
            header = child.header
            timestamp = max(header.timestamp, block.header.timestamp + 1)  # as `plan_after`
            after = _after(block, timestamp, header.base_fee, header.prevrandao, child.rules)
            earliest = header.timestamp
        else:
            earliest = earliest_timestamp(self._router, block)
            plan = await next_plan(self._router, block)
            after = _after(block, plan.timestamp, plan.base_fee, plan.seed, plan.rules)
            if (
                plan.timestamp == block.header.timestamp
            ):  # that second may end before the block comes
                return replace(
                    after, timestamp=plan.timestamp + 1, earlier_timestamp=plan.timestamp
                )
        is_sure = self._router.genesis.development or earliest >= after.timestamp
        return after if is_sure else replace(after, earlier_timestamp=earliest)

    async def _root_block(self, epoch: Epoch) -> RootBlock:
        block = await self._router.root.by_number(epoch) or await pending_block(self._router)
        if block is None or block.number != epoch:
            raise Unavailable(f"root block {epoch} isn't available")
        return block


def error_of(
    answer: CallResponse, elsewhere: ContractElsewhere | None, *, development: bool
) -> Rejected:
    """Why a call has failed. Hardhat's matchers need data in every such error, and geth sends none."""
    if answer.error == REVERTED:
        return ExecutionReverted(answer.output, elsewhere)
    return CallFailed(answer.error, has_data=development)


def environment_of(block: RootBlock) -> BlockEnvironment:
    """What a call can read of a block."""
    header = block.header
    base_fee = to_amount(header.base_fee)
    return BlockEnvironment(
        block.number,
        header.timestamp,
        base_fee,
        header.prevrandao,
        block.hash,
        block.shard_count,
        encode_rules(block.rules),
        header.gas_limit,
    )


def _after(
    parent: RootBlock, timestamp: int, base_fee: Wei, seed: Hash32, rules: ChainRules | None
) -> BlockEnvironment:
    """What a call can read of the block after `parent`, which has these values."""
    return BlockEnvironment(
        parent.number,
        timestamp,
        to_amount(base_fee),
        seed,
        parent.hash,
        parent.shard_count,
        encode_rules(rules),
        parent.header.gas_limit if rules is None else rules.block_gas_limit(parent.shard_count),
        is_next=True,
    )


def _planned(
    blocks: Sequence[SimulationBlock], keys: Iterator[ShardKey]
) -> tuple[PlannedBlock, ...]:
    """The blocks for a slave. `keys` are those of the frames of all calls."""
    return tuple(
        [
            PlannedBlock(
                block.overrides,
                tuple(
                    [
                        PlannedCall(encode_call(call.request, key), call.nonce, call.gas_limit)
                        for call, key in zip(block.calls, keys, strict=False)
                    ]
                ),
            )
            for block in blocks
        ]
    )


def _elsewhere(answer: CallResponse, key: ShardKey) -> ContractElsewhere | None:
    """The first contract that the call couldn't use because of the contract rule."""
    if answer.stub is None:
        return None
    contract, contract_key = answer.stub
    return ContractElsewhere(Recipient(contract), ShardKey(contract_key), key)
