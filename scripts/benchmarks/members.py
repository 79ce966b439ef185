"""What members cost the producer, and how soon a block is finalized.

Members sign a few times a second, however many transactions there are. The noise of a load would hide that cost, so
it is measured while two producers make empty blocks side by side, one with members and one with plain followers.
"""

from __future__ import annotations

import asyncio
import secrets
import statistics
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from functools import partial
from io import StringIO
from typing import Final

import orjson

from benchmarks.cpu_time import cpu_meter
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark
from benchmarks.rounds import summary
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.members.add_key import main as add_key_command
from cluster.configuration.genesis_file import DEVNET
from cluster.network.keys import add_key
from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.mnemonic import recipient_of

HEARTBEAT_MS: Final = 100
POLL_S: Final = 0.02

COST_GOAL: Final = 0.02
DELAY_MS_GOAL: Final = 1_000


@benchmark("members")
@count_option("--members", 3, "members of the chain")
@count_option("--seconds", 10, "seconds of empty blocks in each round")
@count_option("--transactions", 5_000, "payments in the full load")
@count_option("--rounds", 3, "rounds of empty blocks")
def members(results: Results, members: int, seconds: int, transactions: int, rounds: int) -> None:
    """Measure what members cost the producer, and how far `finalized` is behind `latest`."""
    with _network(members, signs=True) as producer:
        with _network(members, signs=False) as plain:
            costs = [_extra_cores(producer, plain, seconds) for _ in range(rounds)]
        load = partial(producer.load, Transfers())
        one_by_one = partial(
            load, max(4, transactions // 50), batch=1, backlog=1, in_flight=1, senders=4
        )
        light_ms, full_ms = (
            producer.run(_delays_ms, send) for send in (one_by_one, partial(load, transactions))
        )
    share = statistics.median(costs)
    results.saved.update(extra_cores=costs, delays_ms=[light_ms, full_ms])
    results.show(
        counted(members, "member"),
        ("", "measured"),
        [
            ("more CPU of the producer, % of a core", summary((100 * cost for cost in costs), 1)),
            ("from latest to finalized, payments one by one, ms", summary(light_ms)),
            ("from latest to finalized, full load, ms", summary(full_ms)),
        ],
    )
    if share > COST_GOAL:
        results.misses.append(f"members cost the producer more than {COST_GOAL:.0%} of a core")
    if statistics.median(light_ms) > DELAY_MS_GOAL:
        results.misses.append(f"a block is finalized more than {DELAY_MS_GOAL} ms late")


@contextmanager
def _network(count: int, *, signs: bool) -> Iterator[LocalCluster]:
    """Run a producer with `count` followers. With `signs`, they are its members."""
    keys = [secrets.token_bytes(32) for _ in range(count)]
    fields = orjson.loads(DEVNET.read_bytes()) | {"heartbeat_ms": HEARTBEAT_MS}
    if signs:
        fields["members"] = [
            {"address": data(recipient_of(key)), "label": f"member {index}"}
            for index, key in enumerate(keys)
        ]
    start = partial(
        running_cluster, None, 1, "-q", wait_for_idle=False, genesis=orjson.dumps(fields)
    )
    with ExitStack() as clusters:
        producer = clusters.enter_context(start())
        for key in keys:
            follower = clusters.enter_context(start("--follow", producer.url))
            if signs:
                path = follower.data_dir.parent / "key"
                add_key(path, key)
                flags = "--yes", "--file", str(path), "--data-dir", str(follower.data_dir)
                with redirect_stdout(StringIO()):
                    add_key_command(["member", *flags], standalone_mode=False)
        yield producer


def _extra_cores(producer: LocalCluster, plain: LocalCluster, seconds: int) -> float:
    """Return how many more cores `producer` uses than `plain`, over `seconds`."""
    meters = [cpu_meter(node.processes) for node in (producer, plain)]
    time.sleep(seconds)
    with_members, without = (sum(spent().values()) for spent in meters)
    return (with_members - without) / seconds


async def _delays_ms(client: RpcClient, load: Callable[[], object]) -> list[float]:
    """Run `load`, and return for each block the time from becoming `latest` to being finalized."""
    loading = asyncio.create_task(asyncio.to_thread(load))
    waiting: dict[int, float] = {}
    delays_ms: list[float] = []
    while not loading.done() or waiting:
        if not loading.done():
            waiting.setdefault(int(await client.call("eth_blockNumber"), 16), time.monotonic())
        await asyncio.sleep(POLL_S)
        finalized = int(
            (await client.call("eth_getBlockByNumber", "finalized", False))["number"], 16
        )
        for number in [pending for pending in waiting if pending <= finalized]:
            delays_ms.append(1_000 * (time.monotonic() - waiting.pop(number)))
    await loading
    return delays_ms
