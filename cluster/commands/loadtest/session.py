"""Runs one load test: sends the transactions, follows the chain until they are committed, and verifies them."""

import asyncio
import itertools
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

import aiohttp
from rich.progress import Progress

from cluster.access.rpc_client import CONNECT_TIMEOUT_MS, RpcClient
from cluster.commands.loadtest.plain_client import fastest_client
from cluster.commands.loadtest.preparation import (
    ChainInfo,
    Load,
    LoadPlan,
    fetch_chain_info,
    prepare,
)
from cluster.commands.loadtest.report import LoadReport, measure_latency
from cluster.commands.loadtest.sending import send_as_wallets, send_streams
from cluster.commands.loadtest.signing import Signed, Wallet
from cluster.commands.loadtest.tracker import LoadTracker
from cluster.commands.loadtest.workload import Stream
from cluster.commands.sending.node_queries import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.network.urls import shown_url

REQUEST_TIMEOUT_S: Final = 30.0
"""A request may take this long, or as long as the whole load."""
DISPLAY_S: Final = 0.1

BLOCKS_PER_BATCH = 50
POLL_S = 0.01
RECEIPT_TIMEOUT_S = 10.0

PROBE_TIMEOUT_S = 30.0


class Observations(NamedTuple):
    """The raw measurements of one load test."""

    tracker: LoadTracker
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
    time_limits = aiohttp.ClientTimeout(
        total=max(REQUEST_TIMEOUT_S, plan.timeout_s), sock_connect=CONNECT_TIMEOUT_MS / 1_000
    )
    async with aiohttp.ClientSession(connector=connector) as session:
        client = RpcClient(session, plan.url, time_limits=time_limits)
        chain_info = await fetch_chain_info(client, funded)
        with _with_error_context("no load was sent, because its preparation failed"):
            load = await prepare(client, plan, chain_info, progress)
        return await send_load(client, plan, chain_info, load, progress)


async def send_load(
    client: RpcClient, plan: LoadPlan, chain_info: ChainInfo, load: Load, progress: Progress
) -> LoadReport:
    """Send the prepared `load`, and verify its receipts and nonces.

    Raises Unavailable if the node is unreachable for the verification.
    """
    measured = await _measure(client, plan, load, progress)
    tracker = measured.tracker
    sent = f"{tracker.total - tracker.unsent:,} were sent"
    seen = f"{len(tracker.committed):,} of {tracker.total:,} transactions were seen in blocks"
    details = "; ".join((sent, *tracker.errors))
    with _with_error_context(
        f"{seen}, but their receipts and nonces can't be checked ({details})"
    ):
        return await _report(client, plan, chain_info, load, measured)


@contextmanager
def _with_error_context(how_far: str) -> Iterator[None]:
    """Prefix the message of an Unavailable from this context with `how_far`, which says how far the test got."""
    try:
        yield
    except Unavailable as error:
        raise Unavailable(f"{how_far}: {error}") from error


async def _measure(
    client: RpcClient, plan: LoadPlan, load: Load, progress: Progress
) -> Observations:
    """Send the idle probes alone, then the load together with the other probes, and return the measurements."""
    task = progress.add_task("latency, idle", total=None)
    with _with_error_context("no load was sent, because the measurement before it failed"):
        idle_ms = await probe(client, load.idle_probes, plan.poll_s)
        first_block = int(await client.call("eth_blockNumber"), 16) + 1
    progress.remove_task(task)
    total = sum(len(stream.transactions) for stream in load.streams)
    tracker = LoadTracker(total, plan.backlog)
    blocks: list[int] = []
    loaded_ms: list[float] = []
    cpu_before = plan.cpu_times_s()
    started = time.perf_counter()
    try:
        async with asyncio.timeout(plan.timeout_s), asyncio.TaskGroup() as tasks:
            tasks.create_task(_send(client, plan, load.streams, tracker))
            tasks.create_task(_follow_chain(client, first_block, tracker, blocks))
            for stream in load.loaded_probes:
                tasks.create_task(
                    _probe_under_load(client, stream, plan.poll_s, tracker, loaded_ms)
                )
            tasks.create_task(_display(tracker, progress))
    except TimeoutError:
        tracker.errors[f"timed out after {plan.timeout_s:g} s"] += 1
    cpu_s = {name: spent - cpu_before[name] for name, spent in plan.cpu_times_s().items()}
    return Observations(tracker, started, blocks, idle_ms, loaded_ms, cpu_s)


