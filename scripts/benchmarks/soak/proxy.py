"""A load balancer for the clients: it checks the gateways' health, and retries on another gateway."""

import asyncio
import itertools
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from typing import Any, Final, NamedTuple

from benchmarks.soak.connections import SendBatch, pool, send_batch
from benchmarks.soak.ledger import Ledger
from cluster.access.rpc_client import Call
from quarkparsec.errors import Rejected, Unavailable

ATTEMPT_S: Final = 5
"""The wait for one gateway. A paused one would never answer."""
TIMEOUT_S: Final = 120
"""The wait for any gateway."""
CHECK_S, RETRY_S = 1, 0.2

_ARRIVED_BEFORE: Final = ("already known", "nonce too low")
"""The refusals of a transaction whose earlier attempt has arrived, though its answer hasn't. If they are wrong, the
ledger misses its receipt."""

_Routes = Mapping[str, SendBatch]
"""By URL, how a gateway is reached."""


class Failure(NamedTuple):
    """An attempt at a batch that had to be repeated."""

    began_s: float
    ended_s: float
    reason: str


class Proxy:
    """Sends each batch to the next healthy gateway. It isn't notified of faults."""

    def __init__(self, urls: Sequence[str], ledger: Ledger) -> None:
        self.repeated: Final[list[Failure]] = []
        self._urls: Final = urls
        self._unpooled: Final[_Routes] = {url: partial(send_batch, url) for url in urls}
        self._ledger: Final = ledger
        self._failing: Final[set[str]] = set()
        self._turns: Final = itertools.count()

    async def check_health(self, url: str) -> None:
        """Poll the gateway at `url` for its latest block. Even a gateway that is cut off must not report a stale
        head."""
        while True:
            known = self._ledger.head
            (head,) = await self._attempt(self._unpooled, url, [("eth_blockNumber", [])])
            if isinstance(head, str):
                self._failing.discard(url)
                self._ledger.check_head(int(head, 16), known)
            await asyncio.sleep(CHECK_S)

    async def send_batch(self, calls: Sequence[Call]) -> list[Any]:
        """Return a result or an error for each call. Raises Unavailable if no gateway answers for too long."""
        return await self._send(self._unpooled, calls)

    @asynccontextmanager
    async def pool(self, per_s: int) -> AsyncIterator[SendBatch]:
        """Provide a function like `send_batch` whose connections stay open, for `per_s` transactions a second."""
        async with AsyncExitStack() as cleanup:
            routes = {
                url: await cleanup.enter_async_context(pool(url, per_s)) for url in self._urls
            }
            yield partial(self._send, routes)

    async def _send(self, routes: _Routes, calls: Sequence[Call]) -> list[Any]:
        began_s = time.monotonic()
        end = began_s + TIMEOUT_S
        outcomes = await self._attempt(routes, self._next_url(), calls)
        while failed := [
            at for at, outcome in enumerate(outcomes) if isinstance(outcome, Unavailable)
        ]:
            reason = f"{calls[failed[0]][0]}: {outcomes[failed[0]]}"
            if time.monotonic() > end:
                raise Unavailable(f"no host has answered for {TIMEOUT_S} s; {reason}")
            self.repeated.append(Failure(began_s, time.monotonic(), reason))
            await asyncio.sleep(RETRY_S)
            began_s = time.monotonic()
            again = await self._attempt(routes, self._next_url(), [calls[at] for at in failed])
            for at, outcome in zip(failed, again, strict=True):
                arrived = isinstance(outcome, Rejected) and str(outcome).startswith(
                    _ARRIVED_BEFORE
                )
                outcomes[at] = None if arrived else outcome
        return outcomes

    def _next_url(self) -> str:
        urls = [url for url in self._urls if url not in self._failing] or self._urls
        return urls[next(self._turns) % len(urls)]

    async def _attempt(self, routes: _Routes, url: str, calls: Sequence[Call]) -> list[Any]:
        try:
            async with asyncio.timeout(ATTEMPT_S):
                outcomes = await routes[url](calls)
        except (Unavailable, TimeoutError) as error:
            outcomes = [Unavailable(str(error) or f"no answer in {ATTEMPT_S} s")] * len(calls)
        if any(isinstance(outcome, Unavailable) for outcome in outcomes):
            self._failing.add(url)
        return outcomes
