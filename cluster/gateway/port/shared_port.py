"""One port for several gateway processes: the launcher listens, and each process inherits the socket.

The launcher also makes the memory of their scoreboard, and keeps both while processes come and go. So a connection
waits in the socket's one queue until some process accepts it, and none is refused during a restart. SO_REUSEPORT
would give each process a queue that is lost with it, spread connections by chance, and let any other program of the
same user listen there, too.
"""

import mmap
import os
import socket
import tempfile
from contextlib import ExitStack
from typing import Final, NamedTuple

from cluster.configuration.cluster_file import GatewayConfig
from cluster.gateway.port.scoreboard import Scoreboard, scoreboard_bytes
from cluster.limits import HTTP_BACKLOG_MAX
from quarkparsec.errors import InvalidInput, Unavailable

_VARIABLE: Final = "QUARKPARSEC_SHARED_PORT"
"""The environment variable with the file descriptors of the socket and of the shared memory."""


class SharedPort:
    """The listening socket and the scoreboard's memory, as the launcher owns them."""

    def __init__(self, gateway: GatewayConfig) -> None:
        """Listen at the gateway's address. Raises Unavailable if that isn't available, or OSError."""
        with ExitStack() as opened:
            listener = opened.enter_context(_listen(gateway))
            memory = _new_memory()
            opened.callback(os.close, memory)
            os.ftruncate(memory, scoreboard_bytes(len(gateway.process_names)))
            self._opened: Final = opened.pop_all()
        self.descriptors: Final = (listener.fileno(), memory)
        """What a gateway process must inherit."""
        self.environment: Final = {_VARIABLE: ",".join(map(str, self.descriptors))}
        """The environment that names those descriptors to a gateway process."""

    def close(self) -> None:
        """Close the launcher's descriptors. The port stays open while a gateway process has its own."""
        self._opened.close()


class PortShare(NamedTuple):
    """The listening socket and the scoreboard, as one gateway process has inherited them."""

    listener: socket.socket
    scoreboard: Scoreboard


def inherited_share(gateway: GatewayConfig, name: str, secret: bytes) -> PortShare:
    """Open the socket and the scoreboard that the process `name` has inherited. Raises InvalidInput if no launcher
    has started it.
    """
    names, inherited = gateway.process_names, os.environ.pop(_VARIABLE, None)
    if inherited is None:
        raise InvalidInput(
            f"{gateway.name} has {len(names)} processes, which get their port from quarkparsec run or "
            f'quarkparsec run-host; use one of those, or remove its "processes" from the configuration'
        )
    listener_fd, memory_fd = map(int, inherited.split(","))
    memory = mmap.mmap(memory_fd, 0)
    if len(memory) != scoreboard_bytes(len(names)):
        raise InvalidInput(
            f'the "processes" of {gateway.name} have changed since the launcher was started; restart it'
        )
    scoreboard = Scoreboard(memory, len(names), names.index(name), secret)
    return PortShare(socket.socket(fileno=listener_fd), scoreboard)


def _listen(gateway: GatewayConfig) -> socket.socket:
    host, port = gateway.host, gateway.port
    backlog = HTTP_BACKLOG_MAX * len(gateway.process_names)
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, port), family=family, backlog=backlog)
    except OSError as error:
        raise Unavailable(f"can't listen on {host}:{port}: {error.strerror}") from error


def _new_memory() -> int:
    """Create an anonymous file, and return its descriptor. Some builds of Python lack `memfd_create`."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create("scoreboard")
    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())
