"""Prometheus's own tool evaluates the alerts on made-up series."""

import json
import shutil
import subprocess

import pytest

from tests.cluster.metrics.queries import FOLDER

REPLICAS = {f'replica_up{{shard="0",slave="{name}"}}': 1 for name in "abc"}
ALONE = {'replica_up{shard="0",slave="a"}': 1, 'replica_up{shard="1",slave="b"}': 1}
CASES = [
    ("NoHostMayBeLost", {"survivable_hosts{}": 0, "hosts{}": 3, **REPLICAS}, True),
    ("NoHostMayBeLost", {"survivable_hosts{}": 1, "hosts{}": 3, **REPLICAS}, False),
    ("NoHostMayBeLost", {"survivable_hosts{}": 0, "hosts{}": 1, **REPLICAS}, False),
    ("NoHostMayBeLost", {"survivable_hosts{}": 0, "hosts{}": 2, **ALONE}, False),
    ("BackupMissing", {"backup_timestamp_seconds{}": 0}, True),
    ("BackupMissing", {"backup_timestamp_seconds{}": 5}, False),
    ("BackupBehind", {"backup_lag_seconds{}": 11}, True),
    ("BackupBehind", {"backup_lag_seconds{}": 10}, False),
    ("BackupFailing", {"backup_failing{}": 1}, True),
    ("BackupFailing", {"backup_failing{}": 0}, False),
    ("ProcessStalled", {'process_stalled{process="a"}': 1}, True),
    ("ProcessStalled", {'process_stalled{process="a"}': 0}, False),
    ("LogFailing", {'log_failing{process="a"}': 1}, True),
]


def case_of(alert, values, fires):
    series = [
        {
            "series": "quarkparsec_" + name.replace("{", f'{{job="chain",instance="{gateway}",'),
            "values": f"{value}+0x70",
        }
        for name, value in values.items()
        for gateway in "xy"
    ]
    check = {
        "expr": f'count(ALERTS{{alertname="{alert}",alertstate="firing"}})',
        "eval_time": "65m",
        "exp_samples": [{"labels": "{}", "value": 1}] * fires,
    }
    return {"interval": "1m", "input_series": series, "promql_expr_test": [check]}


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("promtool"), reason="needs promtool, of Prometheus")
def test_alerts_fire_once_for_their_faults_and_not_otherwise(tmp_path):
    tests = {
        "rule_files": [str(FOLDER / "alerts.yml")],
        "tests": [case_of(*case) for case in CASES],
    }
    (path := tmp_path / "tests.yml").write_text(json.dumps(tests))
    done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
