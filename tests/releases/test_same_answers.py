"""A gateway of this release answers as one of the last release does, byte for byte.

Both serve one chain, which keeps the old rules as long as it has an old process. First the slaves and masters are
old, and then new. Each time, the shards split and a contract is spread. Answers of the old slaves are asked for again
at the end, because both gateways would repeat a mistake of the new ones.

QUARKPARSEC_ANSWER_SEEDS adds chains with other contracts.
"""

import json
import os
import random
import re
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from types import SimpleNamespace

import pytest
import urllib3

from cluster.configuration.cluster_file import load_config
from quarkparsec.codec.quantities import data
from quarkparsec.versions import RELEASE
from tests.needs import skip_without_etcd
from tests.patience import PATIENCE_S, wait_for
from tests.releases.generated_calls import World
from tests.releases.last_release import LAST
from tests.settings import amount
from tests.system.followers.spreading import BRAKE
from tests.system.processes.json_rpc import UNAVAILABLE, JsonRpc
from tests.system.processes.mixed_cluster import MixedCluster
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask, ask_all
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = pytest.mark.processes

SLAVES, MASTERS = ([f"{kind}-{host}" for host in range(3)] for kind in ("slave", "master"))
REQUESTS = 40
"""The single requests of a round about each of its blocks."""
CONNECTIONS = 4
PASSING = re.compile(rb'"code":%d|\(timeout' % UNAVAILABLE)
"""The errors of a shard that is changing its leader, and of a busy machine."""

PREPARE = """
import sys
from pathlib import Path
from cluster.local.directory.layout import DataDirectory, Options
port = int(sys.argv[2])
DataDirectory(Path(sys.argv[1])).prepare(Options(Path(sys.argv[3]), None, 3, port, port + 1, 20, 3))
"""
"""This runs in the old release, so it has the names of that release."""


@pytest.fixture(scope="module", autouse=True)
def stored_ports():
    """This file opens no stored chain, and its cluster has free ports. So it needn't wait for the other files."""


