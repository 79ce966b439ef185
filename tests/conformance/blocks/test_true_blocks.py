"""A block is an Ethereum block: one plain EVM runs its list, and gets the receipts, the roots and the state.

A cluster grows from 1 to 8 shards under load, and changes its rules on the way. Some of its contracts are spread.
Only JSON-RPC is used. A seed gives the transactions, but not the blocks that they end up in. QUARKPARSEC_BLOCK_SEEDS
sets the number of chains, and QUARKPARSEC_BLOCK_ROUNDS the rounds of load between two events.
"""

import json
import re

import pytest

from tests.conformance.blocks import readers
from tests.conformance.blocks.plain_evm import PlainEvm
from tests.conformance.blocks.shown import Shown
from tests.conformance.blocks.spread_load import SpreadLoad, compile_libraries
from tests.conformance.oracles import oracles_needed
from tests.conformance.specification import Specification
from tests.patience import wait_for
from tests.plants import Symptom, expect
from tests.serializability.violation import Violation
from tests.settings import amount
from tests.system.clients.toolbox import node_needed
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.listener import listening
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.wallet import recipient, rich

pytestmark = [pytest.mark.processes, oracles_needed, node_needed]

ROUNDS = amount("BLOCK_ROUNDS", 1)
TRANSACTIONS = 32
"""Transactions that are sent at once."""

FIRST_RULES = {"fork": "cancun", "gasLimit": hex(30_000_000), "coinbase": "0x" + "c0" * 20}
EVENTS = (
    2,
    {"fork": "prague", "gasLimit": hex(2_000_000), "transactionGasLimit": hex(1_000_000)},
    4,
    {"fork": "osaka", "gasLimit": hex(20_000_000), "coinbase": "0x" + "c5" * 20},
    8,
)
"""Splits, and changes of rules. With the low gas limit, transactions are left over for later blocks."""


class Story:
    """Loads a cluster, lets the events happen, and remembers from which block each holds."""

    def __init__(self, cluster, seed, codes):
        self._operator = Operator(cluster)
        self.load = SpreadLoad(cluster.url, seed, codes)
        self._changes = [(0, FIRST_RULES | {"shards": 1})]
        self._last = 0

    def play(self):
        """Returns the number of the last block with a transaction."""
        self.load.set_up()
        for event in (*EVENTS, None):
            for _ in range(ROUNDS):
                self._send()
                self._settle()
            self._send()
            self._let_happen(event)
            self.load.walk_together()
            self._send()
            self._settle()
            self._operator.wait_until_swept()
        return self._last

    def rules(self, number):
        held = [change for since, change in self._changes if since <= number]
        return {name: value for change in held for name, value in change.items()}

    def _let_happen(self, event):
        if isinstance(event, int):
            self._changes.append((self._operator.reshard(event) + 1, {"shards": event}))
        elif event:
            since = int(self._operator.request("admin_changeRules", event)["atBlock"], 16)
            self._changes.append((since, event))

    def _send(self):
        self.load.send(TRANSACTIONS, delegations=self.rules(self._last)["fork"] != "cancun")

    def _settle(self):
        self._last = max(int(receipt["blockNumber"], 16) for receipt in self.load.settle())


def write_genesis(path, seed):
    genesis = json.loads((ROOT / "genesis" / "devnet.json").read_text())
    genesis |= {"shard_count": 1, "min_epoch_ms": 100, "shuffle": ("none", "seeded")[seed % 2]}
    genesis |= {"fork": FIRST_RULES["fork"], "coinbase": FIRST_RULES["coinbase"]}
    path.write_text(json.dumps(genesis | {"gas_limit": FIRST_RULES["gasLimit"]}))
    return str(path)


