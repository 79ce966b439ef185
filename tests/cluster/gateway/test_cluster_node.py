"""A gateway's answers about accounts under chosen shard keys, from real shards."""

import asyncio
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.gateway.admission import Admission
from cluster.gateway.cluster_node import ClusterNode
from cluster.gateway.router import Router
from quarkparsec.chain.transaction import Authorization
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.methods import txpool
from quarkparsec.jsonrpc.pages import page
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.queries.accounts import (
    Prove,
    ReadAccount,
    ReadCode,
    ReadPendingNonce,
    ReadStorage,
)
from quarkparsec.shard.queries.pool import ReadWaiting
from quarkparsec.state.account import Account
from quarkparsec.types import (
    Address,
    Epoch,
    Gas,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Stage,
    Wei,
    home_key,
)
from quarkparsec.wire.health import ClusterHealth, ProcessView
from quarkparsec.wire.root_queries import ReadRootBlock
from quarkparsec.wire.session import Role
from tests.cluster.gateway.node_scenes import ask, send
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import (
    ALICE,
    BOB,
    CAROL,
    KEYS,
    PLACED,
    admit,
    contract,
    make_identity,
    running,
    until_started,
)
from tests.cluster.steady_loop import run_steadily
from tests.runners.assembler import assemble
from tests.system.attacks.forging import typed

pytestmark = pytest.mark.slow

WHO = recipient_of(ALICE)
HOME = home_key(WHO)
AWAY = ShardKey(HOME ^ 4)
"""Another key on the same shard."""
ELSEWHERE = ShardKey(HOME ^ 1)
START = Epoch(0)
MULTICALL = Recipient(bytes.fromhex("ca11bde05977b3631167028862be2a173976ca11"))


def request(to: bytes, key: ShardKey | None, value: int = 0) -> CallMessage:
    return CallMessage(WHO, Recipient(to), Gas(100_000), Wei(value), key=key)


