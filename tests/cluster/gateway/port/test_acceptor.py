"""Several servers on one listening socket: who takes a connection, and the limits that they share."""

import asyncio
import socket
import struct
from collections import Counter
from contextlib import asynccontextmanager

import pytest
import uvloop

from cluster.gateway.port import acceptor, http_server
from cluster.gateway.port.http_server import HttpServer
from cluster.gateway.port.scoreboard import Scoreboard, scoreboard_bytes
from cluster.gateway.port.shared_port import PortShare
from cluster.runtime.driver import now_ms
from quarkparsec.jsonrpc.limits import RPC_BUDGET_SECONDS
from quarkparsec.jsonrpc.policy import AccessPolicy
from tests.cluster.gateway.port.echo_server import plain
from tests.patience import PATIENCE_S

PROCESSES = 3
BUDGET = 1_000


@pytest.fixture(autouse=True)
def _endless_patience(monkeypatch):
    """Let no acceptor lose patience. Otherwise a busy machine would decide who accepts."""
    monkeypatch.setattr(acceptor, "ACCEPT_TURN_TIMEOUT_MS", 10**9)


class Port:
    def __init__(self, listener):
        self.listener, self.servers, self.writers = listener, [], []
        self.memory = bytearray(scoreboard_bytes(PROCESSES))
        self.board = self.board_of(PROCESSES - 1)

    def board_of(self, column):
        return Scoreboard(self.memory, PROCESSES, column, bytes(32))

    async def add_server(self, **options):
        column = len(self.servers)

        async def answer(body, client):
            """The server's column, and whether the client could pay what the body says."""
            return b"%d %d" % (column, client.spend(int(body)))

        share = PortShare(self.listener.dup(), self.board_of(column))
        self.servers.append(HttpServer(answer, AccessPolicy(), share=share, **options))
        await self.servers[-1].start(*self.listener.getsockname())

    async def connect(self):
        streams = await asyncio.open_connection(*self.listener.getsockname())
        self.writers.append(streams[1])
        return streams


@asynccontextmanager
async def shared_port(servers=PROCESSES, **options):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = Port(listener)
        try:
            async with asyncio.timeout(PATIENCE_S):
                for _ in range(servers):
                    await port.add_server(**options)
                yield port
        finally:
            for writer in port.writers:
                writer.close()
            await asyncio.gather(*(each.stop() for each in port.servers))


async def ask(streams, cost=0):
    reader, writer = streams
    writer.write(plain(b"%d" % cost))
    await reader.readuntil(b"\r\n\r\n")
    return tuple(map(int, (await reader.readexactly(3)).split()))


async def column_of_new(port):
    """A new connection, and the column of the server that has taken it."""
    streams = await port.connect()
    column, _ = await ask(streams)
    return streams, column


async def until(condition):
    while not condition():  # noqa: ASYNC110 - the scoreboard has no events
        await asyncio.sleep(0.001)


def test_the_connections_of_one_client_are_spread_evenly():
    async def run():
        async with shared_port() as port:
            served = [await column_of_new(port) for _ in range(4 * PROCESSES)]
            assert Counter(column for _, column in served) == {0: 4, 1: 4, 2: 4}

    uvloop.run(run())


def test_new_connections_go_to_the_process_that_has_lost_some():
    async def run():
        async with shared_port() as port:
            for (_, writer), column in [await column_of_new(port) for _ in range(9)]:
                if column == 1:
                    writer.close()
            await until(lambda: list(port.board.connections) == [3, 0, 3])
            assert [(await column_of_new(port))[1] for _ in range(3)] == [1, 1, 1]

    uvloop.run(run())


def test_a_silent_process_is_waited_for_only_once(monkeypatch):
    async def run():
        async with shared_port(servers=2) as port:
            port.board.heartbeats_ms[2] = now_ms() - 1  # it has looked, and then died
            with monkeypatch.context() as patch:
                patch.setattr(acceptor, "ACCEPT_TURN_TIMEOUT_MS", 5)
                # A server passes it over the first time that it has to wait for it.
                while not all(server._listener._skipped_at_ms[2] for server in port.servers):
                    await column_of_new(port)
            for _ in range(4):
                await column_of_new(port)
            port.board.connections[2] = 0
            await port.add_server()
            assert (await column_of_new(port))[1] == 2

    uvloop.run(run())


def test_a_process_that_has_stopped_gets_no_turn():
    async def run():
        async with shared_port() as port:
            await port.servers.pop().stop()
            assert {(await column_of_new(port))[1] for _ in range(4)} == {0, 1}

    uvloop.run(run())


def test_a_client_that_resets_its_connection_in_the_queue_leaves_nothing_behind(caplog):
    async def run():
        async with shared_port() as port:
            for _ in range(5):
                with socket.create_connection(port.listener.getsockname()) as client:
                    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            await column_of_new(port)
            await until(lambda: sum(port.board.connections) == 1)

    uvloop.run(run())
    assert not caplog.records


def test_the_limit_on_connections_counts_for_each_process():
    async def run():
        async with shared_port(connections_max=2) as port:
            served = [await column_of_new(port) for _ in range(2 * PROCESSES)]
            for streams, column in served:
                assert await ask(streams) == (column, 1)
            await column_of_new(port)
            await until(lambda: sum(reader.at_eof() for (reader, _), _ in served) == 1)
            await until(lambda: sum(port.board.connections) == 6)

    uvloop.run(run())


def test_in_a_burst_a_full_process_leaves_the_queue_to_one_that_has_room(monkeypatch):
    monkeypatch.setattr(acceptor, "ACCEPT_TURN_TIMEOUT_MS", 0)
    monkeypatch.setattr(acceptor, "allow_connections", lambda: 2)
    # Without any patience, a process would count as silent after one millisecond.
    monkeypatch.setattr(acceptor, "now_ms", lambda: 1_000)

    async def run():
        async with shared_port(servers=1, connections_max=2) as port:
            port.board.heartbeats_ms[1] = 2**62  # it lives, but is slow
            burst = [await port.connect() for _ in range(4)]
            assert [(await ask(streams))[0] for streams in burst[:2]] == [0, 0]
            await port.add_server()
            assert [(await ask(streams))[0] for streams in burst] == [0, 0, 1, 1]

    uvloop.run(run())


def test_a_full_process_stops_waiting_for_one_that_dies_during_a_burst(monkeypatch):
    monkeypatch.setattr(acceptor, "ACCEPT_TURN_TIMEOUT_MS", 0)
    monkeypatch.setattr(acceptor, "allow_connections", lambda: 1)

    async def run():
        async with shared_port(servers=1, connections_max=1) as port:
            port.board.heartbeats_ms[1] = 2**62
            first, second = [await port.connect() for _ in range(2)]
            await ask(first)
            port.board.heartbeats_ms[1] = now_ms() + 1
            assert (await ask(second))[0] == 0

    uvloop.run(run())


def test_a_client_has_one_budget_for_all_processes(monkeypatch):
    monkeypatch.setattr(http_server, "now_ms", lambda: 123_456_789)  # nothing is earned meanwhile
    saved = BUDGET * RPC_BUDGET_SECONDS

    async def run():
        async with shared_port(budget=BUDGET) as port:
            first, second, third = [(await column_of_new(port))[0] for _ in range(PROCESSES)]
            assert (await ask(first, saved // 2))[1]
            assert (await ask(second, saved // 2))[1]
            assert not (await ask(third, saved + 1))[1]
            assert (await ask(third, saved))[1]

    uvloop.run(run())
