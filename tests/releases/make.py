"""Writes the stored chains of this commit, with their answers: a stopped chain, a backup of it, a development chain,
a chain with members, and a chain in the middle of spreading a contract, with its backups.

    PYTHONPATH=scripts python -m tests.releases.make [--small] [FOLDER]

With --small, it writes only one short chain with the latest rules, for a data format that isn't released yet.

The first chain has blocks whose shards interleave, calls with several transactions, spread contracts, a
factory's children at their homes, a split, a base fee that follows time, and changes of rules, also one to come.
"""

import json
import subprocess
import sys
import tarfile
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path

from quarkparsec.chain.permissions.roles import MINTER
from quarkparsec.root.members.certificates import CHECKPOINT_BLOCKS
from quarkparsec.state.spreading import SENDER_LIST
from quarkparsec.types import home_key
from tests.conformance.blocks.load import HISTORY, Load
from tests.conformance.blocks.shown import Shown
from tests.patience import wait_for
from tests.releases.old_answers import script
from tests.releases.stored import FOLDER, MINT_FOR_PERMIT2
from tests.system.backups.steps import new_key, until_backup, until_stored
from tests.system.followers.clusters import devnet_with, head_of, pay_at, succeeds
from tests.system.followers.factories import Dapp
from tests.system.followers.members import KEYS, approve, give_key, listed, until_finalized
from tests.system.followers.spreading import (
    HOLDERS,
    OTHERS,
    SLOTS,
    Token,
    has_reached,
    launcher_with_brake,
)
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import pay, sign
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.wallet import rich, somebody

PORT = 19_460
"""The ports between the processes follow from it, and are stored."""
TRANSACTIONS = 30
BUSY_TRANSACTIONS = 120
"""Enough for blocks whose calls run by sums."""
HOLDING = {
    "fork": "osaka",
    "gasLimit": hex(20_000_000),
    "coinbase": "0x" + "c5" * 20,
    "collectBaseFee": True,
}
UPCOMING = {
    "gasLimit": hex(25_000_000),
    "coinbase": "0x" + "c6" * 20,
    "fixedBaseFee": hex(2 * 10**9),
}
LISTS = {
    "codeSizeLimit": hex(30_000),
    "deployers": ["0x" + "de" * 20],
    "deniedSenders": ["0x" + "dd" * 20],
    "minBaseFee": hex(10**9),
}
"""Rules that hold for the last few transactions."""
SENDERS = f"0x{SENDER_LIST.hex()}"
SET_ENABLED, READ_ROLE = "0x0aaf7043", "0xeb54dae1"
"""The selectors of `setEnabled(address)` and `readAllowList(address)` in that list of roles."""
BLOCKS_AHEAD = 30
"""More than the chain makes before it stops."""
OF_A_TRANSACTION = (
    "eth_getTransactionByHash",
    "eth_getTransactionReceipt",
    "qp_getTransactionStatus",
    "qp_getTicket",
)


def write_genesis(path):
    genesis = json.loads((ROOT / "genesis" / "devnet.json").read_text())
    genesis |= {"fork": "prague", "shard_count": 2, "min_epoch_ms": 100, "heartbeat_ms": 0}
    genesis |= {"confirmations": 0, "children_at_home": True}
    path.write_text(json.dumps(genesis))
    return str(path)


def live(cluster):
    """Let the chain have its history. Returns the change that is still to come."""
    operator, load = Operator(cluster), Load(cluster.url, 0, spreads=True)
    load.set_up()
    for event in (("admin_reshard", 4), ("admin_changeRules", HOLDING)):
        load.send(TRANSACTIONS, delegations=True)
        operator.request(*event)
        load.send(TRANSACTIONS, delegations=True)
        load.settle()
        operator.wait_until_swept()
    load.interleave_swaps()
    dapp = Dapp(cluster)
    for child in dapp.create(4):
        dapp.call(child)
        assert dapp.key_of(child) == home_key(child)
    operator.request("admin_changeRules", LISTS)
    for shard in range(4):
        pay(JsonRpc(cluster.url), rich(), somebody("paid under lists", shard).address, 1)
    upcoming = UPCOMING | {"atBlock": hex(int(cluster.rpc("eth_blockNumber"), 16) + BLOCKS_AHEAD)}
    operator.request("admin_changeRules", upcoming)
    return upcoming


