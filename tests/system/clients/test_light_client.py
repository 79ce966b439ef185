"""The example light client follows a real chain through its history, and believes no altered answer."""

import json
import re
import shutil
import subprocess

import pytest

from quarkparsec.chain.creation import PLACEMENT, create_address
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import home_key
from tests.patience import wait_for
from tests.runners.assembler import assemble
from tests.system.clients.toolbox import TIMEOUT_S, node_needed
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    succeeds,
)
from tests.system.followers.members import KEYS, approve, give_key, until_finalized
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import FEES, ask
from tests.system.processes.running_cluster import ROOT
from tests.system.processes.wallet import rich, somebody

pytestmark = [pytest.mark.processes, node_needed]

CLIENT = ROOT / "docs" / "examples" / "light-client.mjs"
OWNER, NOBODY = somebody("owner", 0), somebody("never paid", 2).address
STORING = assemble("43 1 SSTORE 170 0 0 LOG1 1 0 RETURN")
"""Init code that stores 43 in slot 1, and logs."""
PLANTED = {
    ("!signers.has(signer)", "true"): "accepted a certificate with a repeated signer",
    ("child !== '0x'; )", "child !== '0x' && byHash.has(child); )"): "a wrong value",
}
"""Replacements in the client's source, and what the program must say about each."""


def send(cluster, **fields):
    """The receipt of a transaction of the rich account."""
    rpc = JsonRpc(cluster.url)
    nonce = int(ask(rpc, "eth_getTransactionCount", rich().address, "latest"), 16)
    usual = {"chainId": 20803, "nonce": nonce, "gas": 500_000, "value": 9, **FEES}
    signed = rich().sign_transaction(usual | fields)
    ask(rpc, "eth_sendRawTransaction", signed.raw_transaction.to_0x_hex())
    return wait_for(
        lambda: ask(rpc, "eth_getTransactionReceipt", signed.hash.to_0x_hex()), "no receipt"
    )


def create(cluster, address, *words):
    """Create a contract, with an entry in the access list that says where it lives."""
    entry = {"address": "0x" + address.hex(), "storageKeys": [f"{each:#066x}" for each in words]}
    return send(cluster, data=STORING, accessList=[entry])


def create_away(cluster):
    """Create a contract in another shard than its home, with two shards and with four."""
    nonce = int(cluster.rpc("eth_getTransactionCount", rich().address, "latest"), 16)
    address = create_address(bytes.fromhex(rich().address[2:]), nonce)
    return create(cluster, PLACEMENT, home_key(address) ^ 1)


def case_of(cluster, receipts, accounts=(), slots=()):
    return {
        "url": cluster.url,
        "anchor": cluster.rpc("eth_getBlockByNumber", "0x1", False)["hash"],
        "block": hex(head_of(cluster)),
        "receipts": [each["transactionHash"] for each in receipts],
        "accounts": accounts,
        "slots": slots,
    }


def check(toolbox, case):
    """Prove all items of a case, and try the altered answers and the forgeries. Returns the program's report."""
    report = json.loads(toolbox.command("node", "light_client.mjs", CASE=json.dumps(case)))
    assert report["altered"] >= report["refused"] > 300
    return report


def command(toolbox, *arguments):
    done = subprocess.run(
        ["node", CLIENT.name, *arguments],
        cwd=toolbox.folder,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
    )
    return done.returncode, (done.stdout + done.stderr).strip()


def test_it_follows_a_split_and_changes_of_rules_producers_and_members(toolbox, tmp_path):
    shutil.copy(CLIENT, toolbox.folder)
    (tmp_path / "owner").write_text(OWNER.key.to_0x_hex())
    with (
        cluster_in(tmp_path, "lost", *devnet_with(tmp_path, owner=OWNER.address)) as lost,
        follower_of(lost, tmp_path, name="heir") as heir,
    ):
        receipts = [send(lost, to=BOB), create_away(lost), create(lost, SPREAD_ADDRESS)]
        away, spread = (each["contractAddress"] for each in receipts[1:])
        succeeds(lost, "change_rules", "--producer", "new", "--gas-limit", "40000000", "--yes")
        Operator(lost).request("admin_reshard", 4)
        receipts.append(send(lost, data=b"\xfe"))
        Operator(lost).wait_until_swept()
        common = catch_up(heir, lost)
        lost.stop()
        succeeds(heir, "handover", "--owner-key", str(tmp_path / "owner"))
        wait_for(lambda: head_of(heir) > common, "no block records the appointment")
        receipts.append(send(heir, to=BOB))
        case = case_of(
            heir,
            receipts,
            [rich().address, BOB, NOBODY, away],
            [[away, 1], [spread, 1], [spread, 5]],
        )
        signed = check(toolbox, case)
        assert [each["status"] for each in signed["values"][:5]] == [1, 1, 1, 0, 1]
        assert [int(each, 16) for each in signed["values"][6:]] == [18, 0, 9, 43, 43, 0]
        check_command(toolbox, case)

        succeeds(heir, "change_rules", *(f"--add-member={it}={KEYS[it].address}" for it in "abc"))
        for label in "ab":
            give_key(heir, label)
        receipts = [send(heir, to=BOB)]
        approve(
            heir,
            "ab",
            f"--add-member=d={KEYS['d'].address}",
            "--remove-member=c",
            "--collect-base-fee",
        )
        receipts.append(create(heir, SPREAD_ADDRESS))
        until_finalized(heir)
        certified = check(toolbox, case_of(heir, receipts, [BOB], [[spread, 1]]))
        assert [int(each, 16) for each in certified["values"][2:]] == [27, 43]
        check_planted(toolbox, case_of(heir, [], [BOB]))

    program = (toolbox.folder / "light_client.mjs").read_text()
    named = {
        name for _, name in re.findall(r"(?:orgery|forgeries\.push)\((['\"])(.+?)\1[,)]", program)
    }
    assert {*signed["forgeries"], *certified["forgeries"]} == named


def check_command(toolbox, case):
    url, anchor = case["url"], case["anchor"]
    assert command(toolbox, url, anchor, "balance", BOB) == (0, "18")
    assert command(toolbox, url, f"{0:#066x}", "balance", BOB) == (
        1,
        "not proved: block 1 lacks the trusted hash",
    )
    assert command(toolbox, url, anchor, "balance", "bob")[0] == 2
    for symptom, arguments in {
        "wrong checksum": (url, anchor, "balance", rich().address.replace("0xf", "0xF")),
        "needs the genesis hash": (url, anchor, "balance", BOB, "--anchor-block=5000"),
        "must begin with http": (url.removeprefix("http://"), anchor, "balance", BOB),
    }.items():
        status, said = command(toolbox, *arguments)
        assert (status, symptom in said) == (2, True), said


def check_planted(toolbox, case):
    """The program must notice a client that leaves out a check."""
    source = CLIENT.read_text()
    for (right, wrong), symptom in PLANTED.items():
        assert source.count(right) == 1
        (toolbox.folder / CLIENT.name).write_text(source.replace(right, wrong))
        with pytest.raises(AssertionError, match=symptom):
            toolbox.command("node", "light_client.mjs", CASE=json.dumps(case))
