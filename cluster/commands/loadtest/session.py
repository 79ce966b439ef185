"""One load test, from the first query to the node to the report."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

import aiohttp
from rich.progress import Progress

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.following import follow
from cluster.commands.loadtest.plan import LoadPlan
from cluster.commands.loadtest.preparation import ChainInfo, Load, ask_chain, prepare
from cluster.commands.loadtest.progress import Tally
from cluster.commands.loadtest.report import LoadReport, measure_latency
from cluster.commands.loadtest.sending import probe, send_streams
from cluster.commands.loadtest.signing import Wallet
from cluster.commands.loadtest.workload import Stream
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.following.urls import shown_url

REQUEST_TIMEOUT_S: Final = 30.0
DISPLAY_S: Final = 0.1


class Observations(NamedTuple):
    """What was measured."""

    tally: Tally
    started: float
    blocks: list[int]
    idle_ms: list[float]
    loaded_ms: list[float]
    cpu_s: dict[str, float]


async def run_load_test(
    plan: LoadPlan, funded: Sequence[Wallet], progress: Progress
) -> LoadReport:
    """Run one load test. Raises Rejected or Unavailable if it cannot start."""
    connector = aiohttp.TCPConnector(limit=0)
    timeout = aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_S)
    async with aiohttp.ClientSession(connector=connector, timeout=timeout) as session:
        client = RpcClient(session, plan.url)
        found = await ask_chain(client, funded)
        with _explained("no load was sent, because its preparation failed"):
            load = await prepare(client, plan, found, progress)
        return await send_load(client, plan, found, load, progress)


async def send_load(
    client: RpcClient, plan: LoadPlan, found: ChainInfo, load: Load, progress: Progress
) -> LoadReport:
    """Send a prepared load, and check its receipts and nonces. Raises Unavailable if the node is away for that."""
    measured = await _measure(client, plan, load, progress)
    tally = measured.tally
    sent = f"{tally.total - tally.unsent:,} were sent"
    seen = f"{len(tally.committed):,} of {tally.total:,} transactions were seen in blocks"
    details = "; ".join((sent, *tally.errors))
    with _explained(f"{seen}, but their receipts and nonces can't be checked ({details})"):
        return await _report(client, plan, found, load, measured)


@contextmanager
def _explained(how_far: str) -> Iterator[None]:
    """If the node is unavailable, say how far the test has got."""
    try:
        yield
    except Unavailable as error:
        raise Unavailable(f"{how_far}: {error}") from error


async def _measure(
    client: RpcClient, plan: LoadPlan, load: Load, progress: Progress
) -> Observations:
    """Send the first probes alone, then the load together with the others."""
    task = progress.add_task("latency, idle", total=None)
    with _explained("no load was sent, because the measurement before it failed"):
        idle_ms = await probe(client, load.idle_probes, plan.poll_s)
        first_block = int(await client.call("eth_blockNumber"), 16) + 1
    progress.remove_task(task)
    total = sum(len(stream.transactions) for stream in load.streams)
    tally = Tally(total, plan.backlog)
    blocks: list[int] = []
    loaded_ms: list[float] = []
    cpu_before = plan.cpu_times_s()
    started = time.perf_counter()
    try:
        async with asyncio.timeout(plan.timeout_s), asyncio.TaskGroup() as tasks:
            tasks.create_task(
                send_streams(client, load.streams, plan.in_flight, plan.batch, tally)
            )
            tasks.create_task(follow(client, first_block, tally, blocks))
            for stream in load.loaded_probes:
                tasks.create_task(_probe_under_load(client, stream, plan.poll_s, tally, loaded_ms))
            tasks.create_task(_display(tally, progress))
    except TimeoutError:
        tally.errors[f"timed out after {plan.timeout_s:g} s"] += 1
    cpu_s = {name: spent - cpu_before[name] for name, spent in plan.cpu_times_s().items()}
    return Observations(tally, started, blocks, idle_ms, loaded_ms, cpu_s)


async def _probe_under_load(
    client: RpcClient,
    stream: Stream,
    poll_s: float,
    tally: Tally,
    elapsed_ms: list[float],
) -> None:
    try:
        elapsed_ms += await probe(client, stream.transactions, poll_s, lambda: not tally.is_done)
    except (Rejected, Unavailable) as error:
        tally.failed("probe", error)


async def _display(tally: Tally, progress: Progress) -> None:
    accepted = progress.add_task("accepted", total=tally.total)
    committed = progress.add_task("committed", total=tally.total)
    while True:
        progress.update(accepted, completed=tally.accepted)
        progress.update(committed, completed=len(tally.committed))
        if tally.is_done:
            return
        await asyncio.sleep(DISPLAY_S)


async def _report(
    client: RpcClient, plan: LoadPlan, found: ChainInfo, load: Load, measured: Observations
) -> LoadReport:
    """Check what happened, and sum it up."""
    tally, started = measured.tally, measured.started
    checked, blocks = tally.committed, measured.blocks
    if plan.sampled_receipts is not None:
        checked, blocks = set(sorted(checked)[: plan.sampled_receipts]), []
    failed = await failed_transactions(client, checked, blocks)
    wrong_nonces = await _count_wrong_nonces(client, load.streams, tally)
    return LoadReport(
        url=shown_url(plan.url),
        client=found.client_version,
        chain_id=found.chain_id,
        kind=plan.workload.name,
        batch=plan.batch,
        in_flight=plan.in_flight,
        senders=len(load.streams),
        shards=load.shards,
        shards_without_funds=[s for s in range(found.shard_count) if s not in found.funders],
        transactions=tally.total,
        accepted=tally.accepted,
        committed=len(tally.committed),
        failed=len(failed),
        skipped=tally.unsent,
        wrong_nonces=wrong_nonces,
        errors=dict(tally.errors),
        blocks=len(measured.blocks),
        send_s=_seconds(started, tally.last_sent),
        commit_s=_seconds(started, tally.last_committed),
        idle=measure_latency(measured.idle_ms),
        loaded=measure_latency(measured.loaded_ms),
        waits=measure_latency(tally.waits_ms),
        cpu_s=measured.cpu_s,
    )


def _seconds(start: float, end: float) -> float:
    """The seconds from start to end; 0 if the end never came."""
    return round(max(0.0, end - start), 4)


async def failed_transactions(
    client: RpcClient, hashes: set[str], blocks: Sequence[int]
) -> set[str]:
    """The transactions of `hashes` without a successful receipt. They are expected in `blocks`."""
    unproven = set(hashes)
    try:
        for number in blocks:
            unproven -= _succeeded(await client.call("eth_getBlockReceipts", hex(number)))
    except QuarkparsecError:
        pass  # the node lacks the method, or the answer is too large: ask for each receipt below
    ordered = sorted(unproven)
    receipts = await client.all(("eth_getTransactionReceipt", [each]) for each in ordered)
    return unproven - _succeeded(receipts)


async def _count_wrong_nonces(client: RpcClient, streams: Sequence[Stream], tally: Tally) -> int:
    """The number of senders whose nonce differs from the number of their committed transactions.

    The doubtful ones, and those that waited when the time was up, may have been committed since.
    """
    counts = await client.all(
        ("eth_getTransactionCount", [data(stream.sender), "latest"]) for stream in streams
    )
    wrong, undecided = 0, tally.doubtful.union(tally.waiting)
    for count, stream in zip(counts, streams, strict=True):
        hashes = {data(transaction.hash) for transaction in stream.transactions}
        least = stream.first_nonce + len(hashes & tally.committed)
        wrong += not least <= int(count, 16) <= least + len(hashes & undecided)
    return wrong


def _succeeded(receipts: Iterable[dict[str, Any] | None]) -> set[str]:
    return {
        receipt["transactionHash"]
        for receipt in receipts
        if receipt is not None and receipt["status"] == "0x1"
    }
