"""Calls and reads of a gateway on real shards: the same answers as from sandboxes, in few messages, within limits."""

import asyncio
from collections.abc import Coroutine, Sequence
from itertools import cycle
from pathlib import Path
from typing import Any
from unittest.mock import patch

import orjson
import pytest

from cluster.bus.connection import Connection
from cluster.gateway import local_calls
from cluster.gateway.cluster_node import ClusterNode
from cluster.gateway.local_calls import FREE_ROWS, ROUNDS_MAX, ROWS_MAX
from cluster.slave.calls import Calls
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.call_errors import ExecutionReverted
from quarkparsec.jsonrpc.gateway.call_scheduling import CallTurns
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.service import Service
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.calls.light_calls import LightCalls
from quarkparsec.shard.queries.accounts import AccountInfo, ReadAccount, ReadPendingNonce, info_of
from quarkparsec.types import Gas, Recipient, home_key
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
    f"1 NUMBER SUB BLOCKHASH NUMBER BLOCKHASH {returning(2)}",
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
    "eth_estimateGas": [[{"from": EVERYBODY[0], "to": to}, "0x0"] for to in EVERYBODY],
    "eth_createAccessList": [[{"from": EVERYBODY[0], "to": to}, "0x0"] for to in EVERYBODY],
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


async def loaded(identity, router, admission) -> ClusterNode:
    node = ClusterNode(identity, router, admission, "0")
    await node.local_calls.load()
    return node


def with_single_queries(identity, router, admission) -> ClusterNode:
    """A node that runs no call itself, and reads each account with a query of its own."""
    node = ClusterNode(identity, router, admission, "0", runs_calls=False)
    node.account = lambda recipient, epoch: node.request(ReadAccount(recipient, epoch))
    node.pending_nonce = lambda recipient: node.request(ReadPendingNonce(recipient))
    return node


@pytest.fixture(autouse=True)
def ample_time(monkeypatch):
    monkeypatch.setattr(local_calls, "ATTEMPT_S_MAX", PATIENCE_S)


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
def test_a_gateway_and_sandboxes_agree_after_every_block(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path, CONTRACTS, heartbeat_ms=0, confirmations=0)
        async with running(identity) as (router, admission):
            node = await loaded(identity, router, admission)
            for nonce in range(2):
                sent = await admit(admission, transfer(ALICE, CAROL, nonce))
                assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))
                await compare(node, with_single_queries(identity, router, admission))
            assert (await node.account(USERS[0], node.head().number)).nonce == 2
            assert node.call_counts["gateway"] > 100 * node.call_counts["sandbox"]

    run_steadily(scene())


def test_no_account_needs_the_directory(tmp_path: Path) -> None:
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
            assert locate.call_args_list == []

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
            node = await loaded(identity, router, admission)
            assert info_of(await node.account(PLACED, 0)) == AccountInfo(7, 1)
            assert await node.pending_nonce(PLACED) == 1
            assert await node.call(CallMessage(PLACED, PLACED, Gas(99_000)), 0) == b""
            with pytest.raises(Unavailable, match="shard 1 is down"):
                await node.account(Recipient(b"\x55" * 20), 0)

    run_steadily(scene())


def play(tmp_path: Path, program: str, scene, storage=None) -> None:
    """Play a scene with a node, its router and its admission. PLACED has the program."""

    async def on_stage() -> None:
        placed = contract(assemble(program)) | {"storage": storage or {}}
        identity = make_identity(tmp_path, {PLACED: placed}, heartbeat_ms=0, confirmations=0)
        async with running(identity) as (router, admission):
            await scene(await loaded(identity, router, admission), router, admission)

    run_steadily(on_stage())


CALL = CallMessage(USERS[0], PLACED, Gas(3_000_000))


@pytest.mark.parametrize(
    "method", ["eth_call", "eth_estimateGas", "eth_createAccessList", "eth_simulateV1"]
)
def test_a_call_asks_nothing_of_the_home_of_its_contract(tmp_path, monkeypatch, method):
    sender = next(user for user in map(recipient_of, KEYS) if home_key(user) % 4 != 1)

    async def scene(node, router, _) -> None:
        messages = spy(monkeypatch, router.slaves, "request_replica")
        service = Service(node, METHODS, together=together, report_fault=pytest.fail)
        client = Client("127.0.0.1", lambda _: True, lambda _: True, asyncio.Semaphore(4))
        call = {"from": data(sender), "to": data(PLACED), "data": "0x01"}
        params = {"blockStateCalls": [{"calls": [call]}]} if method == "eth_simulateV1" else call
        body = orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": [params]})
        assert "result" in orjson.loads(await service.handle(body, client))
        assert await node.pending_nonce(PLACED) == 1
        assert node.call_counts == {"gateway": 1, "sandbox": 0}
        keys = [key for shard, asked, _ in messages if shard == 1 for key in asked.keys]
        assert home_key(PLACED) % 4 == 1
        assert not any(PLACED in key for key in keys)

    play(tmp_path, "1 0 SSTORE", scene)


