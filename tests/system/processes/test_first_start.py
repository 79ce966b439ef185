"""A first start with one shard, any free port and a large genesis, as a terminal shows it."""

import os
import pty
import re
import select
import subprocess
import sys
from pathlib import Path

import orjson
import pytest
from web3 import HTTPProvider, Web3

from cluster.configuration.genesis_file import DEVNET
from quarkparsec.primitives.progress import MANY_STEPS
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.running_cluster import ROOT

pytestmark = pytest.mark.processes


def test_the_launcher_shows_its_progress_and_the_port_that_it_chose(tmp_path: Path) -> None:
    genesis = orjson.loads(DEVNET.read_bytes())
    genesis["alloc"] = {f"0x{2**100 + n:040x}": {"balance": "0x7"} for n in range(MANY_STEPS)}
    (tmp_path / "large.json").write_bytes(orjson.dumps(genesis))
    data = ["--data-dir", str(tmp_path / "data")]
    command = [sys.executable, "scripts/run_cluster.py", *data, "--shards", "1", "--port", "0"]
    command += ["--genesis", str(tmp_path / "large.json"), "--start-timeout-s", str(PATIENCE_S)]
    screen, terminal = pty.openpty()
    shown = bytearray()
    environment = {**os.environ, "TERM": "xterm", "COLUMNS": "200"}
    with subprocess.Popen(
        command, cwd=ROOT, stdout=terminal, stderr=terminal, env=environment
    ) as launcher:

        def has_banner() -> bool:
            while select.select([screen], [], [], 0)[0]:
                shown.extend(os.read(screen, 2**16))
            assert launcher.poll() is None, shown.decode()
            return b"1: slave-0 [0]\r\n" in shown

        try:
            wait_for(has_banner, "the launcher printed no banner")
            (url,) = re.findall(r"JSON-RPC +(\S+)", shown.decode())
            rich = Web3.to_checksum_address(f"0x{2**100:040x}")
            assert Web3(HTTPProvider(url)).eth.get_balance(rich) == 7
            send = [
                sys.executable,
                "scripts/send.py",
                *data,
                "--devnet-account",
                "0",
                "--to",
                rich,
            ]
            refusal = subprocess.run(send, cwd=ROOT, capture_output=True).stderr
            assert b"insufficient funds" in refusal, "this chain gives that account nothing"
            status = [sys.executable, "scripts/status.py", *data]
            assert b"1 shard," in subprocess.run(status, cwd=ROOT, capture_output=True).stdout
        finally:
            launcher.terminate()
    os.close(screen)
    os.close(terminal)
    for stage in ("hashing genesis accounts", "master-0: hashing shard 0", "slave-0: building"):
        assert re.search(f"{stage}[^\n]*━", shown.decode())
