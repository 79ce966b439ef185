"""Calls, estimates, access lists and simulations: the block in which each runs, and where it runs.

A gateway runs light calls itself (cluster/gateway/local_calls.py). Heavy ones and traces go to a sandbox of their
target's shard, which finds all other accounts itself (quarkparsec/shard/calls/cluster_state.py). The answer is the
same in both places.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final, cast

from msgspec.structs import replace

from cluster.gateway.local_calls import LocalCalls
from cluster.gateway.pending import clock_s, earliest_timestamp, next_plan, pending_block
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
from quarkparsec.jsonrpc.node import Accesses, CallOutcome, Simulation, SimulationBlock
from quarkparsec.limits import OPEN_CALLS_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.root.blocks import still_upcoming
from quarkparsec.runners.call_message import CallMessage, encode_call
from quarkparsec.runners.evm.faults import OUT_OF_GAS
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, ShardId, ShardKey, Wei, shard_of
from quarkparsec.wire.amounts import Amount, to_amount
from quarkparsec.wire.envelope import Message, raise_failure
from quarkparsec.wire.queries import (
    AccessesResponse,
    BlockEnvironment,
    CallResponse,
    EstimateGas,
    ListAccesses,
    ReadOnlyCall,
)
from quarkparsec.wire.simulation import (
    PlannedBlock,
    PlannedCall,
    Simulate,
    Simulated,
    SimulatedBlock,
)
from quarkparsec.wire.traces import Trace, TraceCall, TraceOptions, Traces

OneCall = ReadOnlyCall | EstimateGas | ListAccesses | TraceCall

ENVIRONMENTS_MAX: Final = 8
"""Nearly all calls run in the latest block, or in the next one."""

REVERTED: Final = "execution reverted"


class CallDispatcher:
    """Read-only execution for one gateway."""

    def __init__(self, router: Router, local: LocalCalls | None = None) -> None:
        """Without `local`, the gateway runs no call itself."""
        self.counts: Final = {"gateway": 0, "sandbox": 0}
        """How many calls have run in each place."""
        self._router: Final = router
        self._local: Final = local
        self._open: Final = Counter[str]()
        """By slave, the calls that it hasn't answered yet."""
        self._environments: Final[Cache[tuple[Hash32, int | None], BlockEnvironment]] = Cache(
            ENVIRONMENTS_MAX
        )
        """By block: its environment, and under a second of the clock that of its predicted child."""

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        """Run a call and return its output. Raises the same errors as `Node.call`."""
        environment = await self._environment(epoch, is_next=is_next)
        answer, key = await self._ask(ReadOnlyCall, CallResponse, request, environment)
        if answer.error:
            raise self._error_of(answer, key)
        return answer.output

    async def call_together(
        self, client: str, requests: Sequence[CallMessage], epoch: Epoch
    ) -> Sequence[CallOutcome | None]:
        """Run the light ones among the `requests` of `client`, and fetch their rows together. Return the output or
        the error of each, or None where it must run alone. Raises Unavailable.
        """
        if self._local is None:
            return [None] * len(requests)
        environment = await self._environment(epoch, is_next=False)
        requests = await self._prepared(requests, self._local)
        answers = await self._local.run(client, ReadOnlyCall, requests, environment, is_batch=True)
        self.counts["gateway"] += len(answers) - answers.count(None)
        return [
            (self._error_of(answer, request.frame_key) if answer.error else answer.output)
            if isinstance(answer, CallResponse)
            else None
            for request, answer in zip(requests, answers, strict=True)
        ]

    async def estimate_gas(self, request: CallMessage, epoch: Epoch) -> Gas:
        """Return the lowest gas limit with which `request` succeeds. Raises the same errors as `Node.call`."""
        environment = await self._environment(epoch, is_next=True)
        answer, key = await self._ask(EstimateGas, CallResponse, request, environment)
        if answer.error:
            raise self._error_of(answer, key)
        return Gas(answer.gas_used)

    async def list_accesses(self, request: CallMessage, epoch: Epoch) -> Accesses:
        """Return the access list of `request`. Raises the same errors as `Node.list_accesses`."""
        environment = await self._environment(epoch, is_next=True)
        answer, _ = await self._ask(ListAccesses, AccessesResponse, request, environment)
        return Accesses(answer.access_list, answer.gas_used, answer.error)

    async def trace(
        self, request: CallMessage, epoch: Epoch, options: TraceOptions, *, is_next: bool = False
    ) -> Trace:
        """Run `request` with the tracer of `options`, and return its trace. Raises Rejected, Unavailable."""
        environment = await self._environment(epoch, is_next=is_next)
        kind = partial(TraceCall, options=options)
        answer, _ = await self._ask(kind, Traces, request, environment)
        return answer.traces[0]

    async def simulate(self, wanted: Simulation, epoch: Epoch) -> Sequence[SimulatedBlock]:
        """Run a simulation in the shard of its first call. Raises the same errors as `Node.simulate`."""
        parent = await self._root_block(epoch)
        environment = await self._child_environment(parent)
        requests = [call.request for block in wanted.blocks for call in block.calls]

        async def attempt() -> Simulated:
            keys = await self._router.keys_of_calls(requests)
            shard_count = self._router.root.head().shard_count
            shard_id = shard_of(keys[0], shard_count) if keys else ShardId(0)
            query = Simulate(
                shard_id,
                shard_count,
                _encode_blocks(wanted.blocks, iter(keys)),
                environment,
                wanted.client,
                parent.header.encode(),
                Amount(environment.base_fee),
                wanted.validates,
                wanted.traces_transfers,
                tuple([change.encode() for change in still_upcoming(parent)]),
            )
            if self._local is not None:
                await self._local.state.locate([call.to for call in requests if call.to])
                (answer,) = await self._local.run(
                    wanted.client, ReadOnlyCall, [query], environment
                )
                if answer is not None:
                    return cast("Simulated", self._counted(answer))
            self.counts["sandbox"] += 1
            return await self._router.slaves.request_replica(shard_id, query, Simulated)

        simulated = await self._router.settled(attempt)
        if simulated.broken_rule is not None:
            raise SimulationRefused(simulated.broken_rule.code, simulated.broken_rule.reason)
        return simulated.blocks

    def _error_of(self, answer: CallResponse, key: ShardKey) -> Rejected:
        limits = self._router.limits
        if answer.error == OUT_OF_GAS and answer.gas_used >= limits.call_gas:
            answer = replace(answer, error=f"{OUT_OF_GAS}; {limits.cite('rpc.gascap')}")
        elsewhere = answer.stub and ContractElsewhere(
            Recipient(answer.stub[0]), ShardKey(answer.stub[1]), key
        )
        return error_of(answer, elsewhere, development=self._router.genesis.development)

    async def _ask[Response](
        self,
        kind: Any,
        answer_kind: type[Response],
        request: CallMessage,
        environment: BlockEnvironment,
    ) -> tuple[Response, ShardKey]:
        """Run `request` as a `kind` of query, here or in a sandbox. Return the answer and the key of the call's
        frames.

        Retries if shards are split or moved meanwhile.
        """
        if self._local is not None and answer_kind is not Traces:
            (request,) = await self._prepared([request], self._local)
            (answer,) = await self._local.run(request.client, kind, [request], environment)
            if answer is not None:
                return self._counted(answer), request.frame_key
        self.counts["sandbox"] += 1

        async def attempt() -> tuple[Response, ShardKey]:
            (key,) = await self._router.keys_of_calls([request])
            shard_count = self._router.root.head().shard_count
            shard_id = shard_of(key, shard_count)
            call, client = encode_call(request, key), request.client
            query = kind(shard_id, shard_count, call, environment, client, request.overrides)
            return await self._send(query, answer_kind), key

        return await self._router.settled(attempt)

    def _counted(self, answer: Message) -> Any:
        """Count a call that has run in this gateway, and return its `answer`. Raises the call's error."""
        self.counts["gateway"] += 1
        return raise_failure(answer)

    async def _prepared(
        self, requests: Sequence[CallMessage], local: LocalCalls
    ) -> Sequence[CallMessage]:
        """Locate the targets of `requests`, and return the requests, with their frames' keys if those matter."""
        known = local.state.contract_keys.get
        if unknown := {call.to for call in requests if call.to and known(call.to) is None}:
            await local.state.locate([*unknown])
        if requests[0].key is None and self._router.genesis.contract_calls == "any_key":
            return requests
        keys = await self._router.keys_of_calls(requests)
        return [call._replace(frame_key=key) for call, key in zip(requests, keys, strict=True)]

    async def _send[Response](self, query: OneCall, kind: type[Response]) -> Response:
        """Send `query` to a sandbox of its shard. While that slave is flooded, the shards take turns. Raises the
        call's errors."""
        slaves, shard_id = self._router.slaves, ShardId(query.shard_id)
        # The results of these calls depend on the shard in which they run.
        is_old = query.environment.epoch < self._router.genesis.first_block
        needs_shard = is_old or query.call.key is not None or isinstance(query, TraceCall)
        if self._open[slaves.holder(shard_id)] >= OPEN_CALLS_MAX and not needs_shard:
            with suppress(Unavailable):
                other = self.counts["sandbox"] % query.shard_count
                return await self._send_counted(replace(query, shard_id=other), kind)
        return await self._send_counted(query, kind)

    async def _send_counted[Response](self, query: OneCall, kind: type[Response]) -> Response:
        slaves, shard_id = self._router.slaves, ShardId(query.shard_id)
        self._open[slave := slaves.holder(shard_id)] += 1
        try:
            return await slaves.request_replica(shard_id, query, kind)
        finally:
            self._open[slave] -= 1

    async def _environment(self, epoch: Epoch, *, is_next: bool) -> BlockEnvironment:
        """Return the block values for a call on the state after `epoch`: that block's, or with `is_next` its child's.

        A call on the pending block always runs in that block.
        """
        router, head = self._router, self._router.root.head()
        block = head if epoch == head.number else await self._root_block(epoch)
        is_next = is_next and block.number <= head.number
        if is_next and (block is not head or router.genesis.development):
            return await self._child_environment(block)
        key = block.hash, clock_s(router) if is_next else None
        if (environment := self._environments.get(key)) is None:
            environment = (
                await self._child_environment(block) if is_next else environment_of(block)
            )
            self._environments.put(key, environment)
        return environment

    async def _child_environment(self, block: RootBlock) -> BlockEnvironment:
        """Return the block values of the child of `block`: the real child's if it exists, and otherwise a
        prediction.
        """
        if block.number < self._router.root.head().number:
            child = await self._root_block(Epoch(block.number + 1))
            header = child.header
            timestamp = max(header.timestamp, block.header.timestamp + 1)  # as `plan_after`
            after = _environment_after(
                block, timestamp, header.base_fee, header.prevrandao, child.rules
            )
            earliest = header.timestamp
        else:
            earliest = earliest_timestamp(self._router, block)
            plan = await next_plan(self._router, block)
            after = _environment_after(block, plan.timestamp, plan.base_fee, plan.seed, plan.rules)
            if plan.timestamp == block.header.timestamp:  # that second may end first
                return replace(
                    after, timestamp=plan.timestamp + 1, earlier_timestamp=plan.timestamp
                )
        is_sure = self._router.genesis.development or earliest >= after.timestamp
        return after if is_sure else replace(after, earlier_timestamp=earliest)

    async def _root_block(self, epoch: Epoch) -> RootBlock:
        block = await self._router.root.by_number(epoch) or await pending_block(self._router)
        if block is None or block.number != epoch:
            raise Unavailable(f"root block {epoch} isn't available at this gateway yet; try again")
        return block


