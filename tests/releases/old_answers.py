"""Compares a reopened chain's answers with those of the release that wrote it."""

import re
import subprocess
from collections import defaultdict
from itertools import count, groupby

import requests
from eth_abi import encode

from quarkparsec.jsonrpc.limits import SYNC_WAIT_MS_MAX
from tests.patience import PATIENCE_S
from tests.releases.stored import ENTRY_POINT, MULTICALL, PERMIT2
from tests.settings import amount
from tests.system.processes.json_rpc import BATCH_MAX
from tests.system.processes.operator import command_of
from tests.system.processes.running_cluster import ROOT

COSTLY = re.compile("debug_trace|trace_|eth_getProof|qp_getTicket")
COSTLY_STRIDE = amount("ANSWER_STRIDE", 1, gate=7)
"""One in so many recorded answers of each costly method is compared."""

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
    command = [*command_of(name), *map(str, arguments)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def holds(was, now):
    """Whether an answer has everything that it had. Objects may have gained fields."""
    if isinstance(was, dict) and isinstance(now, dict):
        return all(name in now and holds(was[name], now[name]) for name in was)
    if isinstance(was, list) and isinstance(now, list):
        return len(was) == len(now) and all(map(holds, was, now, strict=True))
    return was == now and type(was) is type(now)


def answers(cluster, calls):
    """Today's answers. They are asked for in batches, but a request that changes the chain goes alone."""
    for (path, _), alike in groupby(
        calls, lambda c: (c.get("path", "/"), c["method"][:4] == "evm_")
    ):
        bodies = [
            {"jsonrpc": "2.0", "id": number, "method": call["method"], "params": call["params"]}
            for number, call in enumerate(alike)
        ]
        for start in range(0, len(bodies), BATCH_MAX):
            batch = bodies[start : start + BATCH_MAX]
            answered = requests.post(cluster.url + path, json=batch, timeout=PATIENCE_S).json()
            yield from sorted(answered, key=lambda answer: answer["id"])


def sampled(calls):
    counters = defaultdict(count)
    return [
        call
        for call in calls
        if not COSTLY.match(call["method"]) or next(counters[call["method"]]) % COSTLY_STRIDE == 0
    ]


def differing(cluster, calls):
    found, calls = [], sampled(calls)
    for call, now in zip(calls, answers(cluster, calls), strict=True):
        if not holds(call["answer"], now):
            first = call["params"][0] if call["params"] else None
            about = first.get("to") if isinstance(first, dict) else first
            found.append([call["method"], about, now.get("result", now)])
    return found


def pay(cluster, payment):
    before = int(cluster.rpc("eth_getBalance", payment["to"], "latest"), 16)
    receipt = cluster.rpc("eth_sendRawTransactionSync", payment["raw"], SYNC_WAIT_MS_MAX)
    assert receipt["status"] == "0x1"
    after = int(cluster.rpc("eth_getBalance", payment["to"], "latest"), 16)
    assert after - before == int(payment["value"], 16)


def check_receipts(cluster, then):
    """Saved receipts verify without a node, and the node proves an old one again."""
    folder = cluster.data_dir.parent

    def verified(*arguments):
        return set(script("verify", "--genesis", folder / "genesis.json", *arguments).splitlines())

    for name, lines in then["receipts"].items():
        assert set(lines) <= verified(folder / name)
    sent, name = then["proved_again"]
    lines = {line for line in then["receipts"][name] if sent not in line}
    assert lines <= verified("--url", cluster.url, "--receipt", sent)