async def _send(
    client: RpcClient, plan: LoadPlan, streams: Sequence[Stream], tracker: LoadTracker
) -> None:
    if plan.as_wallets:
        with fastest_client(client) as fast:
            await send_as_wallets(fast, streams, tracker)
    else:
        await send_streams(client, streams, plan.in_flight, plan.batch, tracker)


async def _probe_under_load(
    client: RpcClient,
    stream: Stream,
    poll_s: float,
    tracker: LoadTracker,
    elapsed_ms: list[float],
) -> None:
    try:
        elapsed_ms += await probe(client, stream.transactions, poll_s, lambda: not tracker.is_done)
    except (Rejected, Unavailable) as error:
        tracker.record_error("probe", error)


async def _display(tracker: LoadTracker, progress: Progress) -> None:
    """Update the progress bars from `tracker` until the load is done."""
    accepted = progress.add_task("accepted", total=tracker.total)
    committed = progress.add_task("committed", total=tracker.total)
    while True:
        progress.update(accepted, completed=tracker.accepted)
        progress.update(committed, completed=len(tracker.committed))
        if tracker.is_done:
            return
        await asyncio.sleep(DISPLAY_S)


async def _report(
    client: RpcClient, plan: LoadPlan, chain_info: ChainInfo, load: Load, measured: Observations
) -> LoadReport:
    """Verify the receipts and nonces of the `measured` load, and build the report."""
    tracker, started = measured.tracker, measured.started
    failed = await failed_transactions(client, tracker.committed, measured.blocks)
    wrong_nonces = await _count_wrong_nonces(client, load.streams, tracker)
    return LoadReport(
        url=shown_url(plan.url),
        client=chain_info.client_version,
        chain_id=chain_info.chain_id,
        kind=plan.workload.name,
        batch=plan.batch,
        in_flight=plan.in_flight,
        senders=len(load.streams),
        shards=load.shards,
        shards_without_funds=[
            s for s in range(chain_info.shard_count) if s not in chain_info.funders
        ],
        transactions=tracker.total,
        accepted=tracker.accepted,
        committed=len(tracker.committed),
        failed=len(failed),
        skipped=tracker.unsent,
        wrong_nonces=wrong_nonces,
        errors=dict(tracker.errors),
        blocks=len(measured.blocks),
        send_s=_seconds(started, tracker.last_sent),
        commit_s=_seconds(started, tracker.last_committed),
        idle=measure_latency(measured.idle_ms),
        loaded=measure_latency(measured.loaded_ms),
        waits=measure_latency(tracker.waits_ms),
        cpu_s=measured.cpu_s,
        style="wallets" if plan.as_wallets else "signed",
        retries=tracker.retries,
    )


def _seconds(start: float, end: float) -> float:
    """Return the seconds from `start` to `end`; 0 if `end` was never set."""
    return round(max(0.0, end - start), 4)


async def failed_transactions(
    client: RpcClient, hashes: set[str], blocks: Sequence[int]
) -> set[str]:
    """Return those of `hashes` that have no successful receipt.

    The receipts of `blocks` are fetched in bulk first.
    """
    unproven = set(hashes)
    try:
        for number in blocks:
            unproven -= _succeeded(await client.call("eth_getBlockReceipts", hex(number)))
    except QuarkparsecError:
        pass  # the node lacks the method, or the answer is too large: ask for each receipt below
    ordered = sorted(unproven)
    receipts = await client.all(
        ("eth_getTransactionReceipt", [transaction_hash]) for transaction_hash in ordered
    )
    return unproven - _succeeded(receipts)


