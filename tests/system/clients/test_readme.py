"""The snippets of the README and of the page on clients work as printed, except for the port and npm's compiler."""

import os
import re
import shutil
from pathlib import Path
from typing import Final

import pytest
from eth_account import Account

from tests.system.clients.toolbox import KEYS, Toolbox, node_needed, run
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = [pytest.mark.processes, node_needed]

README: Final = (ROOT / "README.md").read_text()
CLIENTS: Final = (ROOT / "docs/getting-started/clients.md").read_text()
BOB: Final = Account.from_key(KEYS[1]).address


def snippets(title: str, cluster: RunningCluster, page: str = CLIENTS) -> list[str]:
    """The blocks of code under a heading."""
    part = page.split(f"# {title}\n")[1].split("\n##")[0]
    part = part.replace("http://127.0.0.1:8545", cluster.url)
    return re.findall(r"```\w+\n(.+?)```", part, re.DOTALL)


def shell(commands: str, folder: Path, cluster: RunningCluster, toolbox: Toolbox) -> str:
    """Run commands in a project that has the tools, after the exports in docs/getting-started/clients.md."""
    packages = toolbox.folder / "node_modules"
    (folder / "node_modules").symlink_to(packages)
    tools = packages.glob("@foundry-rs/*-*/bin")
    environment = {
        "PATH": os.pathsep.join([*map(str, tools), os.environ["PATH"]]),
        "FOUNDRY_SOLC": str(toolbox.folder / "solc.cjs"),
    }
    (exports,) = snippets("Wallets, libraries and explorers", cluster)
    return run(("bash", "-euc", exports + commands), folder, environment)


def test_the_readme_pays_bob(cluster: RunningCluster, toolbox: Toolbox, tmp_path: Path) -> None:
    _, command = snippets("QuarkParsec", cluster, README)
    before = cluster.web3().eth.get_balance(BOB)
    shell(command, tmp_path, cluster, toolbox)
    assert cluster.web3().eth.get_balance(BOB) - before == 10**18


@pytest.mark.parametrize("library", ["ethers", "viem"])
def test_a_library_pays_bob(
    library: str, cluster: RunningCluster, toolbox: Toolbox, tmp_path: Path
) -> None:
    (code,) = snippets(library, cluster)
    (tmp_path / "pay.mjs").write_text(code)
    before = cluster.web3().eth.get_balance(BOB)
    shell("node pay.mjs", tmp_path, cluster, toolbox)
    assert cluster.web3().eth.get_balance(BOB) - before == 10**18


def test_foundry_pays_and_deploys(
    cluster: RunningCluster, toolbox: Toolbox, tmp_path: Path
) -> None:
    shutil.copytree(toolbox.folder / "hardhat" / "contracts", tmp_path / "src")
    (commands,) = snippets("Foundry", cluster)
    before = cluster.web3().eth.get_balance(BOB)
    (counter,) = re.findall(r"Deployed to: (\w+)", shell(commands, tmp_path, cluster, toolbox))
    assert cluster.web3().eth.get_balance(BOB) - before == 10**18
    assert cluster.web3().eth.get_code(counter)


def test_hardhat_deploys(cluster: RunningCluster, toolbox: Toolbox, tmp_path: Path) -> None:
    shutil.copytree(toolbox.folder / "hardhat" / "contracts", tmp_path / "contracts")
    shutil.copy(toolbox.folder / "hardhat" / "package.json", tmp_path)
    config, script = snippets("Hardhat", cluster)
    compiler = toolbox.folder / "node_modules" / "solc" / "soljson.js"
    config = config.replace("solidity: {", f'solidity: {{ path: "{compiler}",')
    (tmp_path / "hardhat.config.js").write_text(config)
    (tmp_path / "deploy.js").write_text(script)
    (command,) = re.findall(r"npx .+", script)
    counter = shell(command, tmp_path, cluster, toolbox).split()[-1]
    assert cluster.rpc("eth_getCode", counter, "latest") != "0x"
