"""Takes a sample at every block, until the rate has settled and has been counted. Then it checks receipts."""

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Final

import aiohttp

from benchmarks.cpu_time import cpu_times_s, machine_busy_s, own_seconds
from benchmarks.growth.clients import Clients
from benchmarks.growth.counting import SETTLING_S_MAX, Sample, has_lasted, has_settled
from benchmarks.growth.nodes import Nodes
from benchmarks.growth.reruns import read_counts, shares_between
from benchmarks.growth.setting import Setting
from cluster.access.rpc_client import RpcClient, encode_call
from quarkparsec.errors import Rejected, Unavailable

STALL_S: Final = 60
"""The time for which a node may commit nothing."""
CHECKED_BLOCKS, CHECKED_PER_BLOCK = 20, 10
"""The receipts that are checked in the end. All of them would cost as much as the load."""
LONG_RUN_S: Final = 30
"""A run of this length is also shown stretch by stretch, with the stage of any spreading."""


class Watcher:
    """Follows the chain during one run."""

    def __init__(self, setting: Setting, nodes: Nodes, clients: Clients) -> None:
        self.samples: Final[list[Sample]] = []
        """A sample for every block, from the first that has transactions."""
        self.first: int | None = None
        """The index of the sample from which the rate counts."""
        self.is_settled = False
        self.causes: Mapping[str, float] = {}
        """By cause, the undone runs and the tickets for each transaction that counts."""
        self._setting: Final = setting
        self._factor: Final = setting.factor or 1
        self._nodes: Final = nodes
        self._processes: Final = nodes.processes
        self._clients: Final = clients
        self._followed: Final = [0] * len(nodes.followers)
        self._announced = asyncio.Queue[Sample]()
        """Samples whose transactions aren't counted yet. A gateway's late answer must not move their time."""

    async def run(self) -> None:
        """Let the clients begin, and return when enough is counted. Raises Rejected, Unavailable.

        A further call goes on counting, if no transaction was committed in between.
        """
        self._announced = asyncio.Queue()  # a queue belongs to one event loop
        async with aiohttp.ClientSession() as session:
            url = self._nodes.entries[0].url
            client = RpcClient(session, url)
            heads = await _subscribe(session, url)
            works = [self._count(session, client, int(await client.call("eth_blockNumber"), 16))]
            works += [self._sample(heads)]
            for number, follower in enumerate(self._nodes.followers):
                works.append(self._follow(number, await _subscribe(session, follower.url)))
            if not self.samples:
                self._report(0)
                self._clients.begin([entry.url for entry in self._nodes.entries])
            tasks = [asyncio.create_task(work) for work in works]
            try:
                done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)
            done.pop().result()

    async def _sample(self, heads: AsyncIterator[int]) -> None:
        async for number in heads:
            self._announced.put_nowait(self._sample_now(number))

    def _sample_now(self, block: int) -> Sample:
        return Sample(
            at_s=time.monotonic() / self._factor,
            block=block,
            committed=0,
            cpu_s=cpu_times_s(self._processes),
            followed=min(self._followed, default=0),
            busy_s=machine_busy_s() / self._factor,
            client_s=tuple(own_seconds(pid) / self._factor for pid in self._clients.pids),
        )

    async def _follow(self, follower: int, heads: AsyncIterator[int]) -> None:
        async for number in heads:
            self._followed[follower] = number

    async def _count(self, session: aiohttp.ClientSession, client: RpcClient, number: int) -> None:
        committed = self.samples[-1].committed if self.samples else 0
        progress_s = time.monotonic()
        url, counts = self._nodes.entries[0].url, None
        while not self._is_over():
            if self.first is not None and counts is None:
                counts = await read_counts(session, url)
            self._report(committed)
            if time.monotonic() - progress_s > STALL_S * self._factor:
                raise Unavailable(f"nothing was committed for {STALL_S} s")
            try:
                sample = await asyncio.wait_for(self._announced.get(), 1)
            except TimeoutError:
                continue
            numbers = range(number + 1, sample.block + 1)
            new = sum(await _transaction_counts(client, numbers))
            number, committed = max(number, sample.block), committed + new
            progress_s = time.monotonic() if new else progress_s
            if committed and numbers:
                self._report(committed)
                stage = await self._stage(client)
                await self._add(sample._replace(committed=committed, stage=stage))
        self.causes = shares_between(counts or Counter(), await read_counts(session, url))

    def _report(self, committed: int) -> None:
        self._clients.report(committed)

    async def _add(self, sample: Sample) -> None:
        self.samples.append(sample)

    async def _stage(self, client: RpcClient) -> str:
        if self._setting.seconds < LONG_RUN_S or self._setting.shape.shards == 1:
            return ""
        current = (await client.call("qp_getCluster"))["spreading"]["current"]
        return str(current["stage"]) if current else ""

    def _is_over(self) -> bool:
        samples = self.samples
        if self.first is not None:
            return has_lasted(samples, self.first, self._setting.seconds)
        self.is_settled = has_settled(samples)
        if self.is_settled or (samples and has_lasted(samples, 0, SETTLING_S_MAX)):
            self.first = len(samples) - 1
        return False


async def _subscribe(session: aiohttp.ClientSession, url: str) -> AsyncIterator[int]:
    """Return the numbers of the blocks that the node at `url` announces. They end with Unavailable."""
    socket = await session.ws_connect(url)
    await socket.send_str(encode_call("eth_subscribe", ["newHeads"]).decode())
    await socket.receive()

    async def numbers() -> AsyncIterator[int]:
        async for message in socket:
            yield int(message.json()["params"]["result"]["number"], 16)
        raise Unavailable(f"{url} has closed the subscription")

    return numbers()


async def _transaction_counts(client: RpcClient, blocks: Sequence[int]) -> list[int]:
    calls = (("eth_getBlockTransactionCountByNumber", [hex(number)]) for number in blocks)
    return [int(found, 16) for found in await client.all(calls)]


async def check_receipts(client: RpcClient, blocks: Sequence[int], *, has_logs: bool) -> None:
    """Raise Rejected unless some transactions of `blocks` have succeeded, wherever they stand in their block.

    A call of an address without code succeeds, too. So with `has_logs`, a receipt needs a log.
    """
    hashes = []
    for number in blocks[:: len(blocks) // CHECKED_BLOCKS + 1]:
        own = (await client.call("eth_getBlockByNumber", hex(number), False))["transactions"]
        hashes += own[:: len(own) // CHECKED_PER_BLOCK + 1]
    receipts = await client.all(("eth_getTransactionReceipt", [name]) for name in hashes)
    failed = sum(
        receipt["status"] != "0x1" or (has_logs and not receipt["logs"]) for receipt in receipts
    )
    if failed:
        raise Rejected(f"{failed} of {len(receipts)} checked transactions have failed")
