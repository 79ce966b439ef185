"""A follower on an emulated ARM processor executes the blocks of a producer on x86-64, and gets their hashes.

It runs if QUARKPARSEC_ARM names a folder, in which the downloads are kept.
"""

import json
import platform
import random
import shlex
import sys
from pathlib import Path

import psutil
import pytest
from web3.middleware import SignAndSendRawMiddlewareBuilder

from tests import patience
from tests.runners.assembler import deploying
from tests.settings import setting
from tests.simulation.contracts import labelled
from tests.system.followers.clusters import catch_up, cluster_in, devnet_with
from tests.system.platforms.emulated_arm import arm_python
from tests.system.platforms.using import output_of
from tests.system.processes.running_cluster import ROOT
from tests.system.processes.wallet import padded, rich, somebody

EMULATED_PATIENCE_S = 1_800
pytestmark = [pytest.mark.processes, pytest.mark.timeout(4 * EMULATED_PATIENCE_S)]

OPERANDS = {
    **dict.fromkeys(("ADD", "SUB", "MUL", "DIV", "SDIV", "MOD", "SMOD", "EXP", "SIGNEXTEND"), 2),
    **dict.fromkeys(("LT", "GT", "SLT", "SGT", "AND", "OR", "BYTE", "SHL", "SHR", "SAR"), 2),
    **dict.fromkeys(("ADDMOD", "MULMOD"), 3),
}
OPERATIONS, ROUNDS = 250, 100
SENDERS = [somebody("arm", shard, contract_shard=shard) for shard in (0, 3)]
"""On two shards, they and their first contracts live apart."""


def arithmetic(seed, *, calls):
    """A contract that puts a word through random operations, and stores and logs the result.

    One that `calls` passes it through a second contract first. Its input names that: in its code, the address would
    put both on one shard.
    """
    choices, steps = random.Random(seed), []
    for name in choices.choices(list(OPERANDS), k=OPERATIONS):
        # Shifts give operands of all lengths, and SAR keeps negative ones.
        operands = [
            f"DUP{depth + 1} {choices.getrandbits(64) | 1} MUL "
            f"{choices.choice((0, 64, 128, 192, 248, choices.randrange(256)))} {choices.choice(('SHR', 'SAR'))}"
            for depth in range(OPERANDS[name])
        ]
        steps.append(
            f"{' '.join(operands)} {name} SWAP1 {choices.getrandbits(128) | 1} MUL ADD 1 ADD"
        )
    call = "32 0 32 0 0 32 CALLDATALOAD GAS CALL POP" if calls else ""
    return deploying(
        labelled(
            f"{ROUNDS} 0 CALLDATALOAD :again {' '.join(steps)} "
            "SWAP1 1 SWAP1 SUB SWAP1 DUP2 @again JUMPI "
            f"0 MSTORE {call} 0 MLOAD 0 SSTORE 32 0 LOG0 32 0 RETURN"
        )
    )


def use(w3):
    """Pay, compute across shards, and call Lua. Returns the receipts."""
    for account in (rich(), *SENDERS):
        w3.middleware_onion.inject(SignAndSendRawMiddlewareBuilder.build(account), layer=0)
    receipts = []

    def send(sender, **fields):
        sent = w3.eth.send_transaction({"from": sender.address, "gas": 8_000_000, **fields})
        receipts.append(w3.eth.wait_for_transaction_receipt(sent, patience.PATIENCE_S))
        assert receipts[-1]["status"] == 1
        return receipts[-1]

    for sender in SENDERS:
        send(rich(), to=sender.address, value=100 * 10**18)
    inner = send(SENDERS[0], data=arithmetic(1, calls=False))["contractAddress"]
    outer = send(SENDERS[1], data=arithmetic(2, calls=True))["contractAddress"]
    homes = [w3.manager.request_blocking("qp_getAddress", [each]) for each in (inner, outer)]
    assert homes[0]["shardId"] != homes[1]["shardId"]
    results = set()
    for number, sender in enumerate(2 * SENDERS):
        logs = send(sender, to=outer, data=bytes([number * 85]) * 32 + padded(inner))["logs"]
        assert [log["address"] for log in logs] == [inner, outer]
        results.add(logs[-1]["data"])
    assert len(results) == 2 * len(SENDERS), "the result doesn't depend on the input"

    compiling = [sys.executable, "scripts/compile_lua.py", "scripts/examples/token.lua"]
    token = w3.eth.contract(**json.loads(output_of(compiling, cwd=ROOT)))
    address = send(SENDERS[0], data=token.constructor(10**30).data_in_transaction)[
        "contractAddress"
    ]
    transfer = token.encode_abi("transfer", [SENDERS[1].address, 3**50])
    assert send(SENDERS[0], to=address, data=transfer)["logs"]
    return receipts


def emulated_launcher(folder):
    assert setting("ARM"), "name a folder for the downloads in QUARKPARSEC_ARM"
    python = arm_python(Path(setting("ARM")).resolve())
    assert output_of([python, "-c", "import os; print(os.uname().machine)"]) == "aarch64\n"
    command = shlex.join([str(python), str(ROOT / "scripts" / "run_cluster.py")])
    (folder / "launch").write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    (folder / "launch").chmod(0o700)
    return folder / "launch"


def test_a_follower_on_arm_reaches_the_hash_of_a_producer_on_x86(tmp_path, monkeypatch):
    assert platform.machine() == "x86_64"
    monkeypatch.setattr(patience, "PATIENCE_S", EMULATED_PATIENCE_S)
    launcher, chain = emulated_launcher(tmp_path), devnet_with(tmp_path)
    with cluster_in(tmp_path, "producer", *chain) as producer:
        receipts = use(producer.web3())
        flags = ("--follow", producer.url, "--sync", "full")
        flags += ("--start-timeout-s", str(EMULATED_PATIENCE_S))
        with cluster_in(tmp_path, "follower", *chain, *flags, installed=launcher) as follower:
            assert catch_up(follower, producer) >= receipts[-1]["blockNumber"]
            ask = follower.web3().eth.get_transaction_receipt
            assert [ask(each["transactionHash"]) for each in receipts] == receipts
            programs = {psutil.Process(follower.pid(name)).exe() for name in follower.names()}
            assert {Path(each).name for each in programs} == {"qemu-aarch64-static"}
            log = (follower.data_dir / "logs" / "slave-0.log").read_text()
            assert "contracts run in the native interpreter" in log
