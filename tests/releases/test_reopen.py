"""Every stored chain of a release opens, gives the answers that it gave then, goes on, and passes the audit."""

import subprocess
import sys

import pytest
import requests
from eth_abi import encode

from tests.patience import PATIENCE_S
from tests.processes.running_cluster import ROOT, RunningCluster
from tests.releases.stored import ENTRY_POINT, FOLDER, MULTICALL, PERMIT2, recorded, unpack

pytestmark = pytest.mark.processes

NAMES = sorted(path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))

ONE_DEPOSIT = f"{3_000:#066x}"
MUST_DIFFER = {
    "505ee70": [
        # A well-known contract had no address, because it lived under every key. Now it lives at home.
        ("qp_getAddress", PERMIT2, {"address": PERMIT2 + PERMIT2[-8:]}),
        # This showed what the EntryPoint had under its home key. Now it has the 1,000 and 2,000 wei of two others.
        ("eth_getBalance", ENTRY_POINT, hex(3_000)),
        ("qp_getAddress", ENTRY_POINT, {"address": ENTRY_POINT + ENTRY_POINT[-8:]}),
        # One account's deposit read 1,000 for one caller, and 2,000 for another. Both see the sum now.
        ("eth_call", ENTRY_POINT, ONE_DEPOSIT),
        ("eth_call", ENTRY_POINT, ONE_DEPOSIT),
    ],
    "505ee70-killed": [
        # A call to a contract with another key had to fail. But if the caller's shard had never heard of the
        # contract, it "succeeded" without running. Multicall3 now reports the failure.
        ("eth_call", MULTICALL, "0x" + encode(["(bool,bytes)[]"], [[(False, b"")]]).hex()),
    ],
}
"""The recorded answers that can't stay, in their order: the method, whom it asks about, and today's result."""


def script(name, *arguments):
    command = [sys.executable, f"scripts/{name}.py", *map(str, arguments)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def holds(was, now):
    """Whether an answer has everything that it had. Objects may have gained members."""
    if isinstance(was, dict) and isinstance(now, dict):
        return all(name in now and holds(was[name], now[name]) for name in was)
    if isinstance(was, list) and isinstance(now, list):
        return len(was) == len(now) and all(map(holds, was, now))
    return was == now and type(was) is type(now)


def differing(cluster, calls):
    found = []
    with requests.Session() as session:
        for call in calls:
            body = {"jsonrpc": "2.0", "id": 1, "method": call["method"], "params": call["params"]}
            url = cluster.url + call.get("path", "/")
            now = session.post(url, json=body, timeout=PATIENCE_S).json()
            if not holds(call["answer"], now):
                first = call["params"][0] if call["params"] else None
                about = first.get("to") if isinstance(first, dict) else first
                found.append([call["method"], about, now.get("result", now)])
    return found


def pay(cluster, payment):
    before = int(cluster.rpc("eth_getBalance", payment["to"], "latest"), 16)
    assert cluster.rpc("eth_sendRawTransactionSync", payment["raw"])["status"] == "0x1"
    after = int(cluster.rpc("eth_getBalance", payment["to"], "latest"), 16)
    assert after - before == int(payment["value"], 16)


@pytest.mark.parametrize("name", NAMES)
def test_a_chain_of_a_release_goes_on(name, tmp_path):
    data_dir = unpack(name, tmp_path)
    then = recorded(data_dir)
    if not data_dir.exists():
        script("restore", tmp_path / "chain.qpbackup", "--data-dir", data_dir)
    with RunningCluster(data_dir, *then["options"]) as cluster:
        found = differing(cluster, then["calls"])
        assert holds(list(map(list, MUST_DIFFER.get(name, []))), found), found
        pay(cluster, then["payment"])
        assert differing(cluster, then.get("after_revert", [])) == []
    assert "no errors found" in script("audit", "--data-dir", data_dir, "--all")


def test_a_changed_or_missing_member_is_a_difference_and_a_new_one_is_not():
    assert holds({"a": [1]}, {"a": [1], "b": 2})
    assert not any(holds({"a": [1]}, now) for now in ({}, {"a": [2]}, {"a": [1, 1]}, {"a": [1.0]}))