def test_an_account_is_only_visible_under_its_key(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        at_home = await node.request(ReadAccount(WHO, START))
        assert isinstance(at_home, Account)
        assert at_home.balance
        assert await node.request(ReadAccount(WHO, START, key=HOME)) == at_home
        assert await node.request(ReadAccount(WHO, START, key=AWAY)) == at_home._replace(
            balance=Wei(0)
        )
        assert await node.request(ReadAccount(WHO, START, key=ELSEWHERE)) is None
        assert await node.request(ReadPendingNonce(WHO, key=AWAY)) == at_home.nonce
        assert await node.address(WHO) == Address(WHO, HOME)
        proof = await node.request(Prove(WHO, (Slot(bytes(32)),), key=HOME))
        assert proof.account == at_home
        with pytest.raises(Rejected, match="nothing to prove under key"):
            await node.request(Prove(WHO, (), key=AWAY))
        assert (await node.request(Prove(WHO, (), key=ELSEWHERE))).account is None

    ask(tmp_path, scene)


def test_well_known_contracts_live_at_home_and_are_the_same_under_every_key(
    tmp_path: Path,
) -> None:
    async def scene(node: ClusterNode) -> None:
        code = await node.request(ReadCode(MULTICALL, START))
        assert code
        for key in (HOME, AWAY, ELSEWHERE):
            assert await node.request(ReadCode(MULTICALL, START, key=key)) == code
            assert list(
                await node.request(ReadStorage(MULTICALL, START, (Slot(bytes(32)),), key=key))
            ) == [0]
        assert await node.request(ReadCode(WHO, START, key=AWAY)) == b""
        assert await node.address(MULTICALL) == Address(MULTICALL, home_key(MULTICALL))

    ask(tmp_path, scene)


def test_a_call_spends_the_balance_under_its_key(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        other_user = b"\x77" * 16 + ELSEWHERE.to_bytes(4, "big")
        assert await node.call(request(other_user, HOME, 1), START) == b""
        assert await node.estimate_gas(request(other_user, HOME, 1), START) == 21_000
        for run in (node.call, node.estimate_gas):
            with pytest.raises(Rejected, match="have 0 want 1 under key"):
                await run(request(other_user, AWAY, 1), START)
            with pytest.raises(Rejected, match="no account under key"):
                await run(request(recipient_of(BOB), HOME, 1), START)
        assert await node.call(request(other_user, AWAY), START) == b""

    ask(tmp_path, scene)


def test_an_authorization_for_another_chain_is_harmless(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        foreign = Authorization(2**256 - 1, WHO, 0, 0, 1, 1)
        asked = request(WHO, None)._replace(authorizations=(foreign,))
        assert await node.call(asked, START) == b""

    ask(tmp_path, scene)


def test_two_draws_of_entropy_differ(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        assert len({node.entropy() for _ in range(10)}) == 10

    ask(tmp_path, scene)


def test_a_transaction_that_was_reported_as_refused_is_not_kept_for_resubmission(tmp_path) -> None:
    first = typed(nonce=5)
    second = typed(nonce=5, tip=10**11, fee_cap=10**12)

    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as (router, admission):
            node = ClusterNode(identity, router, admission, "test")
            for raw in (first, second):
                await admit(admission, raw)
            stages = [
                (await node.transaction_status(keccak(raw))).stage for raw in (first, second)
            ]
            assert stages == [Stage.REFUSED, Stage.ADMITTED]
            assert admission.admitted_ms(keccak(first)) is None
            assert admission.admitted_ms(keccak(second)) is not None

    run_steadily(scene())


def test_no_gateway_offers_cleared_transactions_again(tmp_path: Path) -> None:
    shards = list(map(ShardId, range(4)))
    gapped = {key: [typed(key=key, nonce=each) for each in (5, 6)] for key in (ALICE, CAROL)}

    async def waiting(node: ClusterNode) -> list[bytes]:
        pools = await node.request_all([ReadWaiting(each, None, 2**20) for each in shards])
        return [each.transaction.raw for pool in pools for each in pool]

    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as (router, admission):
            node = ClusterNode(identity, router, admission, "test")
            other = Router(identity, identity.credentials(Role.GATEWAY, "other"))
            entrance, links = Admission(other), asyncio.create_task(other.run())
            try:
                await until_started(other, router.slaves.names)
                await entrance.submit([*gapped[ALICE], *gapped[CAROL]])
                assert await node.clear_pools(WHO) == 2
                await other.root.request(ReadRootBlock(0, b""))  # answered after the notice
                entrance._resubmitter.on_new_pools(shards)
                await asyncio.gather(*entrance._resubmitter._tasks)
                assert await waiting(node) == gapped[CAROL]
                status = await node.transaction_status(keccak(gapped[ALICE][0]))
                assert (status.stage, status.reason) == (
                    Stage.REFUSED,
                    "the operator has cleared the txpool",
                )
                await admit(entrance, gapped[ALICE][0])
                assert (await node.clear_pools(None), await waiting(node)) == (3, [])
            finally:
                links.cancel()
                entrance.close()

    run_steadily(scene())


def test_the_limits_reach_the_slaves_and_the_gateway_waits_for_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    limits = {"rpc.gascap": 1_000_000, "rpc.evmtimeout": "1h", "txpool.globalqueue": 1}
    identity = make_identity(tmp_path, {PLACED: contract(assemble("JUMPDEST 0 JUMP"))})
    identity = identity._replace(config=replace(identity.config, limits=limits))

    async def scene() -> None:
        async with running(identity) as (router, admission):
            _, refused = await admission.submit([typed(key=ALICE, nonce=each) for each in (5, 6)])
            assert str(refused) == "txpool is full; the node's --txpool.globalqueue is 1"
            monkeypatch.setattr("cluster.bus.links.CALL_TIMEOUT_MS", 0)
            node, endless = (
                ClusterNode(identity, router, admission, "test"),
                CallMessage(WHO, PLACED, Gas(0)),
            )
            with pytest.raises(Rejected, match=r"allowance \(1000000\); the node's --rpc.gascap"):
                await node.estimate_gas(endless, START)

    run_steadily(scene())


def test_a_gateway_without_a_master_says_nothing_that_later_blocks_may_have_changed(tmp_path):
    async def scene(node) -> None:
        mined = await send(node)
        assert await node.committed(mined, "", 10**9)
        waiting, unknown = await send(node, nonce=5), keccak(b"")
        node._router.root._lease.holds = lambda: False
        assert (await node.find_transaction(mined)).receipt.status == 1
        reads = node.find_transaction, node.transaction_status
        stale = [partial(read, each) for read in reads for each in (waiting, unknown)]
        for read in [*stale, partial(node.pending_nonce, WHO)]:
            with pytest.raises(Unavailable, match="latest block isn't known"):
                await read()

    ask(tmp_path, scene)


def test_shards_whose_leaders_have_no_link_are_not_healthy(tmp_path):
    async def scene(node) -> None:
        assert await node.committed(await send(node), "", 10**9)
        await until(lambda: page(node, "/health", "").status == 200)
        cut = ProcessView("slave", "slave-0", False, 0, None, "", ("slave-1",))
        node._router.root.apply_notice(ClusterHealth([cut], []))
        status, text = page(node, "/health", "")
        assert (status, "slave-0 can't reach slave-1" in text) == (503, True)

    ask(tmp_path, scene)


@pytest.mark.parametrize(
    ("method", "count_of"),
    [
        (txpool.get_status, lambda answer: int(answer["queued"], 16)),
        (txpool.get_content, lambda answer: len(answer["queued"])),
    ],
)
def test_a_split_that_overtakes_a_read_of_the_txpool_hides_nothing(
    tmp_path, monkeypatch, method, count_of
):
    async def scene():
        identity = make_identity(tmp_path)
        async with running(identity) as (router, admission):
            node, request = ClusterNode(identity, router, admission, "test"), router.request
            await admission.submit([typed(key=key, nonce=5) for key in KEYS])

            async def split():
                await node.reshard(8)
                await until(lambda: node.head().shard_count == 8)

            async def after_the_split(query):
                await splitting
                return await request(query)

            splitting = asyncio.create_task(split())
            monkeypatch.setattr(router, "request", after_the_split)
            assert count_of(await method(node)) == len(KEYS)

    run_steadily(scene())