def error_of(
    answer: CallResponse, elsewhere: ContractElsewhere | None, *, development: bool
) -> Rejected:
    """Convert the `answer` of a failed call to its error. On a `development` chain, the error always has data,
    because Hardhat's matchers need that. geth sends none.
    """
    if answer.error == REVERTED:
        return ExecutionReverted(answer.output, elsewhere)
    return CallFailed(answer.error, has_data=development)


def environment_of(block: RootBlock) -> BlockEnvironment:
    """Return the values that a call can read of `block`."""
    header = block.header
    return BlockEnvironment(
        block.number,
        header.timestamp,
        to_amount(header.base_fee),
        header.prevrandao,
        block.hash,
        block.shard_count,
        encode_rules(block.rules),
        header.gas_limit,
    )


def _environment_after(
    parent: RootBlock, timestamp: int, base_fee: Wei, seed: Hash32, rules: ChainRules | None
) -> BlockEnvironment:
    """Return the values that a call can read of the child of `parent`, given its time, base fee, seed and rules."""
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


def _encode_blocks(
    blocks: Sequence[SimulationBlock], keys: Iterator[ShardKey]
) -> tuple[PlannedBlock, ...]:
    """Encode the `blocks` of a simulation for a slave. `keys` has the frame key of each call, in order."""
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
