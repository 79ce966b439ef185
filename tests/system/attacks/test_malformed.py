"""Malformed requests by the thousand neither stop the node, nor let it hang, grow, or fail internally."""

import asyncio
import random
from collections.abc import Iterator
from typing import Final

import pytest

from quarkparsec.jsonrpc.rpc_error import INTERNAL_ERROR
from tests.patience import PATIENCE_S
from tests.settings import amount
from tests.system.attacks.malformed import malformed
from tests.system.attacks.target import Target

pytestmark = pytest.mark.processes

COUNT: Final = amount("MALFORMED_REQUESTS", 10000)
CLIENTS: Final = 32
SILENCE_S: Final = 0.05
"""After this time without an answer, a client has nothing more to say and hangs up."""
GROWTH_MAX: Final = 16 * 2**20


@pytest.mark.timeout(900 + COUNT // 100)
def test_malformed_requests_do_no_harm(target: Target) -> None:
    chance = random.Random(31)
    # This fills caches. In a long run, aiohttp also keeps some of the WebSockets of the last 30 seconds.
    asyncio.run(_attack(target.port, malformed(chance, COUNT // 10)))
    before = target.resident_bytes()
    asyncio.run(_attack(target.port, malformed(chance, COUNT)))
    growth = {name: held - before[name] for name, held in target.resident_bytes().items()}
    assert max(growth.values()) < GROWTH_MAX, growth


async def _attack(port: int, requests: Iterator[bytes]) -> None:
    """Send all requests, each on its own connection. Many clients take turns."""

    async def client(address: str) -> None:
        for sent in requests:
            answer = await asyncio.wait_for(_exchange(port, address, sent), PATIENCE_S)
            assert b"HTTP/1.1 5" not in answer or b"503" in answer, (sent, answer)
            assert b"%d" % INTERNAL_ERROR not in answer, (sent, answer)

    # Each has an address of its own, so that neither their budgets nor their ports run out.
    await asyncio.gather(*[client(f"127.0.1.{number}") for number in range(1, CLIENTS + 1)])


async def _exchange(port: int, address: str, sent: bytes) -> bytes:
    """Send some bytes, read what comes back, and hang up. The server must do so, too."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port, local_addr=(address, 0))
    received = b""
    try:
        writer.write(sent)
        try:
            while chunk := await asyncio.wait_for(reader.read(65_536), SILENCE_S):
                received += chunk
        except TimeoutError:
            writer.write_eof()
            received += await reader.read()
    except ConnectionError:
        pass  # the server hung up before it had read everything
    finally:
        writer.close()
    return received
