"""What an operator does with a continuous backup, and sees of it."""

import re
import subprocess

import requests

from cluster.commands.auditing.command import main as audit
from cluster.commands.backups.restore import main as restore
from tests.cluster.commands.backups.restoring import run
from tests.needs import skip_without_age
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import head_of
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask
from tests.system.processes.running_cluster import RunningCluster


def new_key(path):
    """Let age-keygen write a key file, and return its public key."""
    skip_without_age()
    subprocess.run(["age-keygen", "-o", path], check=True, capture_output=True)
    return re.search(r"age1\w+", path.read_text())[0]


def backup_of(cluster):
    """The backup's part of `qp_getCluster`, with its numbers as numbers."""
    view = wait_for(
        lambda: ask(JsonRpc(cluster.url), "qp_getCluster")["backup"], "no backup is shown"
    )
    return {
        name: int(value, 16) if isinstance(value, str) and name != "trouble" else value
        for name, value in view.items()
    }


def until_backup(cluster, holds, complaint):
    """Wait until something holds of `backup_of`, and return that."""
    return wait_for(lambda: holds(backup := backup_of(cluster)) and backup, complaint)


def until_stored(cluster):
    """Wait until the repository can restore the cluster's present head. Returns `backup_of`."""
    head = head_of(cluster)

    def has_head(backup):
        is_whole = backup["fullBlock"] is not None and backup["gapEnd"] is None
        return is_whole and backup["block"] >= head

    return until_backup(cluster, has_head, f"block {head} is never stored")


def metric_of(cluster, name):
    text = requests.get(f"{cluster.url}/metrics", timeout=PATIENCE_S).text
    return float(re.search(rf"^quarkparsec_{name} (.+)$", text, re.MULTILINE)[1])


def block_at(cluster, number):
    return ask(JsonRpc(cluster.url), "eth_getBlockByNumber", hex(number), False)


def restored(place, folder, *options, flags=()):
    """Restore into a new folder, and execute all kept blocks again. Returns a cluster that hasn't been started, and
    what the command has printed."""
    folder.mkdir()
    cluster = RunningCluster(folder / "data", *flags)
    own = "--data-dir", cluster.data_dir, "--rpc-port", cluster.port, "--slaves", 1
    said = run(restore, place, *own, *options)
    run(audit, "--all", "--data-dir", cluster.data_dir)
    return cluster, said


def refused(place, folder, *options, status=1):
    """What a restore prints that must fail, and leave nothing."""
    said = run(restore, place, "--data-dir", folder / "refused", *options, status=status)
    assert not (folder / "refused").exists()
    return " ".join(said.split())
