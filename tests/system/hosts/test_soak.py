"""Three hosts with members lose nothing through faults of hosts and disks, recover, and can be restored."""

import shutil

import orjson
import pytest
from benchmarks.command import main
from benchmarks.soak import consortium, hosts_command, proxy, visitors
from benchmarks.soak.faults import Fault, Kind
from click.testing import CliRunner

from tests.patience import PATIENCE_S
from tests.system.hosts.network import Network

FAULTS = [Fault(2, Kind.KILLED, 1), Fault(4, Kind.PAUSED, 1), Fault(1, Kind.CUT_OFF, 4)]
FAULTS += [Fault(5, Kind.DISK_READ_ONLY, 4), Fault(6, Kind.DISK_FULL, 4)]


@pytest.mark.skipif(not all(map(shutil.which, ("npm", "etcd"))), reason="needs npm and etcd")
def test_all_is_committed_and_every_host_has_the_receipts(tmp_path, monkeypatch):
    monkeypatch.setattr(hosts_command, "Network", Network)
    monkeypatch.setattr(hosts_command, "plan", lambda *_: iter(FAULTS))
    monkeypatch.setattr(consortium, "ENTRIES", 10)
    monkeypatch.setattr(proxy, "ATTEMPT_S", 30)
    monkeypatch.setattr(proxy, "TIMEOUT_S", PATIENCE_S)
    monkeypatch.setattr(visitors, "DRAIN_S", PATIENCE_S)
    options = "--seconds 30 --period 5 --rate 5 --users 100 --shards 2"
    # In so short a run, nothing needs to be flat.
    done = CliRunner().invoke(
        main, f"soak-hosts {options} --json '{tmp_path}/saved.json'", catch_exceptions=False
    )
    assert (tmp_path / "saved.json").exists(), done.output
    saved = orjson.loads((tmp_path / "saved.json").read_bytes())
    assert saved["sound"], done.output
    assert saved["backup"]["restored_receipts"] > 0
    assert 0 < saved["soak"]["sent"] == saved["soak"]["committed"]
    assert [Fault(**each["fault"]) for each in saved["faults"]] == FAULTS
    assert {"producer's etcd", "member's slave"} <= saved["soak"]["samples"][-1][
        "open_files"
    ].keys()
