"""Committed transactions run again where they ran, and have the same results, whatever shards they involve."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any, Final

import orjson
import pytest

from cluster.gateway.cluster_node import ClusterNode
from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import PrunedHistory, Rejected, Unavailable
from quarkparsec.jsonrpc.node import Acknowledged
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.views.marks import index_of
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.lua import deployable
from quarkparsec.shard.queries.blocks import MinedTransaction
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, ShardKey, Wei
from quarkparsec.wire.traces import TraceOptions
from tests.cluster.one_loop import (
    ALICE,
    BOB,
    CAROL,
    PLACED,
    contract,
    make_identity,
    running,
)
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.runners.assembler import assemble
from tests.system.attacks.forging import typed

pytestmark = pytest.mark.slow

CALLS: Final = TraceOptions("callTracer", with_log=True)
FAR: Final = Recipient(b"\x88" * 20)
"""On shard 0; the other contract is on shard 2."""
COUNTER: Final = assemble("0 SLOAD 1 ADD 0 SSTORE 0 0 LOG0 STOP")
CALLER: Final = assemble(f"0 0 0 0 0 0x{PLACED.hex()} GAS CALL STOP")
PROGRAM: Final = b'contract { "function f()" } function f() credit(msg.sender, "x", 1) end'


class Chain:
    """A running cluster."""

    def __init__(self, node: ClusterNode) -> None:
        self.node: Final = node

    async def send(self, *raws: bytes) -> list[MinedTransaction]:
        """Send transactions, and wait until all are in blocks."""
        sent = await self.node.submit(raws)
        async with asyncio.timeout(PATIENCE_S):
            return [await self._mined(each) for each in sent]

    async def _mined(self, sent: Any) -> MinedTransaction:
        assert isinstance(sent, Acknowledged), sent
        while True:
            found = await self.node.find_transaction(sent.transaction_hash)
            if isinstance(found, MinedTransaction):
                return found
            await asyncio.sleep(0.01)

    async def trace(self, mined: MinedTransaction, options: TraceOptions = CALLS) -> Any:
        (block,) = await self.node.root_blocks([mined.block.epoch])
        (trace,) = await self.node.traces(
            block, mined, options, TraceResults("client", lambda _: True)
        )
        return orjson.loads(trace.json)


def play(folder: Path, scene: Callable[[Chain], Awaitable[None]], **chain: Any) -> None:
    async def run() -> None:
        alloc = {PLACED: contract(COUNTER), FAR: contract(CALLER, ShardKey(0))}
        identity = make_identity(folder, alloc, **chain)
        async with running(identity) as (router, admission):
            await scene(Chain(ClusterNode(identity, router, admission, "test")))

    run_steadily(run())


def call(key: bytes, to: bytes, nonce: int, data: bytes = b"") -> bytes:
    return typed(key=key, to=to, nonce=nonce, gas=400_000, value=0, data=data)


def payment(key: bytes, to: bytes, nonce: int) -> bytes:
    return typed(key=key, to=bytes(recipient_of(to)), nonce=nonce)


def test_transactions_of_all_lanes_are_traced(tmp_path: Path) -> None:
    async def scene(chain: Chain) -> None:
        program = create_address(recipient_of(ALICE), 0)
        await chain.send(
            typed(key=ALICE, to=b"", nonce=0, gas=2_000_000, value=0, data=deployable(PROGRAM))
        )
        mined = await chain.send(
            payment(ALICE, BOB, 1),
            payment(ALICE, CAROL, 2),
            call(ALICE, FAR, 3),
            call(CAROL, FAR, 0),
            call(BOB, PLACED, 0),
            call(BOB, program, 1, bytes.fromhex("26121ff0")),
            payment(CAROL, ALICE, 1),
        )
        traces = [await chain.trace(each) for each in mined]
        assert [int(trace["gasUsed"], 16) for trace in traces] == [
            each.receipt.gas_used for each in mined
        ]
        assert [each.receipt.status for each in mined] == [1] * len(mined)
        (inner,) = traces[2]["calls"]
        assert (inner["to"], len(inner["logs"])) == ("0x" + PLACED.hex(), 1)
        await _check_blocks(chain, mined)

    play(tmp_path, scene)


async def _check_blocks(chain: Chain, mined: Sequence[MinedTransaction]) -> None:
    """The traces of whole blocks are in the order of the transactions, and each is the same as alone."""
    epochs = sorted({each.block.epoch for each in mined})
    for block in await chain.node.root_blocks(epochs):
        own = [each for each in mined if each.block.epoch == block.number]
        own.sort(key=lambda each: index_of(block, each.block.shard_id, each.transaction_index))
        traces = await chain.node.traces(
            block, None, CALLS, TraceResults("client", lambda _: True)
        )
        assert [orjson.loads(each.json) for each in traces] == [
            await chain.trace(each) for each in own
        ]
        logs = [log for each in traces for log in _logs_of(orjson.loads(each.json))]
        assert [int(log["index"], 16) for log in logs] == list(range(block.order.total.logs))
        with pytest.raises(Unavailable, match="too many large traces"):
            await chain.node.traces(block, None, CALLS, TraceResults("client", lambda _: False))


def _logs_of(trace):
    return [log for each in (trace, *trace.get("calls", ())) for log in each.get("logs", ())]


def test_the_recipient_of_a_transfer_is_known_although_it_lives_elsewhere(tmp_path: Path) -> None:
    async def scene(chain: Chain) -> None:
        (mined,) = await chain.send(payment(ALICE, CAROL, 0))
        options = TraceOptions("prestateTracer", diff_mode=True)
        changes = await chain.trace(mined, options)
        carol = "0x" + recipient_of(CAROL).hex()
        before, after = (int(changes[side][carol]["balance"], 16) for side in ("pre", "post"))
        assert after == before + 1
        await _check_many_credits(chain, options)

    play(tmp_path, scene)


async def _check_many_credits(chain: Chain, options: TraceOptions) -> None:
    """A transaction may credit more rows of other shards than a run may miss."""
    source = (
        b'contract { "function f()" } function f() for i = 1000, 1650 do credit(i, "b", 1) end end'
    )
    await chain.send(
        typed(key=BOB, to=b"", nonce=0, gas=2_000_000, value=0, data=deployable(source))
    )
    program, selector = create_address(recipient_of(BOB), 0), bytes.fromhex("26121ff0")
    (mined,) = await chain.send(
        typed(key=BOB, to=program, nonce=1, gas=2**24, value=0, data=selector)
    )
    assert mined.receipt.status == 1
    assert (await chain.trace(mined, options))["post"]["0x" + recipient_of(BOB).hex()][
        "nonce"
    ] == 2


def test_a_call_is_traced_in_all_shards(tmp_path: Path) -> None:
    async def scene(chain: Chain) -> None:
        request = CallMessage(recipient_of(ALICE), FAR, Gas(100_000))
        trace = await chain.node.trace_call(request, Epoch(0), CALLS)
        (inner,) = orjson.loads(trace.json)["calls"]
        assert inner["to"] == "0x" + PLACED.hex()
        with pytest.raises(Rejected, match="insufficient funds"):
            await chain.node.trace_call(request._replace(value=Wei(2**200)), Epoch(0), CALLS)

    play(tmp_path, scene)


def test_a_trace_ends_when_its_time_is_up(tmp_path: Path) -> None:
    async def scene(chain: Chain) -> None:
        (mined,) = await chain.send(call(ALICE, FAR, 0))
        with pytest.raises(Rejected, match="execution timeout"):
            await chain.trace(mined, TraceOptions("callTracer", time_ms=0))

    play(tmp_path, scene)


def test_a_transaction_is_traced_as_long_as_the_state_before_it_is_kept(tmp_path: Path) -> None:
    async def scene(chain: Chain) -> None:
        first, *_ = [(await chain.send(payment(ALICE, BOB, nonce)))[0] for nonce in range(4)]
        with pytest.raises(PrunedHistory):
            await chain.trace(first)

    play(tmp_path, scene, history_ms=1, archive=False)


def test_hashes_of_earlier_blocks_are_as_they_were(tmp_path: Path) -> None:
    async def scene(chain: Chain) -> None:
        await chain.send(payment(ALICE, BOB, 0))
        code = assemble("1 NUMBER SUB BLOCKHASH 0 MSTORE 32 0 0 LOG0 32 0 REVERT")
        (mined,) = await chain.send(
            typed(key=ALICE, to=b"", nonce=1, gas=200_000, value=0, data=code)
        )
        (parent,) = await chain.node.root_blocks([Epoch(mined.block.epoch - 1)])
        trace = await chain.trace(mined)
        assert Hash32(bytes.fromhex(trace["output"][2:])) == parent.hash

    play(tmp_path, scene)
