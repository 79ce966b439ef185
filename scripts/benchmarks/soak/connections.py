"""How the clients reach a gateway: on a new connection for each request, or on a pool of open ones."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, closing
from typing import Any, Final

from benchmarks.local_cluster import connect
from cluster.access.rpc_client import Call
from cluster.commands.loadtest.plain_client import PlainClient
from quarkparsec.errors import QuarkparsecError

POOL_MIN, POOL_MAX = 64, 300
"""A request for a receipt holds its connection until the next block, so a pool has one for each transaction of a
second, within these limits. The pools of three gateways must fit into 1,024 open files."""

SendBatch = Callable[[Sequence[Call]], Awaitable[list[Any]]]
"""Returns a result or an error for each call."""


async def send_batch(url: str, calls: Sequence[Call]) -> list[Any]:
    """Send a batch on a new connection, so that whatever connections leave behind adds up. Raises Unavailable."""
    async with connect(url) as client:
        return await client.batch(calls)


@asynccontextmanager
async def pool(url: str, per_s: int) -> AsyncIterator[SendBatch]:
    """Provide a function that sends each call singly to `url`, for `per_s` transactions a second.

    The connections take turns, so that all of them stay open. A pool that grew on demand would raise the gateway's
    open files at every delay, and look like a leak.
    """
    idle: Final = asyncio.Queue[PlainClient]()

    async def call(method: str, params: Sequence[Any]) -> Any:
        client = await idle.get()
        try:
            return await client.call(method, *params)
        except QuarkparsecError as error:
            return error
        finally:
            idle.put_nowait(client)

    async def send(calls: Sequence[Call]) -> list[Any]:
        return [await call(method, params) for method, params in calls]

    async with AsyncExitStack() as cleanup:
        usual = await cleanup.enter_async_context(connect(url))
        for _ in range(min(max(per_s, POOL_MIN), POOL_MAX)):
            idle.put_nowait(cleanup.enter_context(closing(PlainClient(usual, 1))))
        yield send
