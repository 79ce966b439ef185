"""Subscriptions and filters of a real cluster: nothing is missed or told twice, whatever happens to its processes."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from web3 import AsyncWeb3, WebSocketProvider
from web3.utils.subscriptions import LogsSubscription, NewHeadsSubscription

from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.listener import listening
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_gateway import running_gateway
from tests.system.processes.web3_wallets import ALICE, BOB, CAROL, FEES, counter_code, send, word

pytestmark = pytest.mark.processes

CALL = {"gas": 100_000, **FEES}


def test_no_news_is_missed_or_doubled(tmp_path: Path) -> None:
    with (
        RunningCluster(tmp_path / "data", "--shards", "2") as cluster,
        running_gateway(cluster) as url,
        listening(url) as listener,
    ):
        w3: Any = cluster.web3()
        counter = send(w3, ALICE, data=counter_code(), **FEES)["contractAddress"]
        doors = [JsonRpc(cluster.url), JsonRpc(url)]
        heads, logs, arrivals, shards = listener.subscribe(
            ("eth_subscribe", ["newHeads"]),
            ("eth_subscribe", ["logs", {"address": counter}]),
            ("eth_subscribe", ["newPendingTransactions"]),
            ("qp_subscribe", ["cluster"]),
        )
        filter_id = doors[0].request("eth_newFilter", {"address": counter})
        late_filter = doors[0].request("eth_newPendingTransactionFilter")
        polled: list[Any] = []
        late: list[Any] = []
        sent = []

        def call_and_poll() -> None:
            """Both gateways take part, and callers from both shards."""
            cluster.wait_until_ready()
            late.extend(poll(doors[0], late_filter))  # only now, when the slave has forgotten them
            for number in range(4):
                caller = (ALICE, CAROL)[number // 2]
                receipt = send(w3, caller, to=counter, data=word(2 * number), **CALL)
                sent.append(receipt["transactionHash"].to_0x_hex())
                polled.extend(poll(doors[number % 2], filter_id))

        call_and_poll()
        for name in ("slave-0", "slave-1"):
            cluster.kill(name)
            call_and_poll()
        Operator(cluster).reshard(4)
        call_and_poll()
        cluster.kill("master-0")
        call_and_poll()

        expected = doors[0].request("eth_getLogs", {"fromBlock": "0x0", "address": counter})
        assert [log["transactionHash"] for log in expected] == sent
        polled.extend(poll(doors[1], filter_id))
        assert polled == expected
        wait_for(lambda: len(logs) >= len(expected), "some logs were not told")
        assert logs == expected
        wait_for(lambda: set(sent) <= set(arrivals), "some transactions were not told")
        wait_for(
            lambda: late.extend(poll(doors[0], late_filter)) or set(sent) <= set(late),
            "the filter has missed some transactions",
        )
        numbers = [int(head["number"], 16) for head in heads]
        assert numbers == list(range(numbers[0], numbers[0] + len(numbers)))
        assert [shards[0]["shardCount"], shards[-1]["shardCount"]] == ["0x2", "0x4"]


def poll(door: JsonRpc, filter_id: str) -> list[Any]:
    """What is new. While a shard is away, a client polls again."""

    def changes() -> list[list[Any]]:
        try:
            return [door.request("eth_getFilterChanges", filter_id)]
        except Refused as refusal:
            if not refusal.is_passing:
                raise
            return []

    (found,) = wait_for(changes, "the filter never answered")
    return found


def test_a_filter_outlives_the_gateway_that_made_it(cluster: RunningCluster) -> None:
    door = JsonRpc(cluster.url)
    with running_gateway(cluster) as url:
        filter_id = JsonRpc(url).request("eth_newBlockFilter")
    send(cluster.web3(), ALICE, to=BOB.address, value=1, **FEES)
    assert door.request("eth_getFilterChanges", filter_id)
    assert door.request("eth_uninstallFilter", filter_id)


def test_web3_subscribes_over_a_websocket(cluster: RunningCluster) -> None:
    counter = send(cluster.web3(), ALICE, data=counter_code(), **FEES)["contractAddress"]
    numbers: list[int] = []
    logs: list[Any] = []

    async def scene() -> None:
        url = cluster.url.replace("http", "ws", 1)
        async with asyncio.timeout(PATIENCE_S), AsyncWeb3(WebSocketProvider(url)) as w3:

            async def note_head(context: Any) -> None:
                numbers.append(context.result["number"])
                if logs and logs[0]["blockNumber"] in numbers:
                    await context.subscription.unsubscribe()

            async def note_log(context: Any) -> None:
                logs.append(context.result)
                await context.subscription.unsubscribe()

            await w3.subscription_manager.subscribe(
                [
                    NewHeadsSubscription(handler=note_head),
                    LogsSubscription(address=counter, handler=note_log),
                ]
            )
            call = {"to": counter, "data": word(42), **CALL}
            receipt = await asyncio.to_thread(send, cluster.web3(), ALICE, **call)
            await w3.subscription_manager.handle_subscriptions()  # until none is left
            assert logs == receipt["logs"]
            assert await w3.eth.get_balance(BOB.address)

    asyncio.run(scene())
