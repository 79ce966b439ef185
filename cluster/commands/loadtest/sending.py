"""Sends a load: as signed transactions, or as wallets do."""

import asyncio
import time
from collections import deque
from collections.abc import Sequence

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.tracker import LoadTracker
from cluster.commands.loadtest.wallet_style import Provider
from cluster.commands.loadtest.workload import Stream
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable


class Unsent:
    """The unsent transactions of one sender."""

    def __init__(self, stream: Stream) -> None:
        self._remaining = deque(stream.transactions)

    def __len__(self) -> int:
        return len(self._remaining)

    def take(self) -> Signed:
        return self._remaining.popleft()

    def drop_remaining(self) -> None:
        """Drop the remaining transactions."""
        self._remaining.clear()


async def send_streams(
    client: RpcClient, streams: Sequence[Stream], in_flight: int, batch: int, tracker: LoadTracker
) -> None:
    """Send all `streams` with `in_flight` concurrent requests of `batch` transactions, and update `tracker`.

    Each task has one request in flight, and takes transactions from its own senders round-robin, which keeps each
    sender's nonces in order. After a refusal, the sender's later transactions are not sent, because they would wait
    for the missing nonce.
    """
    lanes = [streams[start::in_flight] for start in range(min(in_flight, len(streams)))]
    try:
        await asyncio.gather(*(_send_lane(client, lane, batch, tracker) for lane in lanes))
    finally:
        tracker.sending_done = True


async def _send_lane(
    client: RpcClient, streams: Sequence[Stream], batch: int, tracker: LoadTracker
) -> None:
    """Send `streams` with one request at a time, pausing while the backlog is full."""
    rotation = deque(Unsent(stream) for stream in streams)
    while taken := take_round_robin(rotation, batch):
        await tracker.wait_for_capacity()
        accepted = await _send_tracked(client, [transaction for _, transaction in taken], tracker)
        for (unsent, _), is_accepted in zip(taken, accepted, strict=True):
            if not is_accepted:
                unsent.drop_remaining()


async def _send_tracked(
    client: RpcClient, transactions: Sequence[Signed], tracker: LoadTracker
) -> list[bool]:
    """Send `transactions` in one request, record the outcomes, and return whether each was accepted."""
    sent_at = time.perf_counter()
    for transaction in transactions:
        tracker.record_sent(data(transaction.hash), sent_at)
    outcomes = await _send(client, transactions)
    now = time.perf_counter()
    for transaction, outcome in zip(transactions, outcomes, strict=True):
        if isinstance(outcome, Unavailable):
            tracker.record_unanswered(data(transaction.hash), str(outcome))
        elif isinstance(outcome, Exception):
            tracker.record_refused(data(transaction.hash), str(outcome))
        else:
            tracker.record_accepted(now)
    return [not isinstance(outcome, Exception) for outcome in outcomes]


def take_round_robin(rotation: deque[Unsent], count: int) -> list[tuple[Unsent, Signed]]:
    """Take up to `count` transactions from the senders in `rotation`, round-robin. Finished senders are removed."""
    taken: list[tuple[Unsent, Signed]] = []
    while rotation and len(taken) < count:
        unsent = rotation.popleft()
        if unsent:
            taken.append((unsent, unsent.take()))
            rotation.append(unsent)
    return taken


async def _send(client: RpcClient, transactions: Sequence[Signed]) -> Sequence[object]:
    """Send `transactions` in one request, and return the outcome of each: its hash, or an exception."""
    calls = [("eth_sendRawTransaction", [data(transaction.raw)]) for transaction in transactions]
    try:
        if len(calls) == 1:
            method, params = calls[0]
            return [await client.call(method, *params)]
        return await client.batch(calls)
    except (Rejected, Unavailable) as error:
        return [error] * len(calls)


async def send_as_wallets(
    client: RpcClient, streams: Sequence[Stream], tracker: LoadTracker
) -> None:
    """Let the sender of each of `streams` be a wallet, and update `tracker`. A wallet stops at its first error."""
    provider = Provider(client)
    try:
        await asyncio.gather(
            *(_be_wallet(client, provider, stream, tracker) for stream in streams)
        )
    finally:
        tracker.retries, tracker.sending_done = provider.retries, True


async def _be_wallet(
    client: RpcClient, provider: Provider, stream: Stream, tracker: LoadTracker
) -> None:
    try:
        for transaction in stream.transactions:
            await provider.prepare(stream.sender, transaction)
            (is_accepted,) = await _send_tracked(client, [transaction], tracker)
            if not is_accepted:
                return
            await provider.wait_for_receipt(transaction)
    except (Rejected, Unavailable) as error:
        tracker.record_error("a wallet's read", error)
