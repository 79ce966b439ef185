"""The processes that send a load: in signed batches, singly, or as wallets.

Users are divided among the processes. Their time isn't slowed, and they aren't held to a share of a core. So in
slowed time they sign as they go, and in true time they sign in advance.
"""

import asyncio
import ctypes
import resource
from collections import defaultdict
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from itertools import chain, islice
from multiprocessing import get_context
from multiprocessing.connection import Connection
from multiprocessing.process import BaseProcess
from typing import Any, Final, NamedTuple

import aiohttp
import uvloop

from benchmarks.growth.setting import REQUESTS_PER_GATEWAY, WALLETS_MAX, Setting, Style
from benchmarks.ordinary.keys import wallet_of
from cluster.access.rpc_client import CALLS_PER_BATCH, RpcClient
from cluster.commands.loadtest.plain_client import PlainClient
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.wallet_style import Provider
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.types import Recipient

POLL_S: Final = 0.002
"""How often a client with a full backlog looks whether a block has come."""
AHEAD_PER_USER_MAX: Final = 1_000
"""Requests overtake each other, and a txpool keeps only 1,024 transactions of an account behind a missing nonce."""

_Transaction = tuple[Recipient, Signed]


class Job(NamedTuple):
    """The part of a load that one process sends."""

    setting: Setting
    number: int
    signed_ahead: int
    """The transactions that it signs before the load begins."""
    skipped: int = 0
    """The first transactions of the load, which other clients send before."""


class Clients:
    """The running client processes."""

    def __init__(self) -> None:
        self._context: Final = get_context("spawn")
        self._committed: Final = self._context.RawValue(ctypes.c_int64)
        self._pipes: Final[list[Connection]] = []
        self._processes: Final[list[BaseProcess]] = []

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self._processes if process.pid]

    def start(self, job: Job) -> None:
        ours, theirs = self._context.Pipe()
        with theirs:
            process = self._context.Process(target=_work, args=(job, theirs, self._committed))
            process.start()
        self._pipes.append(ours)
        self._processes.append(process)

    def stop(self) -> None:
        for process in self._processes:
            process.kill()
            process.join()

    def wait_until_ready(self) -> None:
        """Wait until all have signed what they sign in advance. Raises Rejected, Unavailable."""
        for pipe in self._pipes:
            _receive(pipe)

    def begin(self, urls: Sequence[str]) -> None:
        """Let them send to the gateways at `urls`."""
        for pipe in self._pipes:
            pipe.send(urls)

    def report(self, committed: int) -> None:
        """Tell them how many transactions are in blocks. Raises Rejected or Unavailable if one has failed."""
        self._committed.value = committed
        for pipe in self._pipes:
            if pipe.poll():
                _receive(pipe)


def _receive(pipe: Connection) -> None:
    try:
        failure = pipe.recv()
    except EOFError:
        raise Unavailable("a client process has ended") from None
    if failure:
        raise Rejected(f"a client has failed: {failure}")


