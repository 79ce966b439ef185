"""Runs the commands for backups, and reads the files that they write."""

from pathlib import Path

import click
from click.testing import CliRunner

from cluster.commands.auditing.command import main as audit
from cluster.commands.backups.backup_file import Description, open_backup
from cluster.commands.backups.restore import main as restore
from quarkparsec.wire.copies import Row
from tests.system.processes.running_cluster import RunningCluster


def run(command: click.Command, *arguments: object, status: int = 0) -> str:
    result = CliRunner().invoke(command, list(map(str, arguments)), catch_exceptions=False)
    assert result.exit_code == status, result.output
    return result.output


def restored(path: Path, data_dir: Path, *options: str) -> RunningCluster:
    cluster = RunningCluster(data_dir)
    run(restore, path, "--data-dir", data_dir, "--rpc-port", cluster.port, *options)
    run(audit, "--data-dir", data_dir)
    return cluster


def read(path: Path) -> tuple[Description, bytes, list[list[Row]]]:
    with open_backup(path) as backup:
        databases = [
            [row for rows in backup.next_database() for row in rows]
            for _ in range(1 + backup.description.shards)
        ]
        backup.check_at_end()
        return backup.description, backup.genesis, databases
