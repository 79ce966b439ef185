"""A release's chain with members keeps its receipts, tokens, keys and proposals, and gets new rules."""

import pytest
import requests
from eth_account import Account

from quarkparsec.chain.permissions.roles import MINTER, RESERVE
from quarkparsec.chain.rules import LATEST_REVISION
from tests.patience import PATIENCE_S, wait_for
from tests.releases.old_answers import check_receipts, differing, holds, pay, script
from tests.releases.stored import MINT_FOR_PERMIT2, PERMIT2, WITH_A_MEMBER, recorded, unpack
from tests.system.followers.clusters import network_of, succeeds
from tests.system.followers.members import signature_of, until_finalized
from tests.system.processes.operator import Operator
from tests.system.processes.payers import FEES
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import rich

pytestmark = pytest.mark.processes

AT_REVISION_4 = "0769842-members"
BANKS = [Account.from_key(number.to_bytes(32)) for number in (0xBA0, 0xBA1)]
MINT = {"from": rich().address, "to": f"0x{MINTER.hex()}", "data": MINT_FOR_PERMIT2}


def check_tokens(url, calls):
    for call in calls:
        body = {"jsonrpc": "2.0", "id": 1, "method": call["method"], "params": call["params"]}
        answer = requests.post(url + call["path"], json=body, timeout=PATIENCE_S).json()
        assert holds(call["answer"], answer), call


def confirm_copied_key(cluster, key):
    """Check that the member of an unpacked data directory waits for `add-key`, and run that command."""
    wait_for(
        lambda: "add-key" in (network_of(cluster)["certification"]["trouble"] or ""),
        "the member doesn't notice that its directory is a copy",
    )
    path = cluster.data_dir.with_suffix(".key")
    path.touch(0o600)
    path.write_text(key)
    succeeds(cluster, "add-key", "member", "--file", str(path), "--yes")


def approve(cluster, **change):
    operator = Operator(cluster)
    text = operator.request("admin_changeRules", change | {"dryRun": True})["proposal"]
    signatures = [signature_of(text, each) for each in BANKS]
    operator.request("admin_changeRules", change | {"signatures": signatures})


def mint(cluster):
    nonce = int(cluster.rpc("eth_getTransactionCount", rich().address, "latest"), 16)
    fields = {"nonce": nonce, "gas": 200_000, "chainId": int(cluster.rpc("eth_chainId"), 16)}
    raw = rich().sign_transaction(MINT | FEES | fields).raw_transaction.to_0x_hex()
    sent = cluster.rpc("eth_sendRawTransaction", raw)
    return wait_for(lambda: cluster.rpc("eth_getTransactionReceipt", sent), "no receipt")


def check_that_the_members_bring_direct_mints(producer, member):
    assert producer.rpc("qp_getRules", "latest")["revision"] == "0x4"
    approve(producer, revision=hex(LATEST_REVISION))
    refused = mint(producer)
    approve(producer, directMints=True)
    paid = mint(producer)
    assert (refused["status"], paid["status"]) == ("0x0", "0x1")
    until_finalized(producer, member)
    for receipt in (refused, paid):
        sent = receipt["transactionHash"]
        (call,) = member.rpc("debug_traceTransaction", sent, {"tracer": "callTracer"})["calls"]
        assert (call["to"], call["value"], "error" in call) == (PERMIT2, "0x5", receipt is refused)
        assert (call["gasUsed"] == "0x0") == (receipt is paid)
        assert member.rpc("debug_traceTransaction", sent)["gas"] == int(receipt["gasUsed"], 16)
    assert member.rpc("eth_call", MINT, paid["blockNumber"]) == "0x"
    with pytest.raises(RuntimeError, match="the recipient refuses ether"):
        member.rpc("eth_call", MINT, refused["blockNumber"])


def check_that_the_members_refill_the_reserve(producer, member):
    approve(producer, roleAdmins=[rich().address], reserveRefills="0x1")
    whole = MINT | {"data": f"{MINT_FOR_PERMIT2[:-64]}{RESERVE:064x}"}
    assert producer.rpc("eth_estimateGas", whole)
    paid = mint(producer)
    until_finalized(producer, member)
    assert int(member.rpc("eth_getBalance", MINT["to"], "finalized"), 16) == RESERVE - 5
    trace = member.rpc("debug_traceTransaction", paid["transactionHash"])
    assert trace["gas"] == int(paid["gasUsed"], 16)


@pytest.mark.parametrize("name", WITH_A_MEMBER)
def test_a_producer_and_a_member_of_a_release_go_on(name, tmp_path):
    producer = RunningCluster(unpack(name, tmp_path))
    then, url = recorded(producer.data_dir), producer.url
    producer.url += then["path"]
    member = RunningCluster(tmp_path / "member", "--follow", url + then["member"]["path"])
    with producer, member:
        assert differing(producer, then["calls"]) == []
        assert differing(member, then["member"]["calls"]) == []
        check_tokens(url, then["access"])
        check_receipts(producer, then)
        pay(producer, then["payment"])
        if then["member"].get("paused"):
            succeeds(member, "pause", "--resume")
        for folder, key in then.get("copied_keys", {}).items():
            confirm_copied_key(member if folder == "member" else producer, key)
        signed = "--proposal", tmp_path / "proposal.txt", *then["signatures"]
        assert "Recorded" in script("change_rules", *signed, "--data-dir", producer.data_dir)
        until_finalized(producer, member)
        if name == AT_REVISION_4:
            check_that_the_members_bring_direct_mints(producer, member)
            check_that_the_members_refill_the_reserve(producer, member)
    for cluster in (producer, member):
        assert "no errors found" in script("audit", "--data-dir", cluster.data_dir, "--all")