def check_that_the_load_was_hard(story, blocks):
    """Check that the load has met the hard cases. Without them, the test would prove little."""
    listed = [each for shown in blocks for each in shown.transactions]
    assert sorted(each["hash"] for each in listed) == sorted(story.load.sent)
    assert {each["type"] for each in listed} == {"0x0", "0x1", "0x2", "0x4"}
    assert {each["status"] for shown in blocks for each in shown.receipts} == {"0x0", "0x1"}
    walks = [each for shown in blocks for each in shown.receipts if story.load.is_walk(each)]
    assert {each["status"] for each in walks} == {"0x1"}
    mixed = [shown for shown in blocks if shown.is_interleaved]
    assert {story.rules(shown.number)["shards"] for shown in mixed} == {2, 4, 8}
    assert {story.rules(shown.number)["fork"] for shown in mixed} == {"cancun", "prague", "osaka"}
    assert any(len(set(shown.lanes)) == 3 for shown in mixed)
    assert any(not shown.transactions for shown in blocks[1:])


def check_that_faults_are_found(evm, steps):
    """Each is planted in the blocks one after the other, until it makes a difference."""
    mixed = [step for step in steps if step.shown.is_interleaved]

    def by_shard(step):
        evm.check(step, step.shown.order_by_shard)

    def with_another_gas_limit(step):
        block = step.shown.block | {"gasLimit": hex(2 * int(step.shown.block["gasLimit"], 16))}
        evm.check(step._replace(shown=step.shown._replace(block=block)))

    def with_another_balance(step):
        funder = step.before[recipient(rich())]
        richer = {recipient(rich()): funder._replace(balance=funder.balance + 1)}
        evm.check(step._replace(before=step.before | richer))

    # The order by shard always has other roots. It must also have other results in some block.
    assert any(re.match("the outcome|invalid", _violation(by_shard, step)) for step in mixed)
    expect(Symptom("the outcome of"), with_another_gas_limit, mixed)
    expect(Symptom("the state of"), with_another_balance, mixed)


def _violation(run, step):
    with pytest.raises(Violation) as found:
        run(step)
    return str(found.value)


def poll(rpc, filter_id, collected, count):
    collected += rpc.request("eth_getFilterChanges", filter_id)
    return len(collected) >= count


@pytest.fixture(scope="module")
def codes():
    return compile_libraries()


@pytest.mark.parametrize("seed", range(amount("BLOCK_SEEDS", 1)))
def test_a_plain_evm_gets_what_every_block_shows(seed, codes, tmp_path):
    genesis = write_genesis(tmp_path / "genesis.json", seed)
    with RunningCluster(tmp_path / "data", "--genesis", genesis) as cluster:
        rpc, story = JsonRpc(cluster.url), Story(cluster, seed, codes)
        with listening(cluster.url) as listener:
            (heard,) = listener.subscribe(("eth_subscribe", ["logs", {}]))
            filter_id, polled = rpc.request("eth_newFilter", {}), []
            last = story.play() + 1
            wait_for(lambda: int(rpc.request("eth_blockNumber"), 16) >= last, "no empty block")
            blocks = [Shown.read(rpc, number) for number in range(last + 1)]
            logs = [log for shown in blocks for log in shown.logs]
            wait_for(lambda: len(heard) >= len(logs), "the subscription misses logs")
            wait_for(lambda: poll(rpc, filter_id, polled, len(logs)), "the filter misses logs")
        assert heard == logs
        assert polled == logs
        check_that_the_load_was_hard(story, blocks)
        readers.check_nonces(blocks)
        readers.check_searches(rpc, blocks)
        of_a_key = JsonRpc(f"{cluster.url}/key/00000005")
        for shown in blocks:
            rules = story.rules(shown.number)
            right = [rules["coinbase"], hex(rules["shards"] * int(rules["gasLimit"], 16))]
            shown.expect("the rules", [shown.block["miner"], shown.block["gasLimit"]], right)
            readers.check_as_ethclient(shown)
            readers.check_lookups(rpc, shown)
            readers.check_lookups(of_a_key, shown)
        for shown in blocks[1:]:
            readers.check_traces(rpc, shown)
        with Specification(tmp_path) as specification:
            evm = PlainEvm(specification, rpc)
            steps = evm.follow(blocks, story.rules, [recipient(rich())])
            check_that_faults_are_found(evm, steps)
            for step in steps:
                evm.check_prestates(step)
