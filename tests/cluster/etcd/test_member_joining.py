"""A member of a real etcd cluster loses its data, and comes back with what the others have."""

import shutil
import socket
from contextlib import closing
from pathlib import Path

import pytest

from cluster.configuration.cluster_file import Endpoint, EtcdConfig
from cluster.disk import faults
from cluster.etcd.member import EtcdMember
from cluster.local.directory.etcd_member import mark_as_new
from cluster.master.consensus.etcd_client import Access, Etcd, get, put
from quarkparsec.errors import DiskFault, Rejected, Unavailable
from quarkparsec.replication.placement.control_plane import Learner
from tests.cluster.one_loop import make_identity
from tests.cluster.running_etcd import ANSWER_MS, running_etcd
from tests.patience import wait_for

pytestmark = pytest.mark.slow


def has_key(endpoint: Endpoint) -> bool:
    """Whether a member answers, and knows the key."""
    with closing(Etcd(Access((endpoint,), None, None))) as etcd:
        try:
            (found,) = etcd.read([get("key")], 1_000)
        except Unavailable:
            return False
    return bool(found)


def test_a_member_without_data_gets_a_copy(tmp_path: Path) -> None:
    with running_etcd(make_identity(tmp_path)) as (identity, etcd):
        with closing(Etcd(etcd.access)) as client:
            client.commit([], [put("key", b"value")], [], 10_000)
        last = etcd.access.endpoints[2]
        wait_for(lambda: has_key(last), "the member doesn't start")
        etcd.kill(2)
        shutil.rmtree(identity.folder / "etcd-2")
        etcd.start(2)
        wait_for(lambda: has_key(last), "the member doesn't come back")
        etcd.kill(2)
        etcd.start(2)  # it is an ordinary member again
        wait_for(lambda: has_key(last), "the member doesn't start again")


def test_a_member_with_outdated_data_is_rebuilt_but_only_by_a_majority(tmp_path):
    with running_etcd(make_identity(tmp_path)) as (identity, etcd):
        folder, last = identity.folder / "etcd-2", etcd.access.endpoints[2]
        etcd.wait_until_ready(2)
        etcd.kill(2)
        etcd.kill(1)
        member = EtcdMember(identity.folder, identity.config.etcd, "etcd-2")
        assert "--initial-cluster-state=existing" not in member.arguments(rebuilds=True)
        etcd.start(1)
        with closing(Etcd(etcd.access)) as client:
            client.commit([], [put("key", b"value")], [], ANSWER_MS)
        for log in folder.glob("member/wal/*.wal"):
            log.write_bytes(b"what etcd can't start with")
        etcd.wait_until_ready(0), etcd.wait_until_ready(1)
        etcd.start(2, "--rebuild")
        wait_for(lambda: has_key(last), "the member isn't rebuilt")
        assert (identity.folder / "etcd-2.damaged/member/wal").exists()


def test_a_member_on_a_read_only_disk_keeps_its_data_and_its_vote(tmp_path, monkeypatch):
    with running_etcd(make_identity(tmp_path)) as (identity, etcd):
        etcd.wait_until_ready(2)
        etcd.kill(2)
        with closing(Etcd(etcd.access)) as client:
            client.commit([], [put("key", b"value")], [], ANSWER_MS)
        monkeypatch.setattr(faults, "probe", lambda _: DiskFault("the disk refuses writes"))
        member = EtcdMember(identity.folder, identity.config.etcd, "etcd-2")
        assert "--initial-cluster-state=existing" not in member.arguments(rebuilds=True)
        assert not (identity.folder / "etcd-2.damaged").exists()
        etcd.start(2)
        wait_for(lambda: has_key(etcd.access.endpoints[2]), "the member doesn't come back")


def test_a_member_does_not_rebuild_itself_while_another_one_moves(tmp_path):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        config = EtcdConfig((Endpoint(*unused.getsockname()),))
        member = EtcdMember(tmp_path, config, "etcd-0", learner=Learner("etcd-1", "127.0.0.4"))
        with pytest.raises(Unavailable, match="once etcd-1 has moved"):
            member.arguments()


def test_a_new_member_is_not_lost(tmp_path: Path) -> None:
    mark_as_new([tmp_path / "etcd-0"])
    member = EtcdMember(tmp_path, EtcdConfig((Endpoint("127.0.0.1", 1),)), "etcd-0")
    assert "--initial-cluster-state=existing" not in member.arguments()


def test_the_host_of_a_replaced_member_does_not_have_its_successor_removed(tmp_path: Path) -> None:
    with pytest.raises(Rejected, match="isn't this machine"):
        EtcdMember(tmp_path, EtcdConfig((Endpoint("192.0.2.1", 1),)), "etcd-0").arguments()


def test_a_member_that_runs_with_another_folder_is_not_removed(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        config = EtcdConfig((Endpoint(*server.getsockname()),))
        with pytest.raises(Rejected, match="another etcd runs"):
            EtcdMember(tmp_path, config, "etcd-0").arguments()
