"""A token to spread, and a launcher whose master pauses in the middle of spreading."""

import json
import sys

from cluster import ROOT
from cluster.commands.export_genesis import main as export_genesis
from cluster.commands.loadtest import token
from cluster.commands.verifying.verify import main as verify
from quarkparsec.crypto.keccak import keccak
from tests.cluster.commands.backups.restoring import run
from tests.system.followers.clusters import (
    head_of,
)
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask_all
from tests.system.processes.wallet import padded, recipient
from tests.system.processes.web3_wallets import FEES, send, word

HOLDERS = ACCOUNTS[:4]
SLOTS = ["0x" + keccak(padded(holder.address) + word(1)).hex() for holder in HOLDERS]
OTHERS = [number.to_bytes(20) for number in range(1_000, 2_200)]


BRAKE = """
import os
from quarkparsec.root.live_spreading import Spreader

def can_go_on(spreader, head, shards, honest=Spreader.can_go_on):
    now = head.spreading_under_way
    is_held = now and now.cursor >= bytes([102]) and os.path.exists(f"{__file__}.{now.stage.name.lower()}")
    return not is_held and honest(spreader, head, shards)

Spreader.can_go_on = can_go_on
"""
"""Pauses the master in each stage for which a file exists, once the cursor has passed 40 % of all possible slots. If
slots are hashes, the estimated percentage is then well above 30."""


class Token:
    """A plain token, and its transfers by block."""

    def __init__(self, cluster, others=OTHERS):
        self.address = send(cluster.web3(), HOLDERS[0], data=token.CREATION_CODE, **FEES)[
            "contractAddress"
        ]
        holders, self.transfers = [*map(recipient, HOLDERS), *others], []
        for first in range(0, len(holders), 301):
            self._call(cluster, 0, token.mint_call(holders[first : first + 301], 1_000))

    def pay(self, cluster):
        payer, amount = len(self.transfers) % 4, 1 + len(self.transfers) % 7
        receipt = self._call(
            cluster, payer, token.transfer_call(recipient(HOLDERS[payer - 1]), amount)
        )
        self.transfers.append((receipt, payer, amount))

    def balances_at(self, number):
        balances = [1_000] * 4
        for receipt, payer, amount in self.transfers:
            balances[payer] -= amount * (receipt["blockNumber"] <= number)
            balances[payer - 1] += amount * (receipt["blockNumber"] <= number)
        return balances

    def check(self, cluster, number):
        """Proofs, slots and calls have the balances. Returns the proof."""
        calls = [
            {"to": self.address, "data": "0x" + token.balance_call(recipient(holder)).hex()}
            for holder in HOLDERS
        ]
        queries = [("eth_getProof", [self.address, SLOTS, hex(number)])]
        queries += [("eth_getStorageAt", [self.address, slot, hex(number)]) for slot in SLOTS]
        queries += [("eth_call", [call, hex(number)]) for call in calls]
        proof, *words = ask_all(JsonRpc(cluster.url), queries)
        words += [proved["value"] for proved in proof["storageProof"]]
        assert [int(found, 16) for found in words] == 3 * self.balances_at(number)
        return proof

    def check_traces(self, cluster):
        for receipt, payer, _ in self.transfers:
            traced = cluster.rpc(
                "debug_traceTransaction",
                receipt["transactionHash"].to_0x_hex(),
                {"tracer": "prestateTracer"},
            )
            before = traced[self.address.lower()]["storage"][SLOTS[payer]]
            assert int(before, 16) == self.balances_at(receipt["blockNumber"] - 1)[payer]

    def check_export_and_light_client(self, cluster, path):
        number = head_of(cluster)
        run(export_genesis, "--data-dir", cluster.data_dir, "--output", path)
        (storage,) = [
            found["storage"]
            for found in json.loads(path.read_text())["alloc"].values()
            if "storage" in found
        ]
        assert [int(storage[slot], 16) for slot in SLOTS] == self.balances_at(number)
        assert len(storage) == 1 + len(HOLDERS) + len(OTHERS)
        asked = "--account", self.address, "--slot", SLOTS[1]
        said = run(
            verify, "--url", cluster.url, "--genesis", cluster.data_dir / "genesis.json", *asked
        )
        assert f"{self.balances_at(number)[1]:#066x}" in said

    def _call(self, cluster, payer, data):
        receipt = send(cluster.web3(), HOLDERS[payer], to=self.address, data=data, **FEES)
        assert receipt["status"] == 1
        return receipt


def has_reached(cluster, stage):
    now = cluster.rpc("qp_getCluster")["spreading"]["current"]
    return now["stage"] == stage and int(now["percent"], 16) >= 30


def launcher_with_brake(folder, brake=BRAKE):
    """The launcher gives its processes a path of its own, so a wrapper of Python adds the folder."""
    python, launcher = folder / "python", folder / "launch"
    program = (
        f"import sys; sys.executable = '{python}'; from cluster.local.launcher import main; main()"
    )
    (folder / "sitecustomize.py").write_text(brake)
    python.write_text(f'#!/bin/sh\nPYTHONPATH={folder}:{ROOT} exec {sys.executable} "$@"\n')
    launcher.write_text(f'#!/bin/sh\nexec {python} -c "{program}" "$@"\n')
    for script in (python, launcher):
        script.chmod(0o700)
    return launcher