def test_an_old_block_is_read_anew_after_each_block_which_may_have_pruned_it(
    tmp_path, monkeypatch
):
    async def scene(node, router, admission) -> None:
        balance = (await node.account(USERS[0], 0)).balance
        sent = await admit(admission, transfer(ALICE, ALICE, 0))
        assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))
        messages = spy(monkeypatch, router.slaves, "request_replica")
        assert [(await node.account(USERS[0], 0)).balance for _ in range(2)] == [balance] * 2
        assert len(messages) == 1

    play(tmp_path, "STOP", scene)


def test_concurrent_requests_share_one_message_for_each_shard(tmp_path, monkeypatch) -> None:
    async def scene(node, router, admission) -> None:
        sent = await admit(admission, transfer(ALICE, ALICE, 0))
        assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))
        epoch = node.head().number
        await node.call(CALL, epoch)
        messages = spy(monkeypatch, router.slaves, "request_replica")
        others = spy(monkeypatch, router.slaves, "request")
        users = [bytes([number]) * 20 for number in range(100, 140)]
        answers = await asyncio.gather(
            *[node.call(CALL._replace(data=user), epoch) for user in users],
            *[node.pending_nonce(user) for user in users],
            *[node.account(user, epoch) for user in users],
            node.find_transaction(sent.transaction_hash),
        )
        assert answers[:-1] == [bytes(32)] * 40 + [0] * 40 + [None] * 40
        assert answers[-1].receipt.status == 1
        assert (sorted(message[0] for message in messages), others) == ([0, 1, 2, 3], [])

    monkeypatch.setattr(CallTurns, "pause_ms", lambda *_: 0)
    play(tmp_path, f"0 CALLDATALOAD SLOAD {returning(1)}", scene)


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas", "eth_fillTransaction"])
def test_a_wallets_request_about_an_ordinary_contract_needs_no_journal(
    tmp_path, monkeypatch, method
):
    async def scene(node, *_) -> None:
        on_journal = spy(monkeypatch, LightCalls, "_run_on_journal")
        service = Service(node, METHODS, together=together, report_fault=pytest.fail)
        client = Client("127.0.0.1", lambda _: True, lambda _: True, asyncio.Semaphore(4))
        call = {"from": data(USERS[0]), "to": data(PLACED), "data": "0x01"}
        body = orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": [call]})
        assert "result" in orjson.loads(await service.handle(body, client))
        assert (on_journal, node.call_counts) == ([], {"gateway": 1, "sandbox": 0})

    play(tmp_path, "1 0 SSTORE", scene)


def test_calls_that_revert_need_no_sandbox(tmp_path) -> None:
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
        assert node.call_counts == {"gateway": 7, "sandbox": 0}

    play(tmp_path, "CALLDATASIZE 0 REVERT", scene)


def test_a_heavy_function_is_tried_again_only_after_many_calls(tmp_path, monkeypatch) -> None:
    async def scene(node, *_) -> None:
        assert await node.call(CALL, 0) == bytes(300_000)
        attempts = spy(monkeypatch, LightCalls, "attempt")
        for _ in range(3):
            assert await node.call(CALL, 0) == bytes(300_000)
        assert attempts == []
        await node.call(CALL, 0)
        await node.call(CALL._replace(client="another"), 0)
        assert (len(attempts), node.call_counts) == (2, {"gateway": 0, "sandbox": 6})

    monkeypatch.setattr("quarkparsec.jsonrpc.gateway.call_scheduling.SKIPPED_CALLS", 3)
    monkeypatch.setattr("quarkparsec.jsonrpc.gateway.call_scheduling.WASTED_PERCENT", 10**9)
    play(tmp_path, "300000 0 RETURN", scene)


