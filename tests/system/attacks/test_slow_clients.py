"""Clients that never finish are disconnected at a deadline. Meanwhile, others are served as usual."""

import contextlib
import selectors
import socket
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.limits import HTTP_CONNECTIONS_MAX
from tests.patience import wait_for
from tests.pausing import paused
from tests.system.attacks.bodies import VALID
from tests.system.attacks.http_client import connections, holding, read_all
from tests.system.attacks.target import Target

pytestmark = pytest.mark.processes

HEAD = b"POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
DRIP_S = 0.5


def is_alive(connection: socket.socket) -> bool:
    """Whether another byte can be sent."""
    try:
        connection.sendall(b" ")
    except OSError:
        return False
    return True


def is_unanswered(connection: socket.socket) -> bool:
    """Whether the node has neither sent anything nor closed it."""
    with selectors.DefaultSelector() as selector:
        selector.register(connection, selectors.EVENT_READ)
        return not selector.select(0)


def ask(connection: socket.socket) -> None:
    """Send a request, which must be answered."""
    connection.sendall(HEAD + b"Content-Length: %d\r\n\r\n" % len(VALID) + VALID)
    assert b"0x5143" in read_all(connection, b"0x5143")


def peak_bytes(pid: int) -> int:
    """The most resident memory that a process has had."""
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) * 1024


@contextlib.contextmanager
def begun_bodies(target: Target) -> Iterator[list[socket.socket]]:
    """Connections that have sent one byte of a long body."""
    with connections(target.port, 40) as dripping:
        for connection in dripping:
            connection.sendall(HEAD + b"Content-Length: 1000000\r\n\r\n{")
        yield dripping


def test_clients_that_send_too_slowly_are_disconnected(target: Target) -> None:
    def are_gone() -> bool:
        assert target.request("eth_chainId")["result"] == "0x5143"
        return not [connection for connection in dripping if is_alive(connection)]

    with begun_bodies(target) as dripping:
        wait_for(are_gone, "a slow client is still connected", DRIP_S)


def test_an_honest_client_does_not_wait_for_slow_ones(target: Target) -> None:
    def is_served_beside_them() -> bool:
        """If the test stands still until their deadline, that shows nothing, and it tries again."""
        with begun_bodies(target) as dripping:
            for _ in range(2):  # by the second, the node has read all their heads
                assert target.request("eth_chainId")["result"] == "0x5143"
            return all(map(is_unanswered, dripping))

    wait_for(is_served_beside_them, "an honest client waits for slow ones")


def test_a_client_that_never_reads_its_answers_uses_little_memory(target: Target) -> None:
    before = target.resident_bytes()["gateway-0"]
    request = HEAD + b"Content-Length: %d\r\n\r\n" % len(VALID) + VALID
    with connections(target.port, 20) as deaf:
        for connection in deaf:
            connection.setblocking(False)
            with contextlib.suppress(BlockingIOError, ConnectionError):
                while True:
                    connection.send(request * 100)
        time.sleep(1)
        assert target.request("eth_chainId")["result"] == "0x5143"
        assert target.resident_bytes()["gateway-0"] - before < 32 * 2**20


def test_large_bodies_that_never_end_use_little_memory(target: Target) -> None:
    gateway = target.pids()["gateway-0"]
    Path(f"/proc/{gateway}/clear_refs").write_text("5")  # forgets the peak of earlier attacks
    before = peak_bytes(gateway)
    request = HEAD + b"Content-Length: 1000001\r\n\r\n" + b" " * 1_000_000
    with connections(target.port, 300, "127.0.0.2") as dripping:
        ask(dripping.pop())  # so all have been accepted
        with paused(gateway):  # the worst case: it finds all bodies at once
            for connection in dripping:
                connection.setblocking(False)
                connection.send(request)
        for _ in range(
            40
        ):  # each takes an iteration of the event loop, which reads from all the others
            assert target.request("eth_chainId")["result"] == "0x5143"
    assert peak_bytes(gateway) - before < 160 * 2**20


def test_a_client_that_holds_every_connection_locks_out_no_other(target: Target) -> None:
    for source in ("127.0.0.1", "127.0.0.2"):
        with holding(target.port, HTTP_CONNECTIONS_MAX + 100, source), target.payers() as payers:
            assert target.request("eth_chainId")["result"] == "0x5143"
        payers.check()


def test_idle_connections_give_way_to_new_ones_and_active_ones_stay(target: Target) -> None:
    with connections(target.port, 1) as (wallet,):
        ask(wallet)  # until its first request, a connection has only a few seconds
        for _ in range(3):
            with connections(target.port, HTTP_CONNECTIONS_MAX, "127.0.0.2") as idle:
                ask(idle[-1])  # so all have been accepted
                assert idle[0].recv(1) == b""
                ask(wallet)
