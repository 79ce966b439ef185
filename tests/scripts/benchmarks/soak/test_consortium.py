"""The warm-up of a soak run, on a real etcd."""

from contextlib import closing

import pytest
from benchmarks.soak import consortium

from cluster.master.consensus.etcd_client import Etcd, get
from tests.cluster.one_loop import make_identity
from tests.cluster.running_etcd import ANSWER_MS, running_etcd


@pytest.mark.slow
def test_the_raft_log_grows_and_no_key_changes(tmp_path, monkeypatch):
    monkeypatch.setattr(consortium, "ENTRIES", 20)
    with running_etcd(make_identity(tmp_path)) as (_, etcd), closing(Etcd(etcd.access)) as client:
        before = client.request("maintenance/status", {}, ANSWER_MS)
        consortium.warm_up(etcd.access)
        client.read([get("any")], ANSWER_MS)  # this member may have been behind
        after = client.request("maintenance/status", {}, ANSWER_MS)
    assert int(after["raftIndex"]) >= int(before["raftIndex"]) + 20
    assert after["header"]["revision"] == before["header"]["revision"]
