"""Runs anvil, foundry's development node.

Its npm package has the program itself, for each system. Node.js is only needed to install it.
"""

from __future__ import annotations

import asyncio
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import aiohttp

from benchmarks.local_cluster import HOST, READY_POLL_S, free_port
from cluster.local.rpc_client import RpcClient
from quarkparsec.errors import Unavailable

VERSION: Final = "1.7.1"
START_TIMEOUT_S: Final = 30
STOP_TIMEOUT_S: Final = 10

OPTIONS: Final = ("--silent", "--block-time", "1", "--gas-limit", "1000000000")
"""Blocks that take whatever waits, one each second. Without a block time, each transaction has a block of its own."""


def find_anvil() -> Path:
    """The program, from the PATH or else from npm. Raises Unavailable if it can't be installed."""
    if found := shutil.which("anvil"):
        return Path(found)
    folder = Path(sys.prefix) / f"anvil-{VERSION}"
    if not (programs := _programs(folder)):
        _install(folder)
        programs = _programs(folder)
    if not programs:
        raise Unavailable("anvil's npm package has no program for this machine")
    return programs[0]


@contextmanager
def running_anvil(program: Path) -> Iterator[tuple[str, int]]:
    """Run anvil on a free port. Returns its URL and process id. Raises Unavailable if it doesn't start."""
    port = free_port()
    process = subprocess.Popen([program, "--port", str(port), *OPTIONS])
    try:
        url = f"http://{HOST}:{port}"
        asyncio.run(_wait_until_ready(url, process))
        yield url, process.pid
    finally:
        process.terminate()
        try:
            process.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def _programs(folder: Path) -> list[Path]:
    return list(folder.glob("node_modules/@foundry-rs/anvil-*/bin/anvil"))


def _install(folder: Path) -> None:
    npm = shutil.which("npm")
    if npm is None:
        raise Unavailable("the comparison needs anvil; install foundry, or Node.js with npm")
    package = f"@foundry-rs/anvil@{VERSION}"
    command = [npm, "install", "--prefix", str(folder), "--ignore-scripts", "--no-audit", package]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        raise Unavailable(f"npm can't install {package}:\n{done.stderr.strip()}")


async def _wait_until_ready(url: str, process: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    async with aiohttp.ClientSession() as session:
        while True:
            try:
                await RpcClient(session, url).call("eth_chainId")
                return
            except Unavailable:
                if process.poll() is not None or time.monotonic() > deadline:
                    raise Unavailable("anvil did not start") from None
                await asyncio.sleep(READY_POLL_S)