def body_of(*requests):
    """Several requests make a batch."""
    calls = [
        {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
        for number, (method, params) in enumerate(requests)
    ]
    return json.dumps(calls if len(calls) > 1 else calls[0])


class Comparison:
    """Asks the old gateway-0 and the new gateway-1 the same."""

    def __init__(self, cluster, world, seed):
        self._world, self._dice = world, random.Random(seed)
        self._urls = cluster.urls[:2]
        self._rpcs = [JsonRpc(url) for url in self._urls]
        self._http = urllib3.PoolManager(maxsize=CONNECTIONS, timeout=PATIENCE_S, retries=False)
        self._sent = []
        self.lasting = {}
        """The old gateway's answers about earlier states, by request."""
        self.seen = Counter()
        """The single requests, by their method and by whether they have a result."""

    def send(self, transactions):
        """Send them through either gateway, and wait for their receipts."""
        rpc = self._dice.choice(self._rpcs)
        ask_all(rpc, [("eth_sendRawTransaction", [data(each.raw)]) for each in transactions])
        for each in transactions:
            receipt = wait_for(partial(self._receipt, rpc, each), "a transaction has no receipt")
            self._sent.append(receipt["transactionHash"])
        return receipt

    def round(self, stage, before_asking=lambda: None):
        """Change the state, and compare the answers about the new block, a recent one and any one.

        Returns nothing if blocks have kept coming, so that the answers about the latest one couldn't be compared.
        """
        self.send(self._world.transactions())
        world, head = self._world, self._common_head()
        before_asking()
        self._compare(stage, self._about_state(hex(head), is_head=True))
        for number in (head - 1, self._dice.randrange(head)):
            self.lasting |= self._compare(stage, self._about_state(hex(number), is_head=False))
        blocks = [hex(each) for each in (head, head - 1, self._dice.randrange(head))]
        hashes = self._sent[-8:] + self._dice.choices(self._sent, k=4)
        requests = [
            ("eth_getBlockByNumber", [each, full]) for each in blocks for full in (False, True)
        ]
        requests += [("eth_getBlockReceipts", [each]) for each in blocks]
        requests += [("eth_getTransactionReceipt", [each]) for each in hashes]
        requests += [("eth_getTransactionByHash", [each]) for each in hashes[::3]]
        mixed = [*requests[::3], *(world.call(each) for each in blocks * 3)]
        self._compare(stage, [*map(body_of, requests), body_of(*mixed)])
        return self._at_the_head(stage)

    def rounds_until(self, stage, is_over):
        """At least one round."""

        def once():
            self.round(stage)
            return is_over()

        wait_for(once, f"{stage} doesn't end", 0)

    def whole_round(self, stage):
        """A round on a chain that comes to rest, so that the latest block is sure to be compared."""
        if not self.round(stage):
            wait_for(partial(self._at_the_head, stage), f"{stage}, the chain never rests", 0)

    def repeat(self, lasting):
        """Both gateways still give these answers."""
        for body, old, new in self._ask_both(list(lasting)):
            assert new == old == lasting[body], f"an answer has changed: {body}"

    def places(self):
        """How many calls the new gateway has had run in each place."""
        metrics = self._http.request("GET", f"{self._urls[1]}/metrics").data.decode()
        found = re.findall(
            r'^quarkparsec_calls_total\{place="(\w+)",process="gateway-1"\} (\S+)',
            metrics,
            re.MULTILINE,
        )
        return Counter({place: float(count) for place, count in found})

    def places_once_loaded(self):
        """Nothing until the new gateway has loaded its EVM, for it leaves all calls to sandboxes meanwhile."""
        self._compare("loading the EVM", [body_of(self._world.call("0x1"))])
        return (places := self.places())["gateway"] and places

    def _about_state(self, block, *, is_head):
        request = partial(self._world.request, block, is_head=is_head)
        batches = [request() for _ in range(8)], [self._world.call(block) for _ in range(12)]
        return [
            *(body_of(request()) for _ in range(REQUESTS)),
            *(body_of(*each) for each in batches),
        ]

    def _at_the_head(self, stage):
        """Compare requests that name no number. Returns nothing unless both gateways have stayed at one block."""
        world = self._world
        requests = [world.fill() for _ in range(12)] + [world.call("pending") for _ in range(4)]
        requests += [("eth_getBlockByNumber", ["latest", False]), ("eth_blockNumber", [])]
        bodies = [*map(body_of, requests), *self._about_state("latest", is_head=True)]
        before = self._heads()
        answers = self._ask_both(bodies)
        return len({*before, *self._heads()}) == 1 and self._check(stage, answers)

    def _compare(self, stage, bodies):
        return self._check(stage, self._ask_both(bodies))

    def _check(self, stage, answers):
        for body, old, new in answers:
            assert new == old, f"{stage}, the gateways differ: {body}\nold: {old}\nnew: {new}"
            if body.startswith("{"):
                self.seen[json.loads(body)["method"], "result" in json.loads(old)] += 1
        return {body: old for body, old, _ in answers}

    def _ask_both(self, bodies):
        def both(body):
            for _ in range(5):  # a slow machine leaves the reason out of a receipt
                old, new = (self._post(url, body) for url in self._urls)
                if old.count(b"revertReason") == new.count(b"revertReason"):
                    break
            return body, old, new

        with ThreadPoolExecutor(CONNECTIONS) as threads:
            return list(threads.map(both, bodies))

    def _post(self, url, body):
        def attempt():
            headers = {"Content-Type": "application/json"}
            answer = self._http.request("POST", url, body=body, headers=headers).data
            return not PASSING.search(answer) and answer

        return wait_for(attempt, f"{url} stays unavailable for {body}")

    def _heads(self):
        return [int(ask(rpc, "eth_blockNumber"), 16) for rpc in self._rpcs]

    def _common_head(self):
        """A block that both gateways have, with all transactions so far."""
        head = max(self._heads())
        wait_for(lambda: min(self._heads()) >= head, "a gateway stays behind", 0.01)
        return head

    def _receipt(self, rpc, transaction):
        receipt = ask(rpc, "eth_getTransactionReceipt", data(transaction.hash))
        if receipt is None:  # a failover may have lost it
            ask(rpc, "eth_sendRawTransaction", data(transaction.raw))
        return receipt


def prepared(folder, old_code, world):
    """A data directory of the old release, with one shard. Its chain makes no empty blocks."""
    genesis = json.loads((old_code / "genesis" / "devnet.json").read_text())
    genesis |= {"shard_count": 1, "heartbeat_ms": 0, "confirmations": 0, "live_spreading": True}
    (folder / "genesis.json").write_text(json.dumps(genesis | {"alloc": world.alloc}))
    arguments = folder / "data", str(RunningCluster(folder).port), folder / "genesis.json"
    subprocess.run([sys.executable, "-c", PREPARE, *arguments], cwd=old_code, check=True)
    return MixedCluster(folder / "data")


def lua_token():
    command = [sys.executable, "scripts/compile_lua.py", "scripts/examples/token.lua"]
    return bytes.fromhex(json.loads(subprocess.check_output(command, cwd=ROOT))["bytecode"][2:])


def operator_of(cluster):
    port = load_config(cluster.directory.config).gateways[0].admin.port
    return Operator(SimpleNamespace(data_dir=cluster.directory.path, admin_port=port))


def split(comparison, operator, slaves):
    def double():
        operator.reshard(2 * operator.shard_count())
        operator.wait_until_swept()

    with ThreadPoolExecutor(1) as thread:
        doubling = thread.submit(double)
        comparison.rounds_until(f"a split of {slaves}", doubling.done)
        doubling.result()
    comparison.round(f"after a split of {slaves}")


def spread(comparison, cluster, contract, brake, slaves):
    """The master pauses in each stage, as long as `brake` with that suffix exists."""

    def has_reached(stage):
        now = ask(JsonRpc(cluster.urls[0]), "qp_getCluster")["spreading"]["current"]
        return (now and int(now["percent"], 16) >= 30 and now["stage"]) == stage

    files = {stage: brake.with_name(f"{brake.name}.{stage}") for stage in ("copying", "clearing")}
    for file in files.values():
        file.touch()
    operator_of(cluster).request("admin_spreadContract", data(contract))
    for stage, file in files.items():
        comparison.rounds_until(f"{stage} on {slaves}", partial(has_reached, stage))
        file.unlink()
    wait_for(partial(has_reached, None), "the spreading doesn't end")
    comparison.whole_round(f"after spreading on {slaves}")


@pytest.mark.parametrize("seed", range(amount("ANSWER_SEEDS", 1)))
def test_the_gateways_of_both_releases_answer_alike(tmp_path, monkeypatch, last_code, seed):
    skip_without_etcd()
    world, brake = World(seed), tmp_path / "sitecustomize.py"
    releases = dict.fromkeys([*SLAVES, *MASTERS, "gateway-0"], LAST) | {"gateway-1": RELEASE}
    with closing(prepared(tmp_path, last_code, world)) as cluster:
        brake.write_text(BRAKE)

        def start(name):
            with monkeypatch.context() as patch:
                if name in MASTERS:  # the dot is the folder of the process's release
                    patch.setenv("PYTHONPATH", f"{tmp_path}{os.pathsep}.")
                cluster.start(name, ROOT if releases.get(name) == RELEASE else last_code)

        for name in cluster.arguments.keys() - {"gateway-2"}:
            start(name)
        creation = world.lua_creation(lua_token())
        cluster.until_running(releases)
        comparison, operator = Comparison(cluster, world, seed), operator_of(cluster)
        assert comparison.send([creation])["status"] == "0x1"
        comparison.whole_round("one old shard")
        split(comparison, operator, "old slaves")
        spread(comparison, cluster, world.large[0], brake, "old slaves")
        of_old_slaves = dict(comparison.lasting)

        for names in zip(SLAVES, MASTERS, strict=True):
            for name in names:
                cluster.stop(name)
                releases[name] = RELEASE
                start(name)
            cluster.until_running(releases)
            comparison.round(f"after the upgrade of {names}")
        before = wait_for(comparison.places_once_loaded, "the new gateway runs no call itself")
        split(comparison, operator, "new slaves")
        spread(comparison, cluster, world.large[1], brake, "new slaves")

        lost = cluster.running[operator.holders()[0]]
        comparison.round("the loss of a slave", before_asking=lost.kill)
        comparison.whole_round("after the loss of a slave")
        comparison.repeat(of_old_slaves)
        places = comparison.places() - before
        assert places["gateway"] > places["sandbox"]

    for method in ("eth_call", "eth_estimateGas", "eth_createAccessList", "eth_fillTransaction"):
        assert comparison.seen[method, True] > comparison.seen[method, False], method
    assert comparison.seen["eth_call", False]