def questions(rpc, *, is_interleaved):
    """Return requests whose answers must never change. Fails unless some transactions share a leg.

    `is_interleaved`: whether a block must list the transactions of several shards in turn.
    """
    head = rpc.request("eth_blockNumber")
    blocks = [Shown.read(rpc, number) for number in range(int(head, 16) + 1)]
    assert not is_interleaved or any(shown.is_interleaved for shown in blocks)
    hashes = [sent["hash"] for shown in blocks for sent in shown.transactions]
    tickets = Counter(rpc.request("qp_getTicket", sent)["ticket"] for sent in hashes)
    assert any(ticket and count > 1 for ticket, count in tickets.items()), (
        "no transactions share a leg"
    )
    asked = [("eth_chainId", []), ("eth_getLogs", [{"fromBlock": "0x0", "toBlock": head}])]
    accounts = {"0x" + HISTORY.hex()}
    for shown in blocks:
        number = shown.block["number"]
        asked += [("eth_getBlockByNumber", [number, True])]
        asked += [(method, [number]) for method in ("eth_getBlockReceipts", "debug_getRawBlock")]
        shards = sorted({status["shardId"] for status in shown.statuses})
        asked += [("qp_getShardBlock", [shard, number]) for shard in shards]
        asked += [("eth_getStorageAt", ["0x" + HISTORY.hex(), number, head])]
        for each in shown.transactions:
            asked += [(method, [each["hash"]]) for method in OF_A_TRANSACTION]
            accounts |= {each["from"], each["to"] or each["from"], shown.block["miner"]}
        if shown.transactions:
            asked += [("debug_traceBlockByNumber", [number, {"tracer": "callTracer"}])]
    for account in sorted(accounts):
        reads = "eth_getBalance", "eth_getTransactionCount", "eth_getCode"
        asked += [(method, [account, head]) for method in reads]
        asked += [("eth_getStorageAt", [account, "0x0", head])]
    return asked


def answers(cluster, commit, more_questions=(), *, is_interleaved=True):
    rpc = JsonRpc(cluster.url)
    asked = [*questions(rpc, is_interleaved=is_interleaved), *more_questions]
    return {
        "commit": commit,
        "client": rpc.request("web3_clientVersion"),
        "options": [],
        "calls": [
            {"method": method, "params": params, "answer": {"result": result}}
            for (method, params), result in zip(asked, rpc.request_all(asked), strict=True)
        ],
        "payment": next_payment(rpc),
    }


def calls_of(rpc, *asked):
    """Requests, each a method and its parameters, with their answers."""
    return [
        {"method": method, "params": params, "answer": {"result": rpc.request(method, *params)}}
        for method, *params in asked
    ]


def next_payment(rpc):
    """A payment that is signed, but not sent."""
    to = somebody("paid after reopening", 1).address
    nonce = int(rpc.request("eth_getTransactionCount", rich().address, "latest"), 16)
    return {"raw": sign(rich(), to, 4_242, nonce), "to": to, "value": hex(4_242)}


def members_answers(cluster, commit):
    """Let a chain with members give a role, split, mint, and change its rules and members. Returns what it says."""
    rpc, customer = JsonRpc(cluster.url), somebody("customer", 1).address[2:].rjust(64, "0")
    for label in "ab":
        give_key(cluster, label)
    wait_for(
        lambda: len(rpc.request("qp_exchangeLandmarkSignatures")["signatures"]) > 1,
        "no landmarks are certified",
    )
    until_finalized(cluster)
    succeeds(
        cluster, "send", "--devnet-account", "0", "--to", SENDERS, "--data", SET_ENABLED + customer
    )
    Operator(cluster).request("admin_reshard", 4)
    approve(
        cluster,
        "ab",
        "--add-member",
        f"d={KEYS['d'].address}",
        "--remove-member",
        "c",
        f"--approver=b={KEYS['c'].address}",
    )
    denied = (f"--deny-sender={0xDD00 + each:#042x}" for each in range(20))
    approve(
        cluster, "ad", "--gas-limit", "40000000", "--reserve-refills=1", "--expires=1h", *denied
    )
    assert (cluster.data_dir.parent / "proposal-summary.txt").exists()
    sending = "send", "--devnet-account", "0", "--to", f"0x{MINTER.hex()}"
    succeeds(cluster, *sending, "--value", "1ether")
    succeeds(cluster, *sending, "--data", MINT_FOR_PERMIT2)
    pay_at(cluster)
    Operator(cluster).wait_until_swept()
    head = until_finalized(cluster)
    role = "eth_call", {"to": SENDERS, "data": READ_ROLE + customer}, hex(head)
    assert int(rpc.request(*role), 16) == 1
    asked = [role, ("qp_getMemberChanges", "0x0"), ("qp_getCertificate", hex(head))]
    for number in map(hex, range(CHECKPOINT_BLOCKS, head + 1)):
        asked += [
            (method, number)
            for method in ("qp_getRules", "debug_getRawBlock", "eth_getBlockReceipts")
        ]
    calls = calls_of(rpc, *asked)
    assert head_of(cluster) == head
    return {
        "commit": commit,
        "options": [],
        "calls": calls,
        "payment": next_payment(rpc),
        "certifies": True,
        "held keys": "ab",
    }


