"""Every stored chain of a release opens, gives the answers that it gave then, goes on with the latest rules,
and passes the audit.
"""

import json
import re
from collections import defaultdict
from contextlib import closing
from functools import partial

import pytest

from cluster.disk.leveldb import LevelDBStore
from quarkparsec.chain.rules import LATEST_REVISION
from quarkparsec.codec.quantities import data
from quarkparsec.root.store import RootStore
from tests.conformance.blocks.readers import check_is_true
from tests.conformance.blocks.shown import Shown
from tests.patience import wait_for
from tests.releases.old_answers import (
    MUST_DIFFER,
    answers,
    check_receipts,
    differing,
    holds,
    pay,
    script,
)
from tests.releases.stored import FOLDER, WITH_A_MEMBER, recorded, unpack
from tests.releases.tips import add_tips
from tests.system.backups.steps import block_at, restored, until_stored
from tests.system.followers.members import give_key, until_finalized
from tests.system.followers.spreading import SLOTS
from tests.system.processes.json_rpc import BATCH_MAX, JsonRpc
from tests.system.processes.payers import FEES
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import rich

pytestmark = pytest.mark.processes

NAMES = sorted(
    {path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz")} - {*WITH_A_MEMBER}
)

PAST = re.compile(
    r"eth_get(Block|Logs|Transaction(By|Receipt))|qp_get(Shard|Ticket|TransactionS)|debug_"
)
"""Methods that read blocks, and not the state."""


DIFFS_WITHOUT_TIPS = {"cecdfec", "cecdfec-backup", "cecdfec-pruned", "edd686b", "edd686b-backup"}
"""The chains with a recorded state diff in which the coinbase is the sender."""


def go_on(cluster):
    """Make a block with a payment, which must be a true one. Returns its number.

    It has the latest revision, unless that needs the approval of members.
    """
    rpc = JsonRpc(cluster.url)
    before = rpc.request("qp_getRules", "latest")
    revision = before["revision"] if before["members"] else hex(LATEST_REVISION)
    nonce = int(rpc.request("eth_getTransactionCount", rich().address, "latest"), 16)
    fields = {"to": rich().address, "gas": 21_000, "nonce": nonce, **FEES}
    signed = rich().sign_transaction(fields | {"chainId": int(rpc.request("eth_chainId"), 16)})
    sent = rpc.request("eth_sendRawTransaction", signed.raw_transaction.to_0x_hex())
    receipt = wait_for(lambda: rpc.request("eth_getTransactionReceipt", sent), "no receipt")
    shown = Shown.read(rpc, int(receipt["blockNumber"], 16))
    check_is_true(shown)
    rules = rpc.request("qp_getRules", hex(shown.number))
    assert (rules["revision"], rules["directMints"]) == (revision, before["directMints"])
    return shown.number


def reach(cluster, change):
    """A change of rules that was still to come holds from its block on."""
    block = int(change["atBlock"], 16)
    wait_for(lambda: go_on(cluster) >= block, "the chain doesn't grow", 0)
    before, after = (cluster.rpc("eth_getBlockByNumber", hex(block - n), False) for n in (1, 0))
    shards = int(cluster.rpc("qp_getCluster")["shardCount"], 16)
    assert before["miner"] != after["miner"] == change["coinbase"]
    assert before["gasLimit"] != after["gasLimit"] == hex(shards * int(change["gasLimit"], 16))


def check_histories(cluster):
    """Once the index has traced the old blocks, it knows the transactions of every account that a contract called."""
    rpc, called = JsonRpc(cluster.url), defaultdict(set)
    wait_for(lambda: rpc.request("qp_getIndexStatus")["complete"], "the index isn't built")
    head = int(rpc.request("eth_blockNumber"), 16)
    numbers = range(max(1, head - BATCH_MAX + 1), head + 1)
    blocks = [{"method": "trace_block", "params": [hex(each)]} for each in numbers]
    for answer in answers(cluster, blocks):
        for call in answer.get("result", ()):
            if call["traceAddress"] and "to" in call["action"]:
                called[call["action"]["to"]].add(call["transactionHash"])
    for account, hashes in called.items():
        page = rpc.request("ots_searchTransactionsBefore", account, 0, 1_000)
        assert hashes <= {each["hash"] for each in page["txs"]}, account


def shows_waiting(call):
    """Whether the release has answered with a transaction that it had saved from its txpool."""
    result = call["answer"].get("result")
    return call["method"] == "eth_getTransactionByHash" and result and not result["blockHash"]


def check_that_saved_transactions_succeed(cluster, then):
    """Wait for the receipts of the transactions that have waited for the recorded payment's nonce."""
    shown = [call["params"][0] for call in then["calls"] if shows_waiting(call)]
    for saved in {*shown, *then.get("waiting", ())}:
        receipt_of = partial(cluster.rpc, "eth_getTransactionReceipt", saved)
        assert wait_for(receipt_of, "a saved transaction doesn't run")["status"] == "0x1"


def until_spread(cluster):
    wait_for(lambda: not cluster.rpc("qp_getCluster")["spreading"]["current"], "no end")


def check_that_spreading_ends(cluster, spreading):
    """The contract that the release was spreading becomes spread, and the release's exemption still holds."""
    until_spread(cluster)
    proof = cluster.rpc("eth_getProof", spreading["contract"], SLOTS, "latest")
    assert all("part" in slot for slot in proof["storageProof"])
    assert sum(int(slot["value"], 16) for slot in proof["storageProof"]) == 1_000 * len(SLOTS)
    exempt = f"{spreading['exempt'].lower()} is exempt"
    assert exempt in script("spread", "--data-dir", cluster.data_dir)


def check_that_begun_work_ends(cluster, then):
    """The members certify, a contract becomes spread, and a scheduled change arrives, if the chain has those."""
    for label in then.get("held keys", ()):  # an unpacked data directory is a copy
        give_key(cluster, label)
    if "certifies" in then:
        until_finalized(cluster)
    if "spreading" in then:
        check_that_spreading_ends(cluster, then["spreading"])
    if "after_spreading" in then:
        until_spread(cluster)
        assert differing(cluster, then["after_spreading"]) == []
    if "upcoming" in then:
        reach(cluster, then["upcoming"])


def is_about_the_past(call):
    is_of_a_block = "latest" not in json.dumps(call["params"]) and not shows_waiting(call)
    return bool(PAST.match(call["method"])) and is_of_a_block


def source_of(then, folder):
    """The arguments with which `restore` finds the backup in an unpacked archive, and the flags that continue it."""
    if "continuous" not in then:
        return [folder / "chain.qpbackup"], []
    source, flags = [folder / "continuous"], ["--backup-to", str(folder / "continuous")]
    if recipient := then["continuous"].get("recipient"):
        source += ["--identity", folder / "identity.txt"]
        flags += ["--backup-recipients", recipient]
    return source, flags


def check_that_both_timelines_are_restored(source, then, last, folder):
    """A restore from the release's full backup goes through its blocks, and on to the block `last` of this one."""
    both = "--timeline", 2, "--full-backup", then["continuous"]["full"]
    # A backup has no keys, so the restored cluster hasn't signed its new blocks.
    script("restore", *source, *both, "--force", "--data-dir", folder)
    with closing(LevelDBStore(folder / "master-0")) as rows:
        assert data(RootStore(rows).require(int(last["number"], 16)).hash) == last["hash"]


@pytest.mark.parametrize("name", NAMES)
def test_a_chain_of_a_release_goes_on(name, tmp_path):
    data_dir = unpack(name, tmp_path)
    then = recorded(data_dir)
    source, backing_up = source_of(then, tmp_path)
    cluster = RunningCluster(data_dir, *then["options"], *backing_up)
    if not data_dir.exists():
        script("restore", *source, "--data-dir", data_dir, "--rpc-port", cluster.port)
    with cluster:
        if name in DIFFS_WITHOUT_TIPS:
            add_tips(cluster, then["calls"])
        found = differing(cluster, then["calls"])
        assert holds(list(map(list, MUST_DIFFER.get(name, []))), found), found
        check_histories(cluster)
        if "receipts" in then:
            check_receipts(cluster, then)
        pay(cluster, then["payment"])
        check_that_saved_transactions_succeed(cluster, then)
        go_on(cluster)
        check_that_begun_work_ends(cluster, then)
        assert differing(cluster, list(filter(is_about_the_past, then["calls"]))) == []
        if "after_revert" in then:
            assert differing(cluster, then["after_revert"]) == []
            go_on(cluster)
        if backing_up:
            last = block_at(cluster, go_on(cluster))
            assert until_stored(cluster)["timeline"] == 2
    assert "no errors found" in script("audit", "--data-dir", data_dir, "--all")
    if backing_up:
        check_that_both_timelines_are_restored(source, then, last, tmp_path / "again")


@pytest.mark.parametrize("name", ["02827e8-spreading", "acd64ca-spreading"])
def test_a_continuous_backup_of_a_release_is_continued_and_restored(name, tmp_path):
    data_dir, place = unpack(name, tmp_path), tmp_path / "continuous"
    then, identity = recorded(data_dir), ("--identity", tmp_path / "identity.txt")
    script("backup", "--verify", place, *identity)
    with RunningCluster(data_dir, "--backup-to", str(place)) as cluster:
        last = block_at(cluster, go_on(cluster))
        until_stored(cluster)
    from_the_start = "--full-backup", then["first_full_block"]
    again, _ = restored(place, tmp_path / "restored", *identity, *from_the_start)
    with again:
        assert block_at(again, int(last["number"], 16)) == last
        assert differing(again, then["calls"]) == []
        check_that_spreading_ends(again, then["spreading"])


def test_a_changed_or_missing_member_is_a_difference_and_a_new_one_is_not():
    assert holds({"a": [1]}, {"a": [1], "b": 2})
    assert not any(holds({"a": [1]}, now) for now in ({}, {"a": [2]}, {"a": [1, 1]}, {"a": [1.0]}))
