"""One load test, from the first query to the node to the report."""

from __future__ import annotations

import asyncio
import itertools
import re
import time
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

import aiohttp
from rich.progress import Progress

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.preparation import ChainInfo, Load, LoadPlan, ask_chain, prepare
from cluster.commands.loadtest.report import LoadReport, measure_latency
from cluster.commands.loadtest.signing import Signed, Wallet
from cluster.commands.loadtest.workload import Stream
from cluster.commands.sending.asking import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.network.urls import shown_url

REQUEST_TIMEOUT_S: Final = 30.0
DISPLAY_S: Final = 0.1

BLOCKS_PER_BATCH = 50
POLL_S = 0.01
RECEIPT_TIMEOUT_S = 10.0

PROBE_TIMEOUT_S = 30.0

_HEX: Final = re.compile(r"0x[0-9a-fA-F]+")
_NUMBER: Final = re.compile(r"\d+")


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


# Follows the chain block by block until all transactions are committed.
#
# The transaction hashes of a block say which ones are committed. Asking for all receipts would cost the node more
# than the load itself. At the end, one receipt is requested, that of the last transaction, because only a receipt
# acknowledges a transaction.


async def follow(client: RpcClient, first_block: int, tally: Tally, blocks: list[int]) -> None:
    """Watch the chain from `first_block` on until all is committed. `blocks` collects the blocks that hold a part."""
    number, last = first_block, None
    while not tally.is_done:
        new = await _blocks_from(client, number)
        for block in new:
            last = await _cross_off(block, tally, blocks) or last
        number += len(new)
        if not new:
            await asyncio.sleep(POLL_S)
    if last is not None:
        try:
            await wait_for_receipt(client, bytes.fromhex(last[2:]), POLL_S, RECEIPT_TIMEOUT_S)
        except (Rejected, Unavailable) as error:
            tally.failed("the last receipt", error)
        else:
            tally.last_committed = time.perf_counter()


async def _blocks_from(client: RpcClient, number: int) -> list[dict[str, Any]]:
    """The blocks from `number` on that exist now."""
    try:
        head = int(await client.call("eth_blockNumber"), 16)
        numbers = range(number, min(head + 1, number + BLOCKS_PER_BATCH))
        if not numbers:
            return []
        found = await client.batch(
            [("eth_getBlockByNumber", [hex(each), False]) for each in numbers]
        )
    except (Rejected, Unavailable):
        return []  # the node may come back; the load test has a time limit
    return list(itertools.takewhile(lambda block: isinstance(block, dict), found))


async def _cross_off(block: dict[str, Any], tally: Tally, blocks: list[int]) -> str | None:
    """Note the transactions of a block. Returns its last transaction if any of them is ours."""
    before = len(tally.committed)
    await tally.saw_block(block["transactions"], time.perf_counter())
    if len(tally.committed) == before:
        return None
    blocks.append(int(block["number"], 16))
    last: str = block["transactions"][-1]
    return last


# Sends the signed transactions with many concurrent requests, and keeps the nonces of each sender in order.
#
# Each task has one request in flight. It takes transactions from its own senders in turn. If a transaction is
# refused, the later ones of the same sender are not sent, because they would wait for the missing nonce.


class Unsent:
    """The unsent transactions of one sender."""

    def __init__(self, stream: Stream) -> None:
        self._remaining = deque(stream.transactions)

    def __len__(self) -> int:
        return len(self._remaining)

    def take(self) -> Signed:
        return self._remaining.popleft()

    def give_up(self) -> None:
        """Drop the rest."""
        self._remaining.clear()


async def send_streams(
    client: RpcClient, streams: Sequence[Stream], in_flight: int, batch: int, tally: Tally
) -> None:
    """Send everything, and record the results in `tally`."""
    lanes = [streams[start::in_flight] for start in range(min(in_flight, len(streams)))]
    try:
        await asyncio.gather(*(_send_lane(client, lane, batch, tally) for lane in lanes))
    finally:
        tally.sending_done = True


async def _send_lane(
    client: RpcClient, streams: Sequence[Stream], batch: int, tally: Tally
) -> None:
    rotation = deque(Unsent(stream) for stream in streams)
    while taken := take_in_turn(rotation, batch):
        await tally.wait_for_room()
        begun = time.perf_counter()
        for _, transaction in taken:
            tally.sent(data(transaction.hash), begun)
        outcomes = await _send(client, [transaction for _, transaction in taken])
        now = time.perf_counter()
        for (unsent, transaction), outcome in zip(taken, outcomes, strict=True):
            if isinstance(outcome, Exception):
                note = tally.unanswered if isinstance(outcome, Unavailable) else tally.refused
                note(data(transaction.hash), str(outcome))
                unsent.give_up()
            else:
                tally.took(now)


