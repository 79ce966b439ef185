"""Reads that are cached or travel together have the same answers as fresh ones, on real shards."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any
from unittest.mock import patch

import orjson
import pytest

from cluster.gateway.calls import Calls
from cluster.gateway.cluster_node import ClusterNode
from cluster.slave.calls import Calls
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.call_errors import ExecutionReverted
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.service import Service
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm import call as evm_call
from quarkparsec.shard.queries.accounts import AccountInfo, ReadAccount, info_of
from quarkparsec.types import Gas, Recipient
from tests.cluster.one_loop import (
    ALICE,
    CAROL,
    KEYS,
    PLACED,
    admit,
    contract,
    make_identity,
    running,
    transfer,
)
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.runners.assembler import assemble, returning
from tests.spies import spy

CODES = [
    f"0 SLOAD 1 ADD DUP1 0 SSTORE GAS {returning(2)}",  # shows what an earlier call has left behind
    f"0 0 0 CREATE {returning(1)}",
    f"CALLER BALANCE NUMBER CALLVALUE GASPRICE BLOBBASEFEE {returning(5)}",
    "0 0 REVERT",
    "5000 0 RETURN",
    "STOP",
]
CONTRACTS = {
    Recipient(bytes([0x70 + n]) * 20): contract(assemble(each)) for n, each in enumerate(CODES)
}
USERS = [recipient_of(key) for key in KEYS[:4]]
EVERYBODY = [data(each) for each in (*USERS, *CONTRACTS, b"\x55" * 20, bytes(19) + b"\x02")]

ACCOUNTS = [[who, block] for who in EVERYBODY for block in ("latest", "0x0", "pending")]
REQUESTS: dict[str, Sequence[Any]] = {
    "eth_getBalance": ACCOUNTS,
    "eth_getTransactionCount": ACCOUNTS,
    "eth_call": [
        *([{"from": data(who), "to": to}] for who in USERS for to in EVERYBODY),
        *([{"to": to}, "latest", {to: {"code": "0x"}}] for to in EVERYBODY),
        *([{"to": to} | more] for to in EVERYBODY for more in ({}, {"maxFeePerBlobGas": "0x0"})),
        *([{"to": to}, "0x0"] for to in EVERYBODY),
        *(
            [{"from": EVERYBODY[0], "to": to, name: "0x1"}]
            for name in ("value", "gasPrice", "chainId", "gas", "maxPriorityFeePerGas")
            for to in EVERYBODY
        ),
    ],
}


async def together(work: Sequence[Coroutine[Any, Any, list[bytes]]]) -> Sequence[list[bytes]]:
    return await asyncio.gather(*work)


def without_caches(identity, router, admission) -> ClusterNode:
    async def account_info(recipient, epoch) -> AccountInfo:
        return info_of(await node.request(ReadAccount(recipient, epoch)))

    node = ClusterNode(identity, router, admission, "0")
    node.call, node.account_info = Calls(router).call, account_info
    return node


async def compare(node: ClusterNode, plain: ClusterNode) -> None:
    faults: dict[str, Exception] = {}
    slow, quick = (
        Service(each, methods, together=together, report_fault=faults.__setitem__)
        for each, methods in (
            (plain, {name: METHODS[name]._replace(run_many=None) for name in REQUESTS}),
            (node, METHODS),
        )
    )
    client = Client("127.0.0.1", lambda _: True, lambda _: True, asyncio.Semaphore(4))
    for method, requests in REQUESTS.items():
        batch = [
            {"jsonrpc": "2.0", "id": n, "method": method, "params": each}
            for n, each in enumerate(requests)
        ]
        for body in map(orjson.dumps, (batch, batch[1::3], *batch[::7])):
            assert await quick.handle(body, client) == await slow.handle(body, client)
    assert faults == {}


@pytest.mark.slow
def test_cached_and_fresh_reads_agree_after_every_block(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path, CONTRACTS, heartbeat_ms=0, confirmations=0)
        async with running(identity) as (router, admission):
            node = ClusterNode(identity, router, admission, "0")
            for nonce in range(2):
                sent = await admit(admission, transfer(ALICE, CAROL, nonce))
                assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))
                await compare(node, without_caches(identity, router, admission))
            assert (await node.account_info(USERS[0], node.head().number)).nonce == 2

    run_steadily(scene())


def test_only_a_contract_away_from_home_needs_the_directory(tmp_path: Path) -> None:
    async def scene() -> None:
        rich = contract(assemble("STOP")) | {"balance": "0x7"}
        identity = make_identity(tmp_path, {PLACED: rich}, heartbeat_ms=0, confirmations=0)
        async with running(identity) as (router, admission):
            nobody = Recipient(b"\x55" * 20)
            asked = [PLACED, nobody, *USERS]
            node = ClusterNode(identity, router, admission, "0")
            with patch.object(router, "locate", wraps=router.locate) as locate:
                account_infos = dict(zip(asked, await node.account_infos(asked, 0), strict=True))
            assert (account_infos[PLACED], account_infos[nobody]) == (
                AccountInfo(7, 1),
                AccountInfo(0, 0),
            )
            assert all(account_infos[each].balance for each in USERS)
            assert [each for call in locate.call_args_list for each in call.args[0]] == [PLACED]

    run_steadily(scene())


def test_a_contract_is_read_while_its_home_is_down(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene() -> None:
        rich = contract(assemble("STOP")) | {"balance": "0x7"}
        identity = make_identity(tmp_path, {PLACED: rich}, heartbeat_ms=0, confirmations=0)
        async with running(identity) as (router, admission):
            request = router.slaves.request_replica

            async def without_home(shard_id, *rest):
                if shard_id == 1:
                    raise Unavailable("shard 1 is down")
                return await request(shard_id, *rest)

            monkeypatch.setattr(router.slaves, "request_replica", without_home)
            node = ClusterNode(identity, router, admission, "0")
            assert await node.account_info(PLACED, 0) == AccountInfo(7, 1)
            with pytest.raises(Unavailable, match="shard 1 is down"):
                await node.account_info(Recipient(b"\x55" * 20), 0)

    run_steadily(scene())


def play(tmp_path: Path, program: str, scene) -> None:
    """Play a scene with a node, its router and its admission. PLACED has the program."""

    async def on_stage() -> None:
        identity = make_identity(
            tmp_path, {PLACED: contract(assemble(program))}, heartbeat_ms=0, confirmations=0
        )
        async with running(identity) as (router, admission):
            await scene(ClusterNode(identity, router, admission, "0"), router, admission)

    run_steadily(on_stage())


CALL = CallMessage(USERS[0], PLACED, Gas(3_000_000))


@pytest.fixture
def runs(monkeypatch) -> tuple[list[object], list[object]]:
    """The runs in slaves, which have ample time, and the tasks of their sandboxes."""
    for limit in ("RUN_S", "SAVED_S_MAX"):
        monkeypatch.setattr(f"cluster.slave.calls.{limit}", 3_600)
    return spy(monkeypatch, evm_call, "run_outermost"), spy(monkeypatch, Calls, "_run")


def test_a_block_keeps_the_accounts_of_unchanged_shards_known_but_no_outputs(tmp_path) -> None:
    async def scene(node, _router, admission) -> None:
        first = node.head()
        some = [USERS[0], *[b"\x55" * 19 + bytes([each]) for each in range(first.shard_count)]]
        before, output = (
            await node.account_infos(some, first.number),
            await node.call(CALL, first.number),
        )
        sent = await admit(admission, transfer(ALICE, ALICE, 0))
        assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))
        epoch = node.head().number
        after = [await node.account_info(each, epoch) for each in some]
        assert (before[0].nonce, after[0].nonce) == (0, 1)
        assert any(old is new for old, new in zip(before, after, strict=True))
        assert await node.account_info(USERS[0], first.number) == before[0]
        assert await node.call(CALL, epoch) > output

    play(tmp_path, f"NUMBER {returning(1)}", scene)


def test_calls_that_revert_run_once_without_a_sandbox(tmp_path, runs) -> None:
    async def scene(node, *_) -> None:
        calls = [CALL._replace(data=bytes(size)) for size in range(7)]
        errors = [
            *await asyncio.gather(
                *[node.call(each, 0) for each in calls[:4]], return_exceptions=True
            ),
            *await node.call_together("", calls[4:], 0),
        ]
        assert [(type(each), each.data) for each in errors] == [
            (ExecutionReverted, each.data) for each in calls
        ]

    play(tmp_path, "CALLDATASIZE 0 REVERT", scene)
    assert list(map(len, runs)) == [7, 0]


def test_a_call_that_is_not_small_reaches_a_sandbox_once(tmp_path, runs) -> None:
    async def scene(node, *_) -> None:
        for _ in range(3):
            assert await node.call(CALL, 0) == bytes(300_000)

    play(tmp_path, "300000 0 RETURN", scene)
    assert list(map(len, runs)) == [1, 3]


@pytest.mark.usefixtures("runs")
def test_a_long_call_does_not_hold_up_those_that_came_with_it(tmp_path, monkeypatch) -> None:
    """A call with data loops. Once it is alone, it waits for ever, so that no speed of the machine lets it end."""
    handle = Calls.handle

    def stall(calls, shard, query):
        is_stalled = query.call.data and query.others is None
        return asyncio.Future() if is_stalled else handle(calls, shard, query)

    async def scene(node, *_) -> None:
        calls = CALL, CALL._replace(data=b"x", gas_limit=10**12), CALL._replace(sender=USERS[1])
        first, endless, last = (asyncio.create_task(node.call(each, 0)) for each in calls)
        assert (await first, await last, endless.done()) == (b"", b"", False)
        endless.cancel()

    monkeypatch.setattr(Calls, "handle", stall)
    play(tmp_path, "JUMPDEST CALLDATASIZE 0 JUMPI", scene)
