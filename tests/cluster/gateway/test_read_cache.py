"""Fast paths give the same answers as the methods, on real shards."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any

import orjson

from cluster.gateway.cluster_node import ClusterNode
from cluster.gateway.read_cache import ReadCache
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.service import Service
from quarkparsec.queries.accounts import AccountInfo
from quarkparsec.types import Gas, Recipient
from quarkparsec.wire.queries import SimpleCall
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
from tests.patience import PATIENCE_S
from tests.runners.assembler import assemble, returning

CODES = [
    f"0 SLOAD 1 ADD DUP1 0 SSTORE GAS {returning(2)}",  # shows what an earlier call has left behind
    f"0 0 0 CREATE {returning(1)}",
    f"CALLER BALANCE NUMBER CALLVALUE {returning(3)}",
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
        *([{"to": to}, "0x0"] for to in EVERYBODY),
        *(
            [{"from": EVERYBODY[0], "to": to, name: "0x1"}]
            for name in ("value", "gasPrice", "chainId", "gas")
            for to in EVERYBODY
        ),
    ],
}


async def together(work: Sequence[Coroutine[Any, Any, list[bytes]]]) -> Sequence[list[bytes]]:
    return await asyncio.gather(*work)


async def compare(node: ClusterNode) -> None:
    faults: dict[str, Exception] = {}
    slow, quick = (
        Service(node, methods, together=together, report_fault=faults.__setitem__)
        for methods in (
            {name: METHODS[name]._replace(run_many=None) for name in REQUESTS},
            METHODS,
        )
    )
    client = Client("127.0.0.1", lambda _: True, lambda _: True, asyncio.Semaphore(4))
    for method, requests in REQUESTS.items():
        batch = [
            {"jsonrpc": "2.0", "id": n, "method": method, "params": each}
            for n, each in enumerate(requests)
        ]
        for body in map(orjson.dumps, (batch, *batch[::7])):
            assert await quick.handle(body, client) == await slow.handle(body, client)
    assert faults == {}


def test_fast_paths_and_methods_agree_after_every_block(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path, CONTRACTS, heartbeat_ms=0)
        async with running(identity) as (router, admission):
            node = ClusterNode(identity, router, admission, "0")
            for nonce in range(2):
                sent = await admit(admission, transfer(ALICE, CAROL, nonce))
                assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))
                await compare(node)
            assert (await node.read_cache.account_infos(USERS))[USERS[0]].nonce == 2
            *_, reverts, large, stops = (
                SimpleCall(USERS[0], to, Gas(99_000), b"") for to in CONTRACTS
            )
            assert await node.read_cache.outputs("", [stops, reverts, large]) == {stops: b""}

    asyncio.run(scene())


def test_only_a_contract_away_from_home_needs_the_directory(tmp_path: Path) -> None:
    async def scene() -> None:
        rich = contract(assemble("STOP")) | {"balance": "0x7"}
        identity = make_identity(tmp_path, {PLACED: rich}, heartbeat_ms=0)
        async with running(identity) as (router, _):
            nobody = Recipient(b"\x55" * 20)
            asked = [PLACED, nobody, *USERS]
            account_infos = await ReadCache(router).account_infos(asked)
            assert (account_infos[PLACED], account_infos[nobody]) == (
                AccountInfo(7, 1),
                AccountInfo(0, 0),
            )
            assert all(account_infos[each].balance for each in USERS)
            assert list(router.placement.known(asked)) == [PLACED]

    asyncio.run(scene())


def test_a_block_that_changes_nothing_keeps_account_infos_known_but_not_outputs(
    tmp_path: Path,
) -> None:
    async def scene() -> None:
        numbering = contract(assemble(f"NUMBER {returning(1)}"))
        identity = make_identity(tmp_path, {PLACED: numbering}, heartbeat_ms=50)
        async with running(identity) as (router, _):
            reads, call = ReadCache(router), SimpleCall(USERS[0], PLACED, Gas(99_000), b"")
            account_infos, outputs = (
                await reads.account_infos(USERS),
                await reads.outputs("", [call]),
            )
            seen = router.root.head()
            while router.root.head() is seen:
                await router.head_changed.wait()
            assert (await reads.account_infos(USERS))[USERS[0]] is account_infos[USERS[0]]
            assert (await reads.outputs("", [call]))[call] > outputs[call]

    asyncio.run(scene())
