"""A stored repository of format 1, which every release must restore.

It is encrypted to the key beside it, which protects nothing else. After its full backup, its chain has payments, a
split and a change of rules. `answers.json` has the last block and all receipts. For a new format, add another:

    PYTHONPATH=scripts .venv/bin/python -m tests.cluster.commands.backups.continuous.sample PATH.tar.xz
"""

import json
import sys
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.system.backups.steps import block_at, new_key, until_stored
from tests.system.followers.clusters import cluster_in, devnet_with, head_of, pay_at, succeeds
from tests.system.processes.operator import Operator

SAMPLE = Path(__file__).with_name("repository-format-1.tar.xz")


def unpack_sample(folder):
    """Put `repository`, `key.txt` and `answers.json` into a folder, and return the answers."""
    with tarfile.open(SAMPLE) as archive:
        for member in filter(tarfile.TarInfo.isfile, archive):
            (folder / member.name).parent.mkdir(parents=True, exist_ok=True)
            (folder / member.name).write_bytes(archive.extractfile(member).read())
    return json.loads((folder / "answers.json").read_text())


def _make(path, folder):
    (folder / "repository").mkdir()
    flags = (
        "--backup-to",
        str(folder / "repository"),
        "--backup-recipients",
        new_key(folder / "key.txt"),
    )
    with cluster_in(folder, "chain", *devnet_with(folder), *flags) as cluster:
        pay_at(cluster)
        for step in (
            lambda: Operator(cluster).reshard(4),
            lambda: succeeds(cluster, "change_rules", "--gas-limit", "20000000", "--yes"),
            Operator(cluster).wait_until_swept,
        ):
            until_stored(cluster)
            step()
            pay_at(cluster, 2)
        last = until_stored(cluster)["block"]
        assert last == head_of(cluster)
        receipts = [cluster.rpc("eth_getBlockReceipts", hex(number + 1)) for number in range(last)]
        answers = {"last": block_at(cluster, last), "receipts": sum(receipts, [])}  # noqa: RUF017 - a few
    (folder / "answers.json").write_text(json.dumps(answers))
    with tarfile.open(path, "w:xz") as archive:
        for name in ("repository", "key.txt", "answers.json"):
            archive.add(folder / name, name)


if __name__ == "__main__":
    with TemporaryDirectory() as temporary:
        _make(sys.argv[1], Path(temporary))
