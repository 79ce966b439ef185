"""A real etcd cluster of three members on loopback, whose members can be killed and paused."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from cluster.bus.identity import Identity, load_identity
from cluster.configuration.cluster_file import Endpoint, EtcdConfig, load_config, save_config
from cluster.local.directory.etcd_member import mark_as_new
from cluster.local.directory.ports import PortReservations
from cluster.master.consensus.etcd_client import Access, Etcd, get
from quarkparsec.errors import Unavailable
from tests.cluster.free_port import free_cluster_port
from tests.needs import skip_without_etcd
from tests.patience import PATIENCE_S, wait_for
from tests.pausing import pause

ROOT: Final = Path(__file__).parents[2]

ANSWER_MS: Final = int(1_000 * PATIENCE_S)
"""The time for a request that must succeed. It may meet a slow disk, or an election."""


class RunningEtcd:
    """The members, by number."""

    def __init__(self, config: Path, endpoints: Sequence[Endpoint]) -> None:
        self.access: Final = Access(tuple(endpoints), None, None)
        self._config: Final = config
        self._members: Final[dict[int, subprocess.Popen[bytes]]] = {}

    def start(self, number: int, *flags: str) -> None:
        """Start a member, for the first time or again."""
        name = f"etcd-{number}"
        command = [sys.executable, "-m", "cluster", "etcd", "--name", name, *flags]
        with (self._config.parent / f"{name}.log").open("ab") as log:
            self._members[number] = subprocess.Popen(
                [*command, "--config", str(self._config)], cwd=ROOT, stdout=log, stderr=log
            )

    def kill(self, number: int) -> None:
        """kill -9 a member."""
        member = self._members.pop(number)
        member.kill()
        member.wait(PATIENCE_S)

    def restart(self, number: int) -> None:
        """Stop a member with SIGTERM, start it again, and wait until it answers."""
        member = self._members[number]
        member.terminate()
        member.wait(PATIENCE_S)
        self.start(number)
        self.wait_until_ready(number)

    def pid(self, number: int) -> int:
        return self._members[number].pid

    def pause(self, number: int) -> None:
        pause(self._members[number].pid)

    def resume(self, number: int) -> None:
        os.kill(self._members[number].pid, signal.SIGCONT)

    def wait_until_ready(self, number: int | None = None) -> None:
        """Wait until a majority answers: through this member, or through any."""
        endpoints = self.access.endpoints if number is None else (self.access.endpoints[number],)

        def answers() -> bool:
            etcd = Etcd(self.access._replace(endpoints=endpoints))
            try:
                etcd.read([get("anything")], 1_000)
            except Unavailable:
                return False
            finally:
                etcd.close()
            return True

        wait_for(answers, "etcd doesn't answer")

    def stop(self) -> None:
        for number in list(self._members):
            self.kill(number)


@contextmanager
def running_etcd(identity: Identity, count: int = 3) -> Iterator[tuple[Identity, RunningEtcd]]:
    """Run etcd for a cluster. Returns the identity with etcd in its configuration."""
    skip_without_etcd()
    ports = PortReservations()
    row = ports.next_row("127.0.0.1", free_cluster_port(), 2 * count, ())
    endpoints = [Endpoint("127.0.0.1", port) for port in row[::2]]
    path = identity.folder / "cluster.json"
    save_config(
        path, msgspec.structs.replace(load_config(path), etcd=EtcdConfig(tuple(endpoints)))
    )
    mark_as_new([identity.folder / f"etcd-{number}" for number in range(count)])
    etcd = RunningEtcd(path, endpoints)
    try:
        for number in range(count):
            etcd.start(number)
        etcd.wait_until_ready()
        yield load_identity(path), etcd
    finally:
        with ports:
            etcd.stop()