def test_an_endless_call_leaves_the_gateway_and_holds_up_no_other(tmp_path, monkeypatch) -> None:
    """A call with data loops. In its sandbox, it waits for ever, so that no speed of the machine lets it end."""

    async def scene(node, *_) -> None:
        await node.call(CALL, 0)
        monkeypatch.setattr(local_calls, "ATTEMPT_S_MAX", 0.05)
        calls = CALL, CALL._replace(data=b"x", gas_limit=10**12), CALL._replace(client="other")
        first, endless, last = (asyncio.create_task(node.call(each, 0)) for each in calls)
        assert (await first, await last, endless.done()) == (b"", b"", False)
        assert node.call_counts == {"gateway": 3, "sandbox": 1}
        endless.cancel()

    monkeypatch.setattr(Calls, "handle", lambda *_: asyncio.Future())
    play(tmp_path, "JUMPDEST CALLDATASIZE 0 JUMPI", scene)


def test_a_quick_call_overtakes_the_waiting_calls_of_another_client(tmp_path, monkeypatch) -> None:
    async def scene(node, *_) -> None:
        await node.call(CALL, 0)
        pauses = cycle((0, 1, 1))  # one call after each pause
        monkeypatch.setattr(CallTurns, "pause_ms", lambda *_: next(pauses))
        monkeypatch.setattr(CallTurns, "may_run", lambda *_: False)
        attempts = spy(monkeypatch, LightCalls, "attempt")
        calls = [CALL._replace(client="flood")] * 50 + [CALL._replace(client="quick")]
        await asyncio.gather(*[node.call(each, 0) for each in calls])
        assert [attempt[-1].client for attempt in attempts].index("quick") == 1

    play(tmp_path, "STOP", scene)


READS_MANY = "0 CALLDATALOAD JUMPDEST DUP1 SLOAD POP 1 SWAP1 SUB DUP1 3 JUMPI"
"""Reads the slots from the data's first word down to 1."""


def test_a_client_pays_for_rows_and_too_many_make_a_call_heavy(tmp_path) -> None:
    async def scene(node, *_) -> None:
        charges = []
        node.local_calls.charge = lambda *charge: charges.append(charge) or charge[0] != "poor"
        known = 0
        for client, rows, place, units in (
            ("warm", 1, "gateway", None),
            ("free", FREE_ROWS, "gateway", None),
            ("paying", FREE_ROWS + 1, "gateway", 1),
            ("most", ROWS_MAX, "gateway", ROWS_MAX - FREE_ROWS),
            ("poor", FREE_ROWS + 1, "sandbox", 1),
            ("heavy", ROWS_MAX + 1, "sandbox", None),
        ):
            before = node.call_counts[place]
            await node.call(CALL._replace(data=(known + rows).to_bytes(32), client=client), 0)
            assert (node.call_counts[place] - before, dict(charges).get(client)) == (1, units)
            known += rows * (place == "gateway")

    play(tmp_path, READS_MANY, scene, {"0x0": "0x1"})


@pytest.mark.parametrize(
    ("links", "place"), [(ROUNDS_MAX - 1, "gateway"), (ROUNDS_MAX, "sandbox")]
)
def test_a_long_chain_of_dependent_reads_is_heavy(tmp_path, links, place) -> None:
    async def scene(node, *_) -> None:
        await node.call(CALL._replace(data=bytes(32)), 0)
        before = node.call_counts[place]
        await node.call(CALL._replace(data=links.to_bytes(32)), 0)
        assert node.call_counts[place] == before + 1

    # Each link leads to the one below it. The last true word of the instruction is the guess for all.
    storage = {hex(number): hex(number - 1) for number in range(2, 99)}
    play(tmp_path, "0 CALLDATALOAD JUMPDEST SLOAD DUP1 3 JUMPI", scene, storage)


def test_a_gateway_asks_slaves_of_the_last_release_with_single_queries(
    tmp_path, monkeypatch
) -> None:
    request = Connection.request

    async def without_multi_gets(connection, message, *rest):
        if type(message).__name__ == "MultiGet":
            raise Unavailable("slave-0 runs release 0.11.0, which doesn't know the message")
        return await request(connection, message, *rest)

    async def scene(node, _router, admission) -> None:
        sent = await admit(admission, transfer(ALICE, CAROL, 0))
        assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))
        epoch = node.head().number
        assert (
            (await node.account(USERS[0], epoch)).nonce == await node.pending_nonce(USERS[0]) == 1
        )
        assert int.from_bytes(await node.call(CALL, epoch)) == epoch

    monkeypatch.setattr(Connection, "request", without_multi_gets)
    monkeypatch.setattr("cluster.bus.links.PeerLink.is_older", True)
    play(tmp_path, f"NUMBER {returning(1)}", scene)
