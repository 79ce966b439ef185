"""Every reader of blocks shows what anvil does, on a contended chain with sums, spreading and a split.

anvil mines the same transactions in the same order. A seed gives the transactions, but not the blocks that they end
up in. QUARKPARSEC_ANVIL_CHAINS sets the number of chains.
"""

import json

import pytest

from cluster.commands.auditing.opening import opened
from quarkparsec.chain.genesis.accounts import write_contract
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.copies import account_of
from tests.conformance.blocks import readers
from tests.conformance.blocks.contention import AUTHORITIES, SPREAD_LATER, Contention
from tests.conformance.blocks.shown import Shown
from tests.patience import wait_for
from tests.settings import amount
from tests.simulation.wallet import CHAIN_ID
from tests.system.clients.differential.anvil_chain import AnvilChain
from tests.system.clients.differential.nodes import anvil_node
from tests.system.clients.toolbox import node_needed
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask, ask_all
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = [pytest.mark.processes, node_needed]

ROUNDS = 2
"""Before the split, and as many after it. More follow if none of them has run by sums."""
ROUNDS_MAX = 20
TRANSACTIONS = 60
"""Transactions that are sent at once."""
COINBASE = "0x" + "c0" * 20
ANVIL_FLAGS = f"--chain-id {CHAIN_ID} --hardfork prague --no-mining --order fifo --steps-tracing"


def write_genesis(path, alloc):
    genesis = json.loads((ROOT / "genesis" / "devnet.json").read_text())
    genesis |= {"fork": "prague", "shard_count": 2, "min_epoch_ms": 200, "live_spreading": True}
    path.write_text(json.dumps(genesis | {"alloc": alloc, "coinbase": COINBASE, "well_known": {}}))
    return str(path)


def play_round(rpc, load):
    """Returns the numbers of the blocks with its transactions."""

    def nonce_of(recipient):
        return int(ask(rpc, "eth_getTransactionCount", "0x" + recipient.hex(), "latest"), 16)

    def receipt_of(transaction):
        receipt = ask(rpc, "eth_getTransactionReceipt", "0x" + transaction.hash.hex())
        if receipt is None:  # the split may have lost it
            ask_all(rpc, [sending(transaction)])
        return receipt

    def sending(transaction):
        return "eth_sendRawTransaction", ["0x" + transaction.raw.hex()]

    sent = load.transactions(TRANSACTIONS, nonce_of)
    ask_all(rpc, [*map(sending, sent)])
    receipts = [wait_for(lambda each=each: receipt_of(each), "no receipt") for each in sent]
    return {int(receipt["blockNumber"], 16) for receipt in receipts}


def has_sums(data_dir, numbers):
    """Whether one of these blocks has borrowed a delegated account without its code, which only legs by sums do."""
    authorities = {wallet.recipient for wallet in AUTHORITIES}
    with opened(data_dir) as databases:
        stores = [store for replicas in databases.shards.values() for store in replicas.values()]
        blocks = [BlockStore(store).block(number) for store in stores for number in numbers]
    return any(
        copy.recipient in authorities and account_of(copy).has_code and not copy.code
        for block in filter(None, blocks)
        for leg in block.legs.calls
        for copy in leg.borrowed
        if copy.account
    )


def play_with_sums(cluster, load):
    """Returns the number of the last block with a transaction."""
    numbers = set()
    for count in range(1, ROUNDS_MAX):
        numbers |= play_round(JsonRpc(cluster.url), load)
        if count >= ROUNDS and has_sums(cluster.data_dir, numbers):
            return max(numbers)
    pytest.fail("no call has run by sums")


def succeed(operator, *command):
    status, said = operator.run_script(*command)
    assert status == 0, said


@pytest.mark.parametrize("seed", range(1, 1 + amount("ANVIL_CHAINS", 1)))
def test_every_reader_shows_what_anvil_does(seed, toolbox, tmp_path):
    load, spread = Contention(seed), "0x" + SPREAD_LATER.hex()
    alloc = {"0x" + name.hex(): write_contract(entry) for name, entry in load.alloc.items()}
    alloc[COINBASE] = {"balance": "0x1"}
    genesis, export = write_genesis(tmp_path / "genesis.json", alloc), tmp_path / "export.json"
    with (
        RunningCluster(tmp_path / "data", "--genesis", genesis) as cluster,
        anvil_node(toolbox, *ANVIL_FLAGS.split()) as url,
    ):
        rpc, operator = JsonRpc(cluster.url), Operator(cluster)
        play_round(rpc, load)
        operator.request("admin_spreadContract", spread)
        before_split = play_with_sums(cluster, load)
        wait_for(lambda: ask(rpc, "qp_getSpreading", spread) == "storage", "it isn't spread")
        operator.reshard(4)
        last = play_with_sums(cluster, load)
        operator.wait_until_swept()
        flags = "--block", str(before_split), "--format", "geth", "--output", str(export)
        succeed(operator, "export-genesis", *flags)
        succeed(operator, "audit", "--all")
        succeed(operator, "audit", "--epoch", str(before_split))
        succeed(
            operator, "verify", "--account", spread, "--slot", "0", "--block", str(before_split)
        )

        blocks = [Shown.read(rpc, number) for number in range(last + 1)]
        readers.check_searches(rpc, blocks)
        anvil = AnvilChain(JsonRpc(url), rpc, alloc)
        for shown in (shown for shown in blocks if shown.transactions):
            readers.check_is_true(shown)
            readers.check_lookups(rpc, shown)
            readers.check_traces(rpc, shown)
            anvil.check_block(shown)
            if shown.number == before_split:
                anvil.check_export(json.loads(export.read_text())["alloc"])
