"""Every sync of a real etcd takes a second. It still elects a leader, and a master keeps its lease."""

import asyncio
import shutil
import subprocess
from contextlib import ExitStack, closing, contextmanager

import pytest

from cluster.master.consensus.etcd_client import Etcd, put, was_created
from tests.cluster.master.winning import keep, won
from tests.cluster.one_loop import make_identity
from tests.cluster.running_etcd import ANSWER_MS, running_etcd
from tests.needs import ROOT_USER
from tests.patience import wait_for
from tests.system.processes.failover import leads_etcd

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(shutil.which("strace") is None, reason="needs strace"),
]


@contextmanager
def slow_syncs(pid, folder):
    said = folder / f"strace-{pid}"
    delay = ["-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=1000000"]
    with (
        said.open("w") as log,
        subprocess.Popen(["strace", "-f", *delay, "-p", str(pid)], stderr=log) as strace,
    ):
        try:
            wait_for(lambda: "\n" in said.read_text(), "strace says nothing")
            if "not permitted" in said.read_text():
                ROOT_USER.skip("strace may not attach")
            assert "attached" in said.read_text()
            yield
        finally:
            strace.kill()


def test_a_master_keeps_leading_while_it_writes(tmp_path, monkeypatch):
    """There is one member, because elections take a random time."""
    monkeypatch.setattr(
        "cluster.master.consensus.leadership.SLOW_LEASES", 50
    )  # for a busy machine

    async def scene(etcd, client):
        leadership = await won(etcd, "leader", "master-0")
        keeping = asyncio.create_task(keep(leadership))
        fenced = [was_created("leader", leadership.claim.revision)], [put("entry", b"")], []
        for _ in range(3):
            is_done, _ = await asyncio.to_thread(client.commit, *fenced, ANSWER_MS)
            assert is_done
        assert keeping.cancel()
        await leadership.resign()

    with (
        running_etcd(make_identity(tmp_path), 1) as (_, etcd),
        slow_syncs(etcd.pid(0), tmp_path),
        closing(Etcd(etcd.access)) as client,
    ):
        asyncio.run(scene(etcd, client))


def test_the_members_replace_their_leader(tmp_path):
    with running_etcd(make_identity(tmp_path)) as (_, etcd), ExitStack() as stack:
        for number in range(3):
            etcd.wait_until_ready(number)
        for number in range(3):
            stack.enter_context(slow_syncs(etcd.pid(number), tmp_path))
        members = list(enumerate(etcd.access.endpoints))
        leaders = wait_for(lambda: [n for n, one in members if leads_etcd(one)], "nobody leads")
        etcd.kill(leaders[0])
        del members[leaders[0]]
        wait_for(lambda: any(leads_etcd(one) for _, one in members), "nobody is elected")
