"""A cut drops exactly the packets that it should, and nothing is left behind."""

import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from itertools import starmap

import pytest

from tests.patience import PATIENCE_S, wait_for
from tests.system.hosts.network import Network, address

PORTS = (8001, 8002)
SERVER = """
import socket, sys, threading
def serve(port):
    with socket.create_server(("", port)) as server:
        while True:
            server.accept()[0].sendall(b"hello")
for port in sys.argv[1:]:
    threading.Thread(target=serve, args=[int(port)]).start()
"""


@pytest.fixture(scope="module")
def network() -> Iterator[Network]:
    """Two hosts with a server on each port, which greets its clients."""
    with Network(2) as hosts:
        for host in (1, 2):
            hosts.run(host, [sys.executable, "-c", SERVER, *map(str, PORTS)])
        doors = [(host, port) for host in (1, 2) for port in PORTS]
        wait_for(lambda: all(starmap(greets, doors)), "a server didn't start")
        yield hosts


def greets(host: int, port: int, timeout_s: float = PATIENCE_S) -> bool:
    """Whether a server answers the test."""
    try:
        with socket.create_connection((address(host), port), timeout=timeout_s) as connection:
            return connection.recv(5) == b"hello"
    except OSError:
        return False


def is_silent(host: int, port: int) -> bool:
    """Whether a server doesn't answer for a while."""
    return not greets(host, port, 0.5)


def test_a_cut_host_is_silent_until_the_cut_is_healed(network: Network) -> None:
    with network.cut_both_ways(1):
        assert is_silent(1, PORTS[0])
        assert greets(2, PORTS[0])
    assert greets(1, PORTS[0])


def test_a_cut_in_one_direction_lets_the_other_one_through(network: Network) -> None:
    with socket.create_server(("", 0)) as server:
        server.settimeout(5)
        port = server.getsockname()[1]

        def knock(timeout_s: float) -> subprocess.Popen[bytes]:
            code = f"import socket; socket.create_connection({(address(100), port)}, {timeout_s})"
            return network.run(1, [sys.executable, "-c", code], stderr=subprocess.DEVNULL)

        with network.cut(target=1):
            knocking = knock(1)
            assert is_silent(1, PORTS[0])
            assert knocking.wait() == 1  # its own packets arrive, but not the answers
        with network.cut(source=1):
            assert is_silent(1, PORTS[0])
        assert knock(PATIENCE_S).wait() == 0


def test_a_cut_port_leaves_the_others_alone(network: Network) -> None:
    with network.cut_both_ways(1, port=PORTS[0]):
        assert is_silent(1, PORTS[0])
        assert greets(1, PORTS[1])


def test_a_delay_holds_back_the_packets_between_hosts(network: Network) -> None:
    """The handshake and the greeting take a round trip each. A busy machine only adds to that."""
    with network.delayed(200), network.on(2):
        began = time.monotonic()
        with socket.create_connection((address(1), PORTS[0]), timeout=60) as connection:
            assert connection.recv(5) == b"hello"
        assert time.monotonic() - began >= 0.4


def test_nothing_is_left_at_the_end() -> None:
    def spaces() -> set[str]:
        listed = subprocess.run(["ip", "netns"], capture_output=True, text=True, check=True)
        return set(listed.stdout.split())

    with Network(1) as hosts:
        ours = spaces()
        sleeper = hosts.run(1, ["sleep", "1000"])
    assert sleeper.poll() is not None
    assert len(ours - spaces()) >= 3