@contextmanager
def running_clients(setting: Setting, signed_ahead: int, skipped: int = 0) -> Iterator[Clients]:
    """Start the client processes, which together sign `signed_ahead` transactions after the `skipped` ones. Kill them
    in the end."""
    clients = Clients()
    try:
        for number in range(setting.senders):
            clients.start(Job(setting, number, signed_ahead // setting.senders, skipped))
        yield clients
    finally:
        clients.stop()


def _work(job: Job, pipe: Connection, committed: Any) -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    try:
        unsent, users = _transactions(job)
        pipe.send(None)
        uvloop.run(_send(job, pipe.recv(), unsent, users, lambda: int(committed.value)))
    except EOFError, KeyboardInterrupt:  # the benchmark is ending
        pass
    except QuarkparsecError as error:
        pipe.send(str(error))


def _transactions(job: Job) -> tuple[Iterator[_Transaction], int]:
    """Return this process's endless transactions, and the number of all users."""
    traffic, wallet = job.setting.traffic(), cache(wallet_of)
    if job.number >= len(traffic.users):
        return iter(()), len(traffic.users)
    for _ in range(job.skipped):
        traffic.next()
    signed = (
        (traffic.users[order.user], wallet(order.user).sign(order.unsigned))
        for order in iter(traffic.next, None)
        if order.user % job.setting.senders == job.number
    )
    return chain(list(islice(signed, job.signed_ahead)), signed), len(traffic.users)


async def _send(
    job: Job,
    urls: Sequence[str],
    unsent: Iterator[_Transaction],
    users: int,
    committed: Callable[[], int],
) -> None:
    setting, senders = job.setting, min(job.setting.senders, users)
    if job.number >= senders:
        await asyncio.Event().wait()
    async with aiohttp.ClientSession() as session:
        clients = [PlainClient(RpcClient(session, url), WALLETS_MAX) for url in urls]
        works: list[Coroutine[None, None, None]]
        if setting.style is Style.WALLETS:
            wallets = Wallets(unsent, clients, setting.factor or 1)
            works = [wallets.act(number) for number in range(max(1, setting.waiting // senders))]
        else:
            flood = Flood(
                unsent,
                CALLS_PER_BATCH if setting.style is Style.BATCHES else 1,
                lambda: (committed() + setting.waiting) // senders,
                AHEAD_PER_USER_MAX * users // senders,
            )
            count = REQUESTS_PER_GATEWAY[setting.style] * setting.shape.gateways // senders
            works = [flood.send(clients[number % len(clients)]) for number in range(count)]
        await asyncio.gather(*works)


class Flood:
    """Sends signed transactions, as fast as blocks take them."""

    def __init__(
        self,
        unsent: Iterator[_Transaction],
        batch: int,
        allowed: Callable[[], int],
        ahead_max: int,
    ) -> None:
        """`allowed` returns how many may have been sent by now, and `ahead_max` is how many of them may follow the
        oldest one that has no answer."""
        self._unsent: Final = unsent
        self._batch: Final = batch
        self._allowed: Final = allowed
        self._ahead_max: Final = ahead_max
        self._sent = 0
        self._unanswered: Final[dict[int, None]] = {}
        """For each request in flight, the number of its first transaction. The oldest comes first."""
        self._polling: Final = asyncio.Lock()

    async def send(self, client: RpcClient) -> None:
        """Send one request after the other, for ever. Raises Rejected, Unavailable."""
        while True:
            async with self._polling:
                while not (count := self._room()):  # noqa: ASYNC110 - another process counts the blocks
                    await asyncio.sleep(POLL_S)
                first, self._sent = self._sent, self._sent + count
                self._unanswered[first] = None
            raws = [data(signed.raw) for _, signed in islice(self._unsent, count)]
            if self._batch == 1:
                await client.call("eth_sendRawTransaction", *raws)
            else:
                await client.all(("eth_sendRawTransaction", [raw]) for raw in raws)
            del self._unanswered[first]

    def _room(self) -> int:
        """Return how many transactions the next request may have."""
        oldest = next(iter(self._unanswered), self._sent)
        most = min(self._allowed(), oldest + self._ahead_max)
        return max(0, min(self._batch, most - self._sent))


class Wallets:
    """Wallets that each take the next transaction, prepare and send it, and wait for its receipt."""

    def __init__(
        self, unsent: Iterator[_Transaction], clients: Sequence[RpcClient], factor: int
    ) -> None:
        self._unsent: Final = unsent
        self._gateways: Final = [(client, Provider(client, factor)) for client in clients]
        self._sending: Final = defaultdict[Recipient, asyncio.Lock](asyncio.Lock)
        """A user's next transaction can only be prepared when the last one has been sent."""

    async def act(self, number: int) -> None:
        """Be the wallet with this number, for ever. Raises Rejected, Unavailable."""
        client, provider = self._gateways[number % len(self._gateways)]
        for user, signed in self._unsent:
            async with self._sending[user]:
                await provider.prepare(user, signed)
                await client.call("eth_sendRawTransaction", data(signed.raw))
            if (await provider.wait_for_receipt(signed))["status"] != "0x1":
                raise Rejected(f"the transaction {data(signed.hash)} has failed")
