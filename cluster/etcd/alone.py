"""Runs a copy of one etcd member as a cluster of its own, to read what it has without a majority."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from cluster.configuration.cluster_file import Endpoint
from cluster.disk.durable import copy_file, make_folder
from cluster.etcd.member import environment
from cluster.etcd.wal import commit_tail
from cluster.limits import ETCD_TIMEOUT_MS, HOST_CHANGE_MS
from cluster.local.directory.etcd_member import check_installed
from cluster.local.directory.ports import PortReservations
from cluster.local.directory.shape import LOOPBACK
from cluster.master.etcd import Access, Etcd, get
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Unavailable


@contextmanager
def copy_alone(
    member: Path, access: Access, folder: Path, *, with_tail: bool = False
) -> Iterator[Etcd]:
    """A client of a copy of the data in `member`, which is made in `folder`. Raises QuarkparsecError, OSError.

    The copy listens on loopback, and has no certificate, so it can't reach the former members. `with_tail`: it
    also shows the last writes, of which the member hasn't noted whether a majority has them.
    """
    check_installed()
    for part in ("member/snap", "member/wal"):  # the log mustn't be older than the database
        make_folder(folder / part)
        for file in (member / part).iterdir():
            if file.suffix != ".tmp":
                copy_file(file, folder / part / file.name)
    if with_tail:
        commit_tail(folder / "member/wal")
    with PortReservations() as ports:
        first = access.endpoints[0].port + 2
        client, peer = (
            Endpoint(LOOPBACK, port) for port in ports.next_free(LOOPBACK, first, 2, ())
        )
        command = [
            "etcd",
            "--force-new-cluster",
            f"--data-dir={folder}",
            f"--listen-peer-urls={peer.url}",
        ]
        command += [f"--{side}-client-urls={client.url}" for side in ("listen", "advertise")]
        quiet = subprocess.DEVNULL
        with (
            closing(Etcd(Access((client,), None, access.login))) as etcd,
            subprocess.Popen(command, env=environment(), stdout=quiet, stderr=quiet) as process,
        ):
            try:
                _until_answering(etcd, process)
                yield etcd
            finally:
                process.kill()


def _until_answering(etcd: Etcd, process: subprocess.Popen[bytes]) -> None:
    deadline_ms = now_ms() + HOST_CHANGE_MS
    while process.poll() is None:
        try:
            etcd.read([get("/")], ETCD_TIMEOUT_MS)
        except Unavailable:
            if now_ms() > deadline_ms:
                raise
        else:
            return
    raise Unavailable(f"etcd refuses its data, and ends with status {process.returncode}")
