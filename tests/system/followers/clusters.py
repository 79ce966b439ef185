"""What the tests of this folder share."""

import contextlib
import json
import shlex
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster.configuration.genesis_file import DEVNET
from quarkparsec.crypto.keccak import keccak
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask, ask_all, pay, sign
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.wallet import rich, somebody

BOB = somebody("bob", 1).address


def cluster_in(folder, name, *flags, **options):
    """A cluster with one slave and a log of its own, which hasn't been started."""
    (folder / name).mkdir(exist_ok=True)
    return RunningCluster(folder / name / "data", "--slaves", "1", *flags, **options)


def follower_of(source, folder, *flags, name="follower"):
    """A cluster that follows `source`, with its genesis file. It hasn't been started."""
    genesis = source.data_dir / "genesis.json"
    return cluster_in(folder, name, "--genesis", str(genesis), "--follow", source.url, *flags)


def launcher_of(code):
    """A command that starts a cluster with the packages in another folder, for `installed`."""
    path = code / "launch"
    python = shlex.join([sys.executable, "-c", "from cluster.local.launcher import main; main()"])
    path.write_text(f'#!/bin/sh\ncd {shlex.quote(str(code))} && exec {python} "$@"\n')
    path.chmod(0o700)
    return path


def devnet_with(folder, **fields):
    """The flags for a devnet with two shards, that makes no empty blocks. None leaves a field out."""
    path = folder / "chain.json"
    quiet = {} if fields.get("heartbeat_ms") else {"heartbeat_ms": 0, "confirmations": 0}
    fields = json.loads(DEVNET.read_bytes()) | quiet | {"shard_count": 2} | fields
    path.write_text(json.dumps({name: each for name, each in fields.items() if each is not None}))
    return "--genesis", str(path)


def head_of(cluster):
    return int(ask(JsonRpc(cluster.url), "eth_blockNumber"), 16)


def network_of(cluster):
    return ask(JsonRpc(cluster.url), "qp_getCluster")["network"]


def log_of(cluster):
    return " ".join((cluster.data_dir.parent / "launcher.log").read_text().split())


def pay_at(cluster, times=1, value=1):
    """Pay Bob through a cluster, and wait for each receipt there."""
    for _ in range(times):
        pay(JsonRpc(cluster.url), rich(), BOB, value)


@contextlib.contextmanager
def paying(*clusters):
    """A wallet pays through each cluster, and sends again what a restart has lost. Yields their receipts so far."""
    receipts, is_over = [], threading.Event()

    def work(cluster, account):
        rpc, nonce = JsonRpc(cluster.url), 0
        while not is_over.wait(0.02):
            raw = sign(account, BOB, 1, nonce)
            with contextlib.suppress(Refused, NoAnswer):
                if receipt := rpc.request(
                    "eth_getTransactionReceipt", "0x" + keccak(bytes.fromhex(raw[2:])).hex()
                ):
                    receipts.append(receipt)
                    nonce += 1
                else:
                    rpc.request("eth_sendRawTransaction", raw)

    with ThreadPoolExecutor() as threads:
        wallets = [threads.submit(work, *each) for each in zip(clusters, ACCOUNTS, strict=False)]
        try:
            yield receipts
        finally:
            is_over.set()
    for each in wallets:
        each.result()


def wait_for_more(receipts):
    goal = len(receipts) + 8
    wait_for(lambda: len(receipts) >= goal, "the wallets get no receipts")


def check_kept(receipts, *clusters):
    queries = [("eth_getTransactionReceipt", [each["transactionHash"]]) for each in receipts]
    for cluster in clusters:
        assert ask_all(JsonRpc(cluster.url), queries) == receipts


def catch_up(follower, source):
    """Wait until a follower has the source's present block, with the same hash. Returns its number."""
    head = head_of(source)
    wait_for(lambda: head_of(follower) >= head, f"the follower never gets block {head}")
    ours, theirs = (
        ask(JsonRpc(each.url), "eth_getBlockByNumber", hex(head), False)
        for each in (follower, source)
    )
    assert ours == theirs
    return head


def succeeds(cluster, script, *arguments):
    """What a script prints, in one line."""
    code, said = Operator(cluster).run_script(script, *arguments)
    assert code == 0, said
    return " ".join(said.split())


def fails(cluster, script, *arguments):
    """What a script prints that must fail, in one line."""
    code, said = Operator(cluster).run_script(script, *arguments)
    assert code != 0, said
    return " ".join(said.split())


def run_script(name, *arguments):
    """The exit status of a script that needs no cluster, and what it prints."""
    command = [sys.executable, f"scripts/{name}.py", *map(str, arguments)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S)
    return done.returncode, " ".join((done.stdout + done.stderr).split())