async def _count_wrong_nonces(
    client: RpcClient, streams: Sequence[Stream], tracker: LoadTracker
) -> int:
    """Count the senders whose nonce doesn't match the number of their committed transactions.

    Unanswered transactions, and those still pending at the timeout, may or may not have been committed since.
    """
    counts = await client.all(
        ("eth_getTransactionCount", [data(stream.sender), "latest"]) for stream in streams
    )
    wrong, undecided = 0, tracker.in_doubt.union(tracker.pending)
    for count, stream in zip(counts, streams, strict=True):
        hashes = {data(transaction.hash) for transaction in stream.transactions}
        least = len(hashes & tracker.committed)
        wrong += not least <= int(count, 16) <= least + len(hashes & undecided)
    return wrong


def _succeeded(receipts: Iterable[dict[str, Any] | None]) -> set[str]:
    """Return the transaction hashes of the successful `receipts`."""
    return {
        receipt["transactionHash"]
        for receipt in receipts
        if receipt is not None and receipt["status"] == "0x1"
    }


async def _follow_chain(
    client: RpcClient, first_block: int, tracker: LoadTracker, blocks: list[int]
) -> None:
    """Follow the chain from `first_block` until all transactions in `tracker` are committed.

    The numbers of the blocks that contain some are appended to `blocks`. Only the blocks' transaction hashes are
    read, because fetching all receipts would cost the node more than the load itself. At the end, the receipt of the
    last transaction is fetched, because only a receipt acknowledges a transaction.
    """
    number, last = first_block, None
    while not tracker.is_done:
        new = await _blocks_from(client, number)
        for block in new:
            last = await _record_block(block, tracker, blocks) or last
        number += len(new)
        if not new:
            await asyncio.sleep(POLL_S)
    if last is not None:
        try:
            await wait_for_receipt(client, bytes.fromhex(last[2:]), POLL_S, RECEIPT_TIMEOUT_S)
        except (Rejected, Unavailable) as error:
            tracker.record_error("the last receipt", error)
        else:
            tracker.last_committed = time.perf_counter()


async def _blocks_from(client: RpcClient, number: int) -> list[dict[str, Any]]:
    """Fetch up to `BLOCKS_PER_BATCH` blocks from `number` on; none if the node doesn't answer."""
    try:
        head = int(await client.call("eth_blockNumber"), 16)
        numbers = range(number, min(head + 1, number + BLOCKS_PER_BATCH))
        if not numbers:
            return []
        chain_info = await client.batch(
            [("eth_getBlockByNumber", [hex(block_number), False]) for block_number in numbers]
        )
    except Rejected, Unavailable:
        return []  # the node may recover; the load test has a time limit
    return list(itertools.takewhile(lambda block: isinstance(block, dict), chain_info))


async def _record_block(
    block: dict[str, Any], tracker: LoadTracker, blocks: list[int]
) -> str | None:
    """Mark the transactions in `block` as committed.

    If any belongs to the load, append the block's number to `blocks`, and return the hash of its last transaction.
    """
    before = len(tracker.committed)
    await tracker.record_block(block["transactions"], time.perf_counter())
    if len(tracker.committed) == before:
        return None
    blocks.append(int(block["number"], 16))
    last: str = block["transactions"][-1]
    return last


async def probe(
    client: RpcClient,
    transactions: Iterable[Signed],
    poll_s: float,
    should_continue: Callable[[], bool] = lambda: True,
) -> list[float]:
    """Send `transactions` one at a time, each after the previous receipt, and return their latencies in ms.

    Stops early once `should_continue` returns false.

    The latency is the time that the user of a wallet waits, plus one poll at most.
    """
    elapsed_ms: list[float] = []
    for transaction in transactions:
        if not should_continue():
            break
        start = time.perf_counter()
        await client.call("eth_sendRawTransaction", data(transaction.raw))
        await wait_for_receipt(client, transaction.hash, poll_s, PROBE_TIMEOUT_S)
        elapsed_ms.append((time.perf_counter() - start) * 1_000)
    return elapsed_ms
