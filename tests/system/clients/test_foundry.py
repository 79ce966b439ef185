"""cast, forge and anvil, with their default settings."""

import json
import subprocess
from typing import Final

import pytest
from eth_account import Account

from cluster.commands.loadtest.token import CREATION_CODE
from tests.cluster.free_port import free_port
from tests.conformance.blocks.load import Load
from tests.conformance.blocks.shown import fields, raw_transaction
from tests.system.clients.scene import SOMEBODY
from tests.system.clients.toolbox import KEYS, Toolbox, node_needed
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask
from tests.system.processes.running_cluster import RunningCluster

pytestmark = [pytest.mark.processes, node_needed]

KEY: Final = "0x" + KEYS[4].hex()
OWNER: Final = Account.from_key(KEY).address


def test_cast_pays_deploys_calls_and_looks_up(cluster: RunningCluster, toolbox: Toolbox) -> None:
    def cast(*arguments: str) -> str:
        return toolbox.foundry(cluster, "cast", *arguments)

    assert cast("chain-id") == "20803"
    before = int(cast("balance", SOMEBODY))
    paid = json.loads(cast("send", SOMEBODY, "--value", "1ether", "--private-key", KEY, "--json"))
    assert int(cast("balance", SOMEBODY)) - before == 10**18
    assert paid["transactionHash"] in cast("block", str(int(paid["blockNumber"], 16)), "--json")
    assert json.loads(cast("tx", paid["transactionHash"], "--json"))["from"] == OWNER.lower()
    creation = cast("send", "--private-key", KEY, "--json", "--create", "0x" + CREATION_CODE.hex())
    token = json.loads(creation)["contractAddress"]
    mint = ("mint(address[],uint256)", f"[{OWNER}]", "1000")
    assert int(cast("estimate", token, *mint, "--from", OWNER)) > 21_000
    cast("send", token, *mint, "--private-key", KEY)
    assert cast("call", token, "balanceOf(address)(uint256)", OWNER).split()[0] == "1000"
    logs = json.loads(cast("logs", "--address", token, "--from-block", "earliest", "--json"))
    assert len(logs) == 1
    assert int(cast("storage", token, "0"), 16) == 1_000
    assert json.loads(cast("proof", token, "0x0"))["storageProof"][0]["value"] == "0x3e8"


def test_forge_runs_a_script_on_the_chain(cluster: RunningCluster, toolbox: Toolbox) -> None:
    script = ("script", "Deploy", "--root", "forge", "--use", str(toolbox.folder / "solc.cjs"))
    sending = ("--rpc-url", cluster.url, "--broadcast", "--private-key", KEY)
    toolbox.foundry(cluster, "forge", *script, *sending)
    (record,) = (toolbox.folder / "forge" / "broadcast").glob("**/run-latest.json")
    receipts = json.loads(record.read_text())["receipts"]
    assert [receipt["status"] for receipt in receipts] == ["0x1"] * 3


def test_cast_runs_a_swap_that_depends_on_one_of_another_shard(
    cluster: RunningCluster, toolbox: Toolbox, market: Load
) -> None:
    shown = market.interleave_swaps()
    # In the order by shard, other swaps would come before this one, and it would get another price.
    index = next(one for place, one in enumerate(shown.order_by_shard) if place != one)
    receipt = shown.receipts[index]
    # Otherwise, cast asks the internet for the names of functions, and remembers the last test's chain.
    settings = {"FOUNDRY_OFFLINE": "true", "FOUNDRY_NO_STORAGE_CACHING": "true"}
    said = toolbox.foundry(cluster, "cast", "run", receipt["transactionHash"], **settings)
    price = receipt["logs"][-1]["data"]
    assert f"[Return] {price}" in said
    assert f"Gas used: {int(receipt['gasUsed'], 16)}" in said


def test_a_fork_in_anvil_gets_the_receipts_of_a_block_from_its_list(
    cluster: RunningCluster, toolbox: Toolbox, market: Load
) -> None:
    shown, port = market.interleave_swaps(), free_port()
    command = [toolbox.foundry_program("anvil"), "--port", str(port), "--fork-url", cluster.url]
    command += ["--fork-block-number", str(shown.number - 1), "--no-storage-caching"]
    anvil = subprocess.Popen([*command, "--no-mining", "--order", "fifo", "--silent"])
    try:
        fork = JsonRpc(f"http://127.0.0.1:{port}")
        for each in shown.transactions:
            ask(fork, "eth_sendRawTransaction", "0x" + raw_transaction(each).hex())
        fork.request("evm_mine")
        block = fork.request("eth_getBlockByNumber", hex(shown.number), False)
    finally:
        anvil.kill()
        anvil.wait()
    roots = "transactionsRoot receiptsRoot logsBloom #gasUsed"
    assert fields(block, roots) == fields(shown.block, roots)
