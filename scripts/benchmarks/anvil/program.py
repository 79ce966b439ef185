"""Installs and runs anvil. Its npm package has the program itself, so Node.js is only needed to install it."""

import shutil
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

import orjson

from benchmarks.local_cluster import HOST, Node, free_port, running, scratch_folder
from benchmarks.npm import run_npm
from cluster.commands.loadtest.command import funded_wallets
from quarkparsec.errors import Unavailable

VERSION: Final = "1.7.1"
GAS_LIMIT: Final = 10**9
"""Blocks take whatever waits."""
OPTIONS: Final = ("--silent", "--gas-limit", GAS_LIMIT)
BLOCK_TIME_S: Final = 1
"""Without a block time, each transaction has a block of its own."""
BLOCK_TIME_MIN_S: Final = 0.25
"""About what a busy cluster's epochs take, however short they may be. Each block costs anvil time."""
_KEPT: Final = ("balance", "nonce", "code", "storage")
"""The fields of an account that say nothing about shards."""


@contextmanager
def running_anvil(
    program: Path, genesis: bytes | None = None, block_time_s: float = BLOCK_TIME_S
) -> Iterator[Node]:
    """Run anvil. With a genesis file of ours, it has that chain's id, accounts and pace."""
    port = free_port()
    with scratch_folder() as folder:
        chain = (
            _chain_options(orjson.loads(genesis), folder)
            if genesis
            else ("--block-time", block_time_s)
        )
        # It writes old states there, and would leave them in the user's home.
        cache = "--cache-path", folder / "cache"
        command = [program, "--host", HOST, "--port", port, *OPTIONS, *cache, *chain]
        with running("anvil", command) as (pid, wait_until):
            anvil = Node(f"http://{HOST}:{port}", pid, funded_wallets())
            wait_until(partial(anvil.call, "eth_chainId"))
            yield anvil


def _chain_options(fields: Mapping[str, Any], folder: Path) -> tuple[object, ...]:
    """Return anvil's options for a chain with our genesis `fields`. Its accounts go into a file in `folder`."""
    alloc = {
        address: {"balance": "0x0"} | {name: account[name] for name in _KEPT if name in account}
        for address, account in fields["alloc"].items()
    }
    theirs = {
        "config": {"chainId": fields["chain_id"]},
        "gasLimit": hex(GAS_LIMIT),
        "alloc": alloc,
    }
    path = folder / "genesis.json"
    path.write_bytes(orjson.dumps(theirs))
    return "--init", path, "--block-time", max(fields["min_epoch_ms"] / 1_000, BLOCK_TIME_MIN_S)


def find_anvil() -> Path | None:
    """Return anvil's path, if it is on the PATH or was installed for an earlier comparison."""
    if found := shutil.which("anvil"):
        return Path(found)
    return next(_npm_folder().glob("node_modules/@foundry-rs/anvil-*/bin/anvil"), None)


def install_anvil() -> Path:
    """Install the program with npm, and return it. Raises Unavailable."""
    advice = "the comparison needs anvil; install foundry, or Node.js with npm"
    package = f"@foundry-rs/anvil@{VERSION}"
    run_npm("install", package, "--prefix", str(_npm_folder()), without_npm=advice)
    if (program := find_anvil()) is None:
        raise Unavailable("anvil's npm package has no program for this machine")
    return program


def _npm_folder() -> Path:
    return Path(sys.prefix) / f"anvil-{VERSION}"
