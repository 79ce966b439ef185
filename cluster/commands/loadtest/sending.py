"""Sends the signed transactions with many concurrent requests, and keeps the nonces of each sender in order.

Each task has one request in flight. It takes transactions from its own senders in turn. If a transaction is refused,
the later ones of the same sender are not sent, because they would wait for the missing nonce.
"""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.progress import Tally
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.workload import Stream
from cluster.commands.sending.asking import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

PROBE_TIMEOUT_S = 30.0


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
