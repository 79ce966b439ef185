"""Notifications over real WebSockets: each event once, in order, after the answer to the subscription."""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from contextlib import closing
from typing import Any

import pytest

from cluster.gateway.port import outbox, publisher
from quarkparsec.errors import Unavailable
from quarkparsec.shard.queries.query import Query
from quarkparsec.wire.network import NetworkStatus
from tests.cluster.gateway.port.live_cluster import LiveCluster, calling, serving
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.accounts import TOKEN, sign
from tests.jsonrpc.chain import Chain
from tests.jsonrpc.stub import Did, transfer_log
from tests.patience import PATIENCE_S


def run(scene: Callable[[LiveCluster, str], Coroutine[Any, Any, None]]) -> None:
    async def serve() -> None:
        cluster = LiveCluster()
        async with asyncio.timeout(60), serving(cluster) as url:
            await scene(cluster, url)

    run_steadily(serve())


def run_on_chain(scene: Callable[[Chain, str], Coroutine[Any, Any, None]]) -> None:
    async def serve() -> None:
        async with asyncio.timeout(60), serving(chain.node) as url:
            await scene(chain, url)

    with closing(Chain()) as chain:
        chain.run(serve())


def seal_log(cluster: LiveCluster, amount: int) -> None:
    cluster.seal({1: [Did(sign(nonce=amount), logs=(transfer_log(amount),))]})


def test_every_block_after_the_subscription_is_told_in_order() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        cluster.seal({0: []})
        async with calling(url) as caller, calling(url + "/key/0000000a") as other:
            ids = [await client.request("eth_subscribe", "newHeads") for client in (caller, other)]
            for _ in range(3):
                cluster.seal({0: []})
            for subscription, client in zip(ids, (caller, other), strict=True):
                heard = await client.hear_notifications(3)
                assert [(told, head["number"]) for told, head in heard] == [
                    (subscription, hex(number)) for number in (2, 3, 4)
                ]

    run(scene)


def test_logs_are_told_to_those_whose_filter_matches() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            other = "0x" + "99" * 20
            assert await caller.request("eth_subscribe", "logs", {"address": other})
            ours = await caller.request("eth_subscribe", "logs", {"address": "0x" + TOKEN.hex()})
            for amount in (1, 2):
                seal_log(cluster, amount)
            heard = await caller.hear_notifications(2)
            assert [(told, int(log["data"], 16)) for told, log in heard] == [(ours, 1), (ours, 2)]
            expected = await caller.request("eth_getLogs", {"fromBlock": "0x0"})
            assert [log for _, log in heard] == expected

    run(scene)


def test_logs_are_only_told_within_the_range_of_a_filter() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            second = hex(cluster.head().number + 2)
            bounds = {"fromBlock": second, "toBlock": second}
            some = await caller.request("eth_subscribe", "logs", bounds)
            every = await caller.request("eth_subscribe", "logs")
            for amount in (1, 2, 3, 4):
                seal_log(cluster, amount)
            heard = await caller.hear_notifications(5)
            found = {(told, int(log["data"], 16)) for told, log in heard}
            assert found == {(some, 2), (every, 1), (every, 2), (every, 3), (every, 4)}

    run(scene)


