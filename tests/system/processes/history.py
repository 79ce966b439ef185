"""Genesis files that decide what a cluster keeps, and the first block that it still has."""

import subprocess
import sys
from pathlib import Path

import orjson

from tests.cluster.devnet import DEVNET
from tests.patience import PATIENCE_S
from tests.system.processes.running_cluster import ROOT


def first_kept(cluster):
    return int(cluster.rpc("eth_capabilities")["blocks"]["oldestBlock"], 16)


def archive_without_heartbeats(folder: Path) -> Path:
    """A genesis file without pruning and without heartbeats, because the test asks about every block."""
    path = folder / "archive.json"
    chain = {
        **orjson.loads(DEVNET.read_bytes()),
        "archive": True,
        "heartbeat_ms": 0,
        "confirmations": 0,
    }
    path.write_bytes(orjson.dumps(chain))
    return path


def new_genesis(path, *flags):
    command = [sys.executable, ROOT / "scripts" / "new_genesis.py", "--output", path, *flags]
    command += ["--min-epoch-ms", "20"]  # tests wait for many receipts in turn
    subprocess.run(command, check=True, capture_output=True, timeout=PATIENCE_S)
    return str(path)