def take_in_turn(rotation: deque[Unsent], count: int) -> list[tuple[Unsent, Signed]]:
    """The next `count` transactions, one from each stream in turn. Finished streams are removed."""
    taken: list[tuple[Unsent, Signed]] = []
    while rotation and len(taken) < count:
        unsent = rotation.popleft()
        if unsent:
            taken.append((unsent, unsent.take()))
            rotation.append(unsent)
    return taken


async def _send(client: RpcClient, transactions: Sequence[Signed]) -> Sequence[object]:
    """The outcome of each transaction: its hash, or an error."""
    calls = [("eth_sendRawTransaction", [data(transaction.raw)]) for transaction in transactions]
    try:
        if len(calls) == 1:
            method, params = calls[0]
            return [await client.call(method, *params)]
        return await client.batch(calls)
    except (Rejected, Unavailable) as error:
        return [error] * len(calls)


async def probe(
    client: RpcClient,
    transactions: Iterable[Signed],
    poll_s: float,
    go_on: Callable[[], bool] = lambda: True,
) -> list[float]:
    """Send transactions one after the other, each after the receipt of the last. Returns the time of each in ms.

    That is the time that the user of a wallet waits, plus one poll at most.
    """
    elapsed_ms: list[float] = []
    for transaction in transactions:
        if not go_on():
            break
        start = time.perf_counter()
        await client.call("eth_sendRawTransaction", data(transaction.raw))
        await wait_for_receipt(client, transaction.hash, poll_s, PROBE_TIMEOUT_S)
        elapsed_ms.append((time.perf_counter() - start) * 1_000)
    return elapsed_ms


# The progress of a load test, which the sending and the following part share.


class Tally:
    """The transactions that were sent, committed or refused."""

    def __init__(self, total: int, backlog_max: int) -> None:
        self.total: Final = total
        self.accepted = 0
        self.unsent = total
        """In the end, those that follow a refused one of the same sender, or for which the time was up."""
        self.errors: Final[Counter[str]] = Counter()
        self.waiting: Final[dict[str, float]] = {}
        """When each transaction was sent that is in no block yet, by hash."""
        self.waits_ms: Final[list[float]] = []
        """The time from sending each transaction to seeing it in a block."""
        self.committed: Final[set[str]] = set()
        self.doubtful: Final[set[str]] = set()
        """Transactions that the node may have taken without saying so, and that are in no block yet."""
        self.sending_done = False
        self.last_sent = self.last_committed = 0.0
        """Seconds of time.perf_counter."""
        self._backlog_max: Final = backlog_max
        self._room: Final = asyncio.Condition()

    async def wait_for_room(self) -> None:
        """Return once the backlog is below its limit."""
        async with self._room:
            await self._room.wait_for(lambda: len(self.waiting) < self._backlog_max)

    def sent(self, transaction_hash: str, now: float) -> None:
        """A transaction is about to be sent."""
        self.unsent -= 1
        self.waiting[transaction_hash] = now

    def took(self, now: float) -> None:
        """The node accepted a transaction."""
        self.accepted += 1
        self.last_sent = now

    def refused(self, transaction_hash: str, reason: str) -> None:
        """The node refused a transaction."""
        self.waiting.pop(transaction_hash, None)
        self.errors[error_kind(reason)] += 1

    def unanswered(self, transaction_hash: str, reason: str) -> None:
        """The node was unavailable for a transaction. Nobody waits for it, but it counts if it is in a block."""
        self.refused(transaction_hash, reason)
        if transaction_hash in self.committed:
            self.accepted += 1
        else:
            self.doubtful.add(transaction_hash)

    def failed(self, step: str, error: Exception) -> None:
        """A step other than sending the load has failed."""
        self.errors[f"{step}: {error_kind(str(error))}"] += 1

    async def saw_block(self, hashes: list[str], now: float) -> None:
        """A new block holds these transactions, ours or not."""
        if taken := self.doubtful and self.doubtful.intersection(hashes):
            self.doubtful.difference_update(taken)
            self.committed.update(taken)
            self.accepted += len(taken)
        ours = self.waiting.keys() & hashes
        if ours:
            self.waits_ms.extend((now - self.waiting.pop(each)) * 1_000 for each in ours)
            self.committed.update(ours)
            self.last_committed = now
            async with self._room:
                self._room.notify_all()

    @property
    def is_done(self) -> bool:
        return self.sending_done and not self.waiting


def error_kind(reason: str) -> str:
    """The text of an error without its numbers, so that similar errors are counted together."""
    return _NUMBER.sub("N", _HEX.sub("0x…", reason))[:200]