def test_logs_of_a_shard_that_is_away_are_told_when_it_is_back(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        request_all = cluster.request_all
        is_away = True

        async def ask_unless_away(queries: Sequence[Query[Any, Any]]) -> Sequence[Any]:
            if is_away:
                raise Unavailable("slave-1 can't be reached")
            return await request_all(queries)

        monkeypatch.setattr(cluster, "request_all", ask_unless_away)
        async with calling(url) as caller:
            logs = await caller.request("eth_subscribe", "logs")
            heads = await caller.request("eth_subscribe", "newHeads")
            for amount in (1, 2):
                seal_log(cluster, amount)
            assert [told for told, _ in await caller.hear_notifications(2)] == [heads, heads]
            is_away = False
            heard = await caller.hear_notifications(2)
            assert [(told, int(log["data"], 16)) for told, log in heard] == [(logs, 1), (logs, 2)]

    run(scene)


def test_transactions_are_told_as_soon_as_a_pool_accepts_them() -> None:
    async def scene(chain: Chain, url: str) -> None:
        async with calling(url) as caller:
            brief = await caller.request("eth_subscribe", "newPendingTransactions")
            full = await caller.request("eth_subscribe", "newPendingTransactions", True)
            sent = await caller.request("eth_sendRawTransaction", "0x" + sign().hex())
            heard = dict(await caller.hear_notifications(2))
            assert heard[brief] == heard[full]["hash"] == sent

    run_on_chain(scene)


def test_the_course_of_a_transaction_is_told_to_its_end() -> None:
    async def scene(chain: Chain, url: str) -> None:
        async with calling(url) as caller:
            transaction = "0x" + sign().hex()
            sent = await caller.request("eth_sendRawTransaction", transaction)
            course = await caller.request("qp_subscribe", "transaction", sent)
            assert [status["stage"] for _, status in await caller.hear_notifications(1)] == [
                "admitted"
            ]
            await chain.mine_in_request()
            assert [status["stage"] for _, status in await caller.hear_notifications(1)] == [
                "committed"
            ]
            refusal = await caller.request("qp_unsubscribe", course)
            assert refusal["message"] == "subscription not found"

    run_on_chain(scene)


def test_the_cluster_is_told_at_once_and_after_each_change() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            await caller.request("qp_subscribe", "cluster")
            ((_, before),) = await caller.hear_notifications(1)
            cluster.seal({0: []})
            view = cluster.cluster_view()._replace(trouble="the disk is full")
            cluster.cluster_view = lambda: view  # type: ignore[method-assign]
            ((_, after),) = await caller.hear_notifications(1)
            assert after == before | {"trouble": "the disk is full"}

    run(scene)


def test_nothing_is_told_after_the_end_of_a_subscription() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            first = await caller.request("eth_subscribe", "newHeads")
            second = await caller.request("eth_subscribe", "newHeads")
            assert await caller.request("eth_unsubscribe", first) is True
            cluster.seal({0: []})
            cluster.seal({0: []})
            assert [told for told, _ in await caller.hear_notifications(2)] == [second, second]

    run(scene)


def test_a_subscription_is_answered_before_its_notifications() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            for _ in range(20):
                await caller.send("eth_subscribe", "syncing")
                answer, publisher = await caller.hear(), await caller.hear()
                assert publisher["params"] == {"subscription": answer["result"], "result": False}

    run(scene)


def test_a_subscriber_is_told_when_a_follower_falls_behind_and_catches_up() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            await caller.send("eth_subscribe", "syncing")
            await caller.hear()
            progress = {"startingBlock": "0x0", "currentBlock": "0x0", "highestBlock": "0x9"}
            for is_syncing in (False, True, False):
                cluster.network.status = NetworkStatus(True, highest=9, is_syncing=is_syncing)
                told = (await caller.hear())["params"]["result"]
                assert told == (is_syncing and {"syncing": True, "status": progress})

    run(scene)


@pytest.mark.slow
def test_a_block_may_have_more_logs_than_a_search_or_an_outbox(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(outbox, "UNREAD_NOTIFICATION_BYTES_MAX", 2**19)

    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            await caller.request("eth_subscribe", "logs")
            cluster.seal({1: [Did(sign(), logs=(transfer_log(1),) * 10_500)]})
            seal_log(cluster, 2)
            heard = await caller.hear_notifications(10_501)
            assert [int(log["logIndex"], 16) for _, log in heard] == [*range(10_500), 0]

    run(scene)


def test_a_client_that_wants_the_same_logs_too_often_is_disconnected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(publisher, "REPEATED_LOGS_MAX", 1)

    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as greedy, calling(url) as modest:
            for _ in range(2):
                await greedy.request("eth_subscribe", "logs")
            await modest.request("eth_subscribe", "logs", {"address": "0x" + "99" * 20})
            seal_log(cluster, 1)
            await greedy.hear_notifications(2)
            cluster.seal({1: [Did(sign(nonce=2), logs=(transfer_log(2), transfer_log(3)))]})
            while (await greedy.socket.receive(timeout=PATIENCE_S)).data is not None:
                pass
            assert await modest.request("eth_chainId")

    run(scene)


def test_the_subscribers_of_a_reporter_that_fails_are_disconnected(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller, calling(url) as other:
            await caller.request("eth_subscribe", "newHeads")
            await other.request("eth_subscribe", "syncing")
            monkeypatch.setattr(cluster, "root_blocks", None)
            cluster.seal({0: []})
            assert (await caller.socket.receive(timeout=PATIENCE_S)).data is None
            assert await other.request("eth_chainId")

    run(scene)
    assert [message.split(";")[0] for message in caplog.messages] == [
        "sending notifications failed, disconnecting their subscribers"
    ]


@pytest.mark.parametrize("kind", ["newHeads", "logs"])
def test_only_those_who_would_miss_a_pruned_block_are_disconnected(monkeypatch, kind):
    async def away(_):
        raise Unavailable("the master can't be reached")

    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as behind, calling(url) as in_time:
            with monkeypatch.context() as meanwhile:
                meanwhile.setattr(cluster, "root_blocks", away)
                await behind.request("eth_subscribe", kind)
                for amount in (1, 2):
                    seal_log(cluster, amount)
                await in_time.request("eth_subscribe", kind)
                seal_log(cluster, 3)
                cluster.first_kept = 3
            ((_, told),) = await in_time.hear_notifications(1)
            assert told["number" if kind == "newHeads" else "blockNumber"] == "0x3"
            await behind.socket.receive(timeout=PATIENCE_S)
            assert behind.socket.closed

    run(scene)
