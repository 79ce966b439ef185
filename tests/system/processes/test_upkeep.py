"""`status` and the metrics tell of a certificate, a key and a backup that need an operator."""

import json
import ssl
import time
from contextlib import ExitStack
from urllib.request import urlopen

import pytest
from click.testing import CliRunner

from cluster.commands.backups import backup
from cluster.commands.operating import status
from cluster.disk.last_backup import LAST_BACKUP_FILE
from cluster.network.keys import KEY_FILE
from tests.cluster.access.keys import write_certificate
from tests.cluster.metrics.queries import Scrape
from tests.patience import wait_for
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes


def test_status_tells_what_needs_an_operator_and_notices_the_remedy(tmp_path):
    tls, data_dir = write_certificate(tmp_path, days=90), tmp_path / "data"

    def until(exit_code, holds):
        def look():
            ended = CliRunner().invoke(status.main, ["--json", "--data-dir", data_dir])
            return ended.exit_code == exit_code and holds(json.loads(ended.stdout))

        wait_for(look, "status says something else")

    def metric(name):
        trust = ssl.create_default_context(cafile=tls.cert)
        with urlopen(f"https://localhost:{cluster.port}/metrics", context=trust) as answer:
            return Scrape(answer.read().decode()).total(name)

    flags = "--rpc-http-tls-cert-file", tls.cert, "--rpc-http-tls-key-file", tls.key
    cluster = RunningCluster(data_dir, "--shards", "1", *flags)
    with ExitStack() as running:
        cluster.launch()
        running.callback(cluster.stop)
        until(0, lambda it: it["warnings"] == [] and it["lastBackup"] is None)

        write_certificate(tmp_path, days=-1)
        until(1, lambda it: "expired 1 d ago" in str(it["problems"]))
        write_certificate(tmp_path, days=3.5)
        until(0, lambda it: "expires in 3 d" in str(it["warnings"]))
        wait_for(lambda: metric("certificate_expiry_seconds") > time.time(), "no expiry")

        (data_dir / KEY_FILE).rename(tmp_path / KEY_FILE)
        until(1, lambda it: "add-key producer" in str(it["problems"]))
        wait_for(lambda: metric("producer_key_missing") == 1, "the key isn't missed")
        (tmp_path / KEY_FILE).rename(data_dir / KEY_FILE)

        (data_dir / LAST_BACKUP_FILE).write_text(str(old_s := int(time.time()) - 3 * 86_400))
        until(0, lambda it: "backup is 3 d old" in str(it["warnings"]))
        wait_for(lambda: metric("backup_timestamp_seconds") == old_s, "no backup")
        CliRunner().invoke(backup.main, [str(tmp_path), "--data-dir", data_dir])
        until(0, lambda it: it["lastBackup"] and "backup" not in str(it["warnings"]))
