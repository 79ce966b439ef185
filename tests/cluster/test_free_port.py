"""A port that one test has been given goes to no other, even before its server listens."""

import socket

import pytest

from tests.cluster.free_port import Reservations, free_port


def test_a_reserved_port_is_free_for_its_server_only():
    port = free_port()
    with pytest.raises(OSError, match="are taken"):
        Reservations(range(port, port + 1), 1).take()
    socket.create_server(("127.0.0.1", port)).close()