def development_answers(cluster, commit):
    """Let a development chain have its history, and return what it says about it."""
    rpc = JsonRpc(cluster.url)
    strangers = [somebody("changed", shard).address for shard in range(4)]
    recorded = partial(calls_of, rpc)

    def balances():
        return recorded(*(("eth_getBalance", each, "latest") for each in strangers))

    sent = [rpc.request("eth_sendTransaction", {"to": each, "value": "0x7"}) for each in strangers]
    rpc.request("hardhat_setBalance", strangers[0], "0x11")
    rpc.request("hardhat_mine", hex(10**6), "0xc")
    rpc.request("hardhat_setBalance", strangers[1], "0x12")
    snapshot, then = rpc.request("evm_snapshot"), balances()
    rpc.request("hardhat_setBalance", strangers[2], "0x13")
    numbers = (*range(9), 500_000, 10**6 + 3, 10**6 + 4)
    reverted = {"method": "evm_revert", "params": [snapshot], "answer": {"result": True}}
    return {
        "commit": commit,
        "options": ["--dev"],
        "calls": balances()
        + recorded(*(("eth_getBlockByNumber", hex(each), True) for each in numbers))
        + recorded(*(("eth_getTransactionReceipt", each) for each in sent)),
        "payment": next_payment(rpc),
        "after_revert": [reverted, *then],
    }


def small_answers(cluster, commit):
    """Let a chain change its rules and split. Returns what it says, also about its coinbase's fees."""
    operator, load = Operator(cluster), Load(cluster.url, 0)
    load.set_up()
    operator.request("admin_changeRules", HOLDING)
    operator.request("admin_reshard", 4)
    load.send(TRANSACTIONS)
    last = max((receipt["blockNumber"] for receipt in load.settle()), key=partial(int, base=16))
    operator.wait_until_swept()
    asked = [("qp_getRules", [last]), ("trace_replayBlockTransactions", [last, ["stateDiff"]])]
    return answers(cluster, commit, asked, is_interleaved=False)


def spreading_answers(cluster, commit, tokens):
    """Return what a chain says whose master has paused in the middle of spreading the last of `tokens`."""
    for token in tokens:
        token.pay(cluster)
    head = cluster.rpc("eth_blockNumber")
    asked = [("eth_getProof", [token.address, SLOTS, head]) for token in tokens]
    stage = cluster.rpc("qp_getCluster")["spreading"]["current"]["stage"]
    spreading = {"stage": stage, "contract": tokens[-1].address, "exempt": HOLDERS[1].address}
    return answers(cluster, commit, asked, is_interleaved=False) | {"spreading": spreading}


