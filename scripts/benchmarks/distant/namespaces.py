"""A network of hosts on this machine, whose links can be cut or delayed.

Each host is a network namespace, and a router connects them. The caller runs on a host of its own, so nothing
changes outside, and several networks can use the same addresses at once. A cut drops packets silently, as a
broken cable or a wrong firewall does. So no process learns of it, except by waiting.
"""

import contextlib
import ctypes
import itertools
import os
import secrets
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

from benchmarks.janitor import namespace_prefix
from quarkparsec.errors import Unavailable

CLIENT: Final = 100
"""The number of the caller's own host."""

TIMEOUT_S: Final = 240
"""The time that a command may take on a busy machine."""

_ROUTER: Final = "10.0.0.254"
_DELAY: Final = Path(__file__).with_name("delay.py")
_DYING_S: Final = 0.02
_CLONE_NEWNET: Final = 0x40000000
"""From <linux/sched.h>."""


def address(host: int) -> str:
    """Return the IP address of the host with the number `host`."""
    return f"10.0.0.{host}"


class Network:
    """Hosts with the numbers 1 to `count`, as a context. Raises Unavailable where namespaces aren't allowed."""

    def __init__(self, count: int) -> None:
        self._prefix: Final = f"{namespace_prefix()}{secrets.token_hex(4)}-"
        self.hosts: Final = range(1, count + 1)
        self._home: Final = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self._started: Final[list[subprocess.Popen[bytes]]] = []

    def __enter__(self) -> Self:
        try:
            self._ip("netns", "add", self._space("router"))
        except (OSError, subprocess.CalledProcessError) as error:
            os.close(self._home)
            if isinstance(error, FileNotFoundError):
                raise Unavailable("hosts need ip; run `apt-get install iproute2`") from error
            raise Unavailable(f"this machine doesn't allow network namespaces: {error}") from error
        try:
            forwarding = "echo 1 > /proc/sys/net/ipv4/ip_forward"
            self._ip("netns", "exec", self._space("router"), "sh", "-c", forwarding)
            for host in (*self.hosts, CLIENT):
                self._connect(host)
            self._enter(CLIENT)
        except BaseException:
            self._remove()
            raise
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        _enter(self._home)
        self._remove()

    def run(self, host: int, command: Sequence[str], **options: Any) -> subprocess.Popen[bytes]:
        """Start a process on a host. It is killed at the end at the latest."""
        process = subprocess.Popen(
            ["ip", "netns", "exec", self._space(host), *command], process_group=0, **options
        )
        self._started.append(process)
        return process

    def switch_off(self, host: int) -> None:
        """Kill every process of `host` with SIGKILL."""
        self._kill_all(self._space(host))

    @contextmanager
    def paused(self, host: int) -> Iterator[None]:
        """Stop every process of a host. Its kernel still accepts connections and packets."""
        self._signal_all(self._space(host), signal.SIGSTOP)
        try:
            yield
        finally:
            self._signal_all(self._space(host), signal.SIGCONT)

    @contextmanager
    def on(self, host: int) -> Iterator[None]:
        """Create the sockets of a `with` block on `host`."""
        self._enter(host)
        try:
            yield
        finally:
            self._enter(CLIENT)

    # --- cuts

    @contextmanager
    def cut(
        self, source: int | None = None, target: int | None = None, port: int | None = None
    ) -> Iterator[None]:
        """Drop all packets from one host to another; None stands for all hosts.

        With a port, only what clients and servers of that port send to each other.
        """
        ends = [] if source is None else ["from", address(source)]
        ends += [] if target is None else ["to", address(target)]
        rules = [ends]
        if port is not None:
            rules = [[*ends, "ipproto", "tcp", side, str(port)] for side in ("sport", "dport")]
        with contextlib.ExitStack() as undoing:
            for rule in rules:
                self._in_router("rule", "add", *rule, "blackhole")
                undoing.callback(self._in_router, "rule", "del", *rule, "blackhole")
            yield

    @contextmanager
    def cut_both_ways(
        self, host: int, other: int | None = None, port: int | None = None
    ) -> Iterator[None]:
        """Separate two hosts, or one from all others."""
        with self.cut(host, other, port), self.cut(other, host, port):
            yield

    @contextmanager
    def delayed(self, round_trip_ms: int) -> Iterator[None]:
        """Delay all packets between the hosts, each by half of this. The caller's own aren't delayed."""
        router = ["ip", "netns", "exec", self._space("router")]
        command = [*router, sys.executable, str(_DELAY), "delay", str(round_trip_ms / 2)]
        with (
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as delaying,
            contextlib.ExitStack() as undoing,
        ):
            said = delaying.stdout and delaying.stdout.readline()
            if said != b"ready\n":
                raise Unavailable("this machine doesn't allow a TUN device, which delays packets")
            unfiltered = "for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 > $file; done"
            self._ip(*router[1:], "sh", "-c", unfiltered)  # packets come back on another device
            self._in_router("link", "set", "delay", "up", "txqueuelen", "10000")
            self._in_router("route", "add", "default", "dev", "delay", "table", "7")
            for source, target in itertools.permutations(self.hosts, 2):
                rule = "iif", f"to-{source}", "to", address(target), "table", "7"
                self._in_router("rule", "add", *rule)
                undoing.callback(self._in_router, "rule", "del", *rule)
            yield

    # --- internals

    def _space(self, host: int | str) -> str:
        return f"{self._prefix}{host}"

    def _enter(self, host: int) -> None:
        with Path(f"/run/netns/{self._space(host)}").open("rb") as space:
            _enter(space.fileno())

    def _connect(self, host: int) -> None:
        space, link = self._space(host), f"to-{host}"
        self._ip("netns", "add", space)
        self._in_router(
            "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", space
        )
        self._in_router("addr", "add", f"{_ROUTER}/32", "dev", link)
        self._in_router("link", "set", link, "up")
        self._in_router("route", "add", address(host), "dev", link)
        self._ip("-n", space, "link", "set", "lo", "up")
        self._ip("-n", space, "addr", "add", f"{address(host)}/32", "dev", "eth0")
        self._ip("-n", space, "link", "set", "eth0", "up")
        self._ip("-n", space, "route", "add", _ROUTER, "dev", "eth0")
        self._ip("-n", space, "route", "add", "default", "via", _ROUTER)

    def _remove(self) -> None:
        """Kill what still runs, and delete all namespaces. Their links go with them."""
        spaces = [name for name in self._ip("netns").split() if name.startswith(self._prefix)]
        for space in spaces:
            self._kill_all(space)
            self._ip("netns", "del", space)
        for process in self._started:
            process.wait(TIMEOUT_S)
        os.close(self._home)

    def _kill_all(self, space: str) -> None:
        while self._signal_all(space, signal.SIGKILL):  # some may just be starting others
            time.sleep(_DYING_S)

    def _signal_all(self, space: str, number: signal.Signals) -> bool:
        """Send a signal to every process of a namespace. Returns whether it has any."""
        for pid in (pids := self._ip("netns", "pids", space).split()):
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), number)
        return bool(pids)

    def _in_router(self, *arguments: str) -> None:
        self._ip("-n", self._space("router"), *arguments)

    def _ip(self, *arguments: str) -> str:
        done = subprocess.run(
            ["ip", *arguments], check=True, capture_output=True, text=True, timeout=TIMEOUT_S
        )
        return done.stdout


def _enter(space: int) -> None:
    """Move this thread, and all threads and processes that it starts from now on, to another namespace."""
    if ctypes.CDLL(None, use_errno=True).setns(space, _CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "can't enter the network namespace")
