"""A cluster of the last release is upgraded under load, one process at a time.

The old processes run that release's own code, from git. QUARKPARSEC_UPGRADE_ORDERS adds random orders.
"""

import random
import re
import subprocess
import sys
from contextlib import closing, contextmanager
from types import SimpleNamespace

import pytest

from cluster.configuration.cluster_file import load_config
from cluster.disk.checkpoint import is_database
from cluster.runtime.exit_status import INCOMPATIBLE
from quarkparsec.chain.rules import LATEST_REVISION
from quarkparsec.codec.quantities import data
from quarkparsec.root.load.leg_plan import SUMMED_CALLS_MIN
from quarkparsec.versions import DATA_FORMAT, RELEASE
from tests.cluster.one_loop import BOB, KEYS, transfer
from tests.conformance.blocks import readers
from tests.conformance.blocks.load import Load
from tests.conformance.blocks.shown import Shown
from tests.needs import skip_without_etcd
from tests.patience import PATIENCE_S, wait_for
from tests.releases.last_release import LAST, LAUNCH, PROTOCOLS, REVISIONS
from tests.releases.old_answers import holds
from tests.settings import amount
from tests.system.faults.killing import check_books
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.mixed_cluster import MixedCluster, rows
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = pytest.mark.processes

KINDS = ("slave", "master", "gateway")
NAMES = [f"{kind}-{host}" for kind in KINDS for host in range(3)]
TRANSACTIONS = 8
PAUSE_S = 0.4
"""Between two batches, so that the load leaves time for starting a process."""
CHANGE = {"gasLimit": hex(20_000_000)}

PREPARE = """
import sys
from pathlib import Path
from cluster.local.directory.layout import DataDirectory, Options
port = int(sys.argv[2])
DataDirectory(Path(sys.argv[1])).prepare(Options(None, None, 3, port, port + 1, 100, 3))
"""
"""This runs in the old release, so it has the names of that release."""


@contextmanager
def cluster_of(release, old_code, tmp_path):
    """Three replicas of an old release, in a data directory that it has made."""
    skip_without_etcd()
    data_dir, port = tmp_path / "data", RunningCluster(tmp_path).port
    subprocess.run([sys.executable, "-c", PREPARE, data_dir, str(port)], cwd=old_code, check=True)
    with closing(MixedCluster(data_dir)) as mixed:
        for name in mixed.arguments:
            mixed.start(name, old_code)
        mixed.until_running(dict.fromkeys(NAMES, release))
        yield mixed


class Upgrade:
    """Replaces processes, and keeps the blocks as they were shown meanwhile."""

    def __init__(self, cluster, old, seed):
        self._cluster, self._old = cluster, old
        self.releases = dict.fromkeys(NAMES, old)
        self.load = Load(cluster.urls[0], seed)
        self.receipts = self.load.set_up()
        gapped = [data(transfer(key, BOB, nonce=10**6)) for key in KEYS]
        self._waiting = [ask(self.load.rpc, "eth_sendRawTransaction", each) for each in gapped]
        self.blocks = []
        self.mixtures = set()
        """Each has the release of the leading master, and the kind and release of another process."""

    def replace(self, name, release=RELEASE, code=ROOT):
        self.load.rpc = JsonRpc(self._cluster.urls[name == "gateway-0"])
        self.read_blocks()
        self.load.send(TRANSACTIONS, delegations=True)
        self._cluster.stop(name)
        self._cluster.start(name, code)
        self.releases[name] = release
        self.work_until(lambda: self._cluster.is_running(self.releases))
        for each in self._waiting:
            assert ask(self.load.rpc, "eth_getTransactionByHash", each), f"lost with {name}"

    def replace_all_but_one(self, seed):
        """Both releases work together meanwhile. Returns the name of the last old process."""
        old = self._old
        *first, last = order_of(seed, self._cluster.view()["master"])
        for name in first:
            self.replace(name)
            self.note_mixture()
            self.call_between_releases()
        if not seed:  # a slave that was restarted leads again only after a while
            self.work_until(self.call_between_releases)
        wanted = {(a, kind, b) for a, b in ((old, RELEASE), (RELEASE, old)) for kind in KINDS}
        assert seed or wanted - self.mixtures <= {(RELEASE, "master", old)}
        return last

    def go_back_and_forth(self, names, old_code):
        """Return some upgraded processes to the old release, and then upgrade them again."""
        for name in sorted(names):
            self.replace(name, self._old, old_code)
        for name in sorted(names):
            self.replace(name)

    def finish(self):
        """Send a last load, and read all blocks."""
        self.load.call_across(4)
        self.load.send(6 * TRANSACTIONS, delegations=True)
        self.receipts += self.load.settle()
        self.read_blocks()

    def work_until(self, is_done):
        """Keep transactions under way. Returns what `is_done` has found."""

        def work():
            self.receipts += self.load.settle()
            self.load.send(TRANSACTIONS, delegations=True)
            return is_done()

        return wait_for(work, f"the upgrade is stuck at {self.releases}", PAUSE_S)

    def call_between_releases(self):
        """Call contracts from each shard in each other one. Returns whether both releases have led meanwhile."""
        leaders = self._leaders()
        if {self.releases[slave] for slave, _ in leaders} != {self._old, RELEASE}:
            return False
        # Many waiting calls run by sums, in any shard. Only the few that follow them are sure to take tickets.
        self.load.send(4 * TRANSACTIONS)
        self.receipts += self.load.settle()
        calls = self.load.call_across(len(leaders))
        assert len(calls) < SUMMED_CALLS_MIN
        self.receipts += self.load.settle()
        for each, (home, there) in calls.items():
            assert ask(self.load.rpc, "eth_getTransactionReceipt", each)["status"] == "0x1"
            legs = ask(self.load.rpc, "qp_getTicket", each)["legs"]
            kinds = {int(leg["shardId"], 16): leg["kind"] for leg in legs}
            # The calls of several homes share a ticket, which shows the legs of all.
            assert kinds == dict.fromkeys((home, *kinds), "writeSet") | {there: "call"}
        return self._leaders() == leaders

    def _leaders(self):
        shards = ask(self.load.rpc, "qp_getCluster")["shards"]
        return [(shard["slave"], shard["term"]) for shard in shards]

    def read_blocks(self):
        """Ask an old gateway, as long as there is one."""
        number = next(iter(self._gateways(self._old)), 0)
        rpc = JsonRpc(self._cluster.urls[number])
        head = int(ask(rpc, "eth_blockNumber"), 16)
        self.blocks += [Shown.read(rpc, each) for each in range(len(self.blocks), head + 1)]

    def note_mixture(self):
        leader = self._cluster.view()["master"]
        self.mixtures |= {(self.releases[leader], n[:-2], r) for n, r in self.releases.items()}

    def operator(self, number):
        directory = self._cluster.directory
        port = load_config(directory.config).gateways[number].admin.port
        return Operator(SimpleNamespace(data_dir=directory.path, admin_port=port))

    def _gateways(self, release):
        return [number for number in range(3) if self.releases[f"gateway-{number}"] == release]