def write_spreading(stem, commit, folder):
    """Write a chain that has spread one token, and is copying the slots of another.

    Its continuous backup is plain at first, and then encrypted. The backup file is of the next stage, the clearing.
    """
    (place := folder / "continuous").mkdir()
    flags = *devnet_with(folder, live_spreading=True), "--backup-to", str(place)
    cluster_with = partial(
        RunningCluster, folder / "data", installed=launcher_with_brake(folder), port=PORT + 40
    )
    with cluster_with(*flags) as cluster:
        first_full_block = until_stored(cluster)["fullBlock"]
        (load := Load(cluster.url, 0)).set_up()
        tokens = [Token(cluster, OTHERS[:40])]
        script("spread", HOLDERS[1].address, "--exempt", "--data-dir", cluster.data_dir)
        script("spread", tokens[0].address, "--data-dir", cluster.data_dir)
        until_stored(cluster)
    brakes = [folder / f"sitecustomize.py.{stage}" for stage in ("copying", "clearing")]
    for brake in brakes:
        brake.touch()
    with cluster_with("--backup-recipients", new_key(folder / "identity.txt")) as cluster:
        until_backup(
            cluster, lambda backup: backup["fullBlock"] != first_full_block, "none is new"
        )
        tokens.append(Token(cluster, OTHERS[:800]))
        Operator(cluster).request("admin_spreadContract", tokens[1].address)
        wait_for(lambda: has_reached(cluster, "copying"), "no copying")
        Operator(cluster).reshard(4)
        load.send(BUSY_TRANSACTIONS)
        load.settle()
        Operator(cluster).wait_until_swept()
        copying = spreading_answers(cluster, commit, tokens)
        until_stored(cluster)
    copying |= {"options": ["--backup-to", "off"], "first_full_block": first_full_block}
    pack(f"{stem}.tar.xz", folder, copying, "data", "continuous", "identity.txt")
    brakes[0].unlink()
    with cluster_with() as cluster:
        wait_for(lambda: has_reached(cluster, "clearing"), "no clearing")
        clearing = spreading_answers(cluster, commit, tokens)
        script("backup", folder / "chain.qpbackup", "--data-dir", cluster.data_dir)
    pack(f"{stem}-backup.tar.xz", folder, clearing, "chain.qpbackup")


def pack(path, folder, said, *members):
    """Write an archive with the answers `said`, and `members` of `folder`. Logs name the machine's folders, so they
    stay out."""

    def kept(info):
        return None if info.name.startswith(("data/logs/", "data/run/")) else info

    (folder / "answers.json").write_text(json.dumps(said))
    with tarfile.open(path, "x:xz") as archive:
        for name in ("answers.json", *members):
            archive.add(folder / name, name, filter=kept)
    sys.stdout.write(f"{path}\n")


def main(target, *, is_small):
    commit = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=ROOT, text=True).strip()
    if is_small:
        write_chain(target / f"{commit[:7]}.tar.xz", commit, small_answers, devnet_with)
        return
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        genesis = write_genesis(folder / "genesis.json")
        with RunningCluster(folder / "data", "--genesis", genesis, port=PORT) as cluster:
            upcoming = live(cluster)
            said = answers(cluster, commit) | {"upcoming": upcoming}
            script("backup", folder / "chain.qpbackup", "--data-dir", cluster.data_dir)
            assert int(cluster.rpc("eth_blockNumber"), 16) < int(upcoming["atBlock"], 16) - 1
        for suffix, member in (("", "data"), ("-backup", "chain.qpbackup")):
            pack(target / f"{commit[:7]}{suffix}.tar.xz", folder, said, member)
    write_chain(
        target / f"{commit[:7]}-dev.tar.xz", commit, development_answers, lambda _: ["--dev"]
    )
    write_chain(target / f"{commit[:7]}-members.tar.xz", commit, members_answers, with_members)
    with tempfile.TemporaryDirectory() as scratch:
        write_spreading(target / f"{commit[:7]}-spreading", commit, Path(scratch))


def with_members(folder):
    roles = {"role_admins": [rich().address], "sender_roles": True}
    return devnet_with(folder, members=listed("abc"), start_block=CHECKPOINT_BLOCKS, **roles)


def write_chain(path, commit, answers_of, flags_in):
    """`flags_in` returns the launcher's flags, and may write files into the folder that it is given."""
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        with RunningCluster(folder / "data", *flags_in(folder), port=PORT + 20) as cluster:
            said = answers_of(cluster, commit)
        pack(path, folder, said, "data")


if __name__ == "__main__":
    folders = [Path(argument) for argument in sys.argv[1:] if argument != "--small"]
    main(folders[0] if folders else FOLDER, is_small="--small" in sys.argv)
