"""The benchmark of the continuous backup counts the storing of a burst, on one of two real clusters."""

from unittest.mock import Mock

import pytest
from benchmarks import backup

from quarkparsec.errors import Unavailable
from tests.scripts.benchmarks.small_run import results_of


def cluster_with(*states):
    """A cluster at block 5 whose backup goes through these pairs of last block and full backup."""
    views = [
        {"backup": {"block": block, "fullBlock": full, "trouble": "disk full"}}
        for block, full in states
    ]
    return Mock(head=lambda: 5, call=Mock(side_effect=views))


def test_a_burst_ends_once_its_last_block_can_be_restored(monkeypatch):
    monkeypatch.setattr(backup, "POLL_S", 0)
    local = cluster_with(("0x5", None), ("0x4", "0x0"), ("0x5", "0x0"))
    backup.wait_until_stored(local)
    assert local.call.call_count == 3
    monkeypatch.setattr(backup, "STORE_TIMEOUT_S", -1)
    with pytest.raises(Unavailable, match=r"lacks block 5 .* disk full"):
        backup.wait_until_stored(cluster_with(("0x4", "0x0")))


@pytest.mark.processes
def test_only_one_cluster_has_a_backup_and_both_are_measured(tmp_path, monkeypatch):
    has_backup, measure = [], backup._measure_burst

    def spy(local, *arguments):
        has_backup.append(local.call("qp_getCluster")["backup"] is not None)
        return measure(local, *arguments)

    monkeypatch.setattr(backup, "_measure_burst", spy)
    saved = results_of("backup --rounds 1 --transactions 50 --shards 1 --slaves 1", tmp_path)
    assert has_backup == [False, True, True, False]
    for name in backup.WITHOUT, backup.WITH:
        (cost,) = saved["backup"][name]
        assert min(cost["per_s"], cost["cpu_us"]) > 0
    assert [len(row) for row in saved["tables"][0]["rows"]] == [4, 4]
