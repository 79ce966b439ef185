"""Starts of the launcher that do everything but run the processes."""

import asyncio
import json
import shlex
from unittest.mock import patch

from click.testing import CliRunner

from cluster.local import launcher


def start(folder, flags="", meanwhile=None, env=None):
    """Returns what `meanwhile` gives while the cluster would run, or else the fields of cluster.json."""
    found = []

    async def run(*_, **__):
        found.append(await asyncio.to_thread(meanwhile) if meanwhile else written(folder))

    with patch.object(launcher, "run", run), patch.object(launcher, "check_installed"):
        words = ["--data-dir", str(folder), "--port", "0", *shlex.split(flags)]
        result = CliRunner().invoke(launcher.main, words, env=env, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return found[0]


def written(folder):
    return json.loads((folder / "cluster.json").read_text())


def edit(folder, **fields):
    (folder / "cluster.json").write_text(json.dumps(written(folder) | fields))
