"""Frameworks and services that take long to install and to start.

hardhat builds contracts, Ponder indexes events, and Alto bundles the operations of smart accounts (ERC-4337).
"""

import json
import os
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

import pytest

from cluster.commands.loadtest.token import balance_call
from cluster.testing import Chain, start_chain
from tests.cluster.free_port import free_port
from tests.conformance.blocks.load import Load
from tests.patience import wait_for
from tests.system.clients.scene import SOMEBODY, Scene
from tests.system.clients.toolbox import KEYS, TOKEN, Toolbox, node_needed
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import unspelled

pytestmark = [pytest.mark.processes, node_needed]


def hardhat(toolbox: Toolbox, cluster: RunningCluster | Chain, script: str, network: str) -> None:
    program = (
        "node",
        "node_modules/hardhat/dist/src/cli.js",
        "--config",
        "hardhat/hardhat.config.js",
    )
    settings = {"RPC_URL": cluster.url, "PRIVATE_KEY": "0x" + KEYS[6].hex()}
    toolbox.command(*program, "run", f"hardhat/{script}.js", "--network", network, **settings)


def test_hardhat_deploys_and_uses_a_contract(cluster: RunningCluster, toolbox: Toolbox) -> None:
    hardhat(toolbox, cluster, "count", "cluster")


def test_hardhat_loads_fixtures_moves_time_and_impersonates(toolbox: Toolbox) -> None:
    with start_chain() as development:
        hardhat(toolbox, development, "fixtures", "development")


def test_an_indexer_that_starts_late_finds_old_events_and_follows_new_ones(
    cluster: RunningCluster, toolbox: Toolbox, market: Load
) -> None:
    """The indexer computes the price of each swap from those before it, so it needs their true order."""
    scene = Scene(cluster, KEYS[7])
    market.interleave_swaps()
    port = free_port()
    command = ["node", "node_modules/ponder/dist/esm/bin/ponder.js", "start", "--root", "ponder"]
    command += ["--schema", "public", "--port", str(port), "--hostname", "127.0.0.1"]
    settings = {"RPC_URL": cluster.url, "TOKEN": str(TOKEN), "ADDRESS": scene.token}
    settings["SOLD"] = "0x" + market.exchanges[0].sold.hex()
    with (toolbox.folder / "ponder.log").open("wb") as log:
        indexer = subprocess.Popen(
            command,
            cwd=toolbox.folder,
            env={**os.environ, **settings, "PONDER_TELEMETRY_DISABLED": "1"},
            stdout=log,
            stderr=log,
        )
        try:
            wait_for(
                lambda: indexer.poll() or _balance(port, SOMEBODY) == 7,
                "it didn't find the first payment",
            )
            assert indexer.poll() is None, Path(log.name).read_text()
            traders = {each["from"] for each in market.interleave_swaps().transactions}
            scene.pay()
            wait_for(lambda: _balance(port, SOMEBODY) == 14, "it didn't find the second payment")
            for trader in traders:
                assert _balance(port, trader, "traders") == _bought(cluster, market, trader)
        finally:
            indexer.terminate()
            indexer.wait()


def test_a_bundler_brings_the_operation_of_a_smart_account_into_a_block(
    cluster: RunningCluster, toolbox: Toolbox
) -> None:
    keys = {"EXECUTOR_KEY": "0x" + KEYS[8].hex(), "UTILITY_KEY": "0x" + KEYS[9].hex()}
    settings = {"RPC_URL": cluster.url, "PRIVATE_KEY": "0x" + KEYS[0].hex(), "TOKEN": str(TOKEN)}
    port = str(free_port())
    toolbox.command("node", "bundler.mjs", BUNDLER_PORT=port, **settings, **keys)


def _bought(cluster: RunningCluster, market: Load, trader: str) -> int:
    """How many coins a trader has bought, according to the state."""
    coin, data = market.exchanges[0].bought, balance_call(unspelled(trader))
    return int(cluster.rpc("eth_call", {"to": "0x" + coin.hex(), "data": "0x" + data.hex()}), 16)


def _balance(port: int, holder: str, table: str = "holders") -> int:
    """How many tokens somebody has, as the indexer knows it."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/{table}") as answer:
            holders: dict[str, Any] = json.load(answer)
    except urllib.error.HTTPError as refusal:
        refusal.close()
        return 0
    except urllib.error.URLError, ConnectionError:
        return 0
    return int(holders.get(holder.lower(), 0))