def order_of(seed, leader):
    """With seed 0, an old master leads new processes, and then a new master leads old ones."""
    if seed:
        return random.Random(seed).sample(NAMES, len(NAMES))
    masters = sorted((name for name in NAMES if "master" in name), key=leader.__eq__)
    return ["slave-0", "gateway-0", *masters, "slave-1", "gateway-1", "gateway-2", "slave-2"]


def log_of(cluster, pattern):
    return "".join(path.read_text() for path in cluster.directory.logs.glob(f"{pattern}.log"))


def switches(cluster):
    """The first block of the new revision, as often as a master has logged it."""
    said = re.findall(
        rf"from block (\d+) on, the chain has revision {LATEST_REVISION} of the rules",
        log_of(cluster, "master-*"),
    )
    return list(map(int, said))


def check_blocks(upgrade, rpc, old, switch):
    """What was shown stays, and the revision rises once, at block `switch`."""
    queries = [("eth_getTransactionReceipt", [each]) for each in upgrade.load.sent]
    assert holds(upgrade.receipts, rpc.request_all(queries))
    for was in upgrade.blocks:
        assert holds(list(was), list(Shown.read(rpc, was.number)))
    rules = rpc.request_all([("qp_getRules", [hex(each.number)]) for each in upgrade.blocks])
    after = upgrade.blocks[switch:]
    before = [0] + [REVISIONS[old]] * (switch - 1)
    assert [int(each["revision"], 16) for each in rules] == before + [LATEST_REVISION] * len(after)
    assert any(shown.is_interleaved for shown in after)
    for shown in upgrade.blocks[1:]:
        readers.check_is_true(shown)
    for shown in after:
        readers.check_lookups(rpc, shown)
    readers.check_searches(rpc, upgrade.blocks)


def check_that_old_processes_are_refused(cluster, old, old_code):
    cluster.stop("gateway-2")
    cluster.start("gateway-2", old_code)
    refusal = f"this process release {old} with protocol version {PROTOCOLS[old]}. "
    refusal += "They can't work together: upgrade this"
    wait_for(lambda: refusal in log_of(cluster, "gateway-2"), "the old gateway doesn't say why")


def check_that_the_old_release_leaves_the_data_alone(cluster, old, old_code):
    data_dir = cluster.directory.path
    databases = [
        path for path in (*data_dir.glob("*"), *data_dir.glob("*/*")) if is_database(path)
    ]
    assert len(databases) == 3 + 3 * 4
    before = list(map(rows, databases))
    gateway = load_config(cluster.directory.config).gateways[0]
    command = [sys.executable, "-c", LAUNCH, "--data-dir", data_dir]
    command += ["--rpc-port", str(gateway.port), "--admin-port", str(gateway.admin.port)]
    ended = subprocess.run(
        command, cwd=old_code, capture_output=True, text=True, timeout=PATIENCE_S
    )
    assert ended.returncode == INCOMPATIBLE, ended.stdout + ended.stderr
    refusal = f"has data format {DATA_FORMAT}, from a newer release; release {old} reads only"
    assert refusal in ended.stderr
    assert list(map(rows, databases)) == before


@pytest.mark.parametrize("seed", range(amount("UPGRADE_ORDERS", 1)))
def test_the_last_release_is_upgraded_under_load(tmp_path, last_code, seed):
    old, old_code = LAST, last_code
    with cluster_of(old, old_code, tmp_path) as cluster:
        upgrade = Upgrade(cluster, old, seed)
        last = upgrade.replace_all_but_one(seed)
        upgrade.operator(0).request("admin_changeRules", CHANGE)
        # Until the last process is new, the others can go back.
        upgrade.go_back_and_forth({"slave-0", cluster.view()["master"]} - {last}, old_code)
        assert switches(cluster) == []
        upgrade.replace(last)
        (switch,) = upgrade.work_until(lambda: switches(cluster))
        assert switch >= len(upgrade.blocks)
        upgrade.finish()
        check_blocks(upgrade, JsonRpc(cluster.urls[0]), old, switch)
        check_that_old_processes_are_refused(cluster, old, old_code)
    check_that_the_old_release_leaves_the_data_alone(cluster, old, old_code)
    check_books(cluster.directory.path, whole=True)
