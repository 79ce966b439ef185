"""An existing chain gets spread contracts, and everything that an operator does to it keeps their answers."""

import json

import pytest
from web3.exceptions import Web3RPCError

from cluster.commands.auditing.command import main as audit
from cluster.commands.backups.backup import main as backup
from cluster.commands.export_genesis import main as export_genesis
from cluster.commands.loadtest import token
from cluster.commands.operating.change_rules import main as change_rules
from cluster.commands.verifying.verify import main as verify
from cluster.testing import start_chain
from quarkparsec.crypto.keccak import keccak
from quarkparsec.state.spreading import SPREAD_ADDRESS
from tests.cluster.commands.backups.restoring import restored, run
from tests.patience import wait_for
from tests.system.followers.clusters import cluster_in, devnet_with, pay_at
from tests.system.followers.sources import changing, source
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask_all
from tests.system.processes.wallet import padded, recipient, spelled
from tests.system.processes.web3_wallets import FEES, send, word

pytestmark = pytest.mark.processes

ASKING = {"accessList": [{"address": spelled(SPREAD_ADDRESS), "storageKeys": []}], **FEES}
HOLDERS = ACCOUNTS[:6]
SLOTS = ["0x" + keccak(padded(each.address) + word(1)).hex() for each in HOLDERS]
"""The slots of the holders' balances."""


class Coin:
    """A spread token, and what its holders had after some blocks."""

    def __init__(self, cluster):
        self._w3 = cluster.web3()
        self.address = self._send(HOLDERS[0], data=token.CREATION_CODE, **ASKING)[
            "contractAddress"
        ]
        minting = token.mint_call(list(map(recipient, HOLDERS)), 100)
        self._send(HOLDERS[0], to=self.address, data=minting, **FEES)
        self.balances, self.history = [100] * len(HOLDERS), {}

    def pass_around(self):
        """Each holder pays the next one."""
        for payer, holder in enumerate(HOLDERS):
            payee, amount = (payer + 1) % len(HOLDERS), payer + 1
            call = token.transfer_call(recipient(HOLDERS[payee]), amount)
            receipt = self._send(holder, to=self.address, data=call, **FEES)
            self.balances[payer] -= amount
            self.balances[payee] += amount
        self.history[hex(receipt["blockNumber"])] = [*self.balances]

    def check(self, cluster, history=None):
        """Slots, calls and proofs have the balances, at both kinds of URL."""
        for block, balances in ((history or self.history) | {"latest": self.balances}).items():
            calls = [token.balance_call(recipient(each)) for each in HOLDERS]
            queries = [("eth_getProof", [self.address, SLOTS, block])]
            queries += [("eth_getStorageAt", [self.address, slot, block]) for slot in SLOTS]
            queries += [
                ("eth_call", [{"to": self.address, "data": "0x" + each.hex()}, block])
                for each in calls
            ]
            for url in (cluster.url, f"{cluster.url}/key/00000003"):
                proof, *words = ask_all(JsonRpc(url), queries)
                words += [each["value"] for each in proof["storageProof"]]
                assert [int(each, 16) for each in words] == 3 * balances

    def _send(self, sender, **fields):
        receipt = send(self._w3, sender, **fields)
        assert receipt["status"] == 1
        return receipt


def check_light_client(producer, coin):
    """The light client proves a slot in its part, and isn't content with the contract's own, empty storage."""

    def said_at(url, status):
        genesis = producer.data_dir / "genesis.json"
        asked = "--account", coin.address, "--slot", SLOTS[1]
        return " ".join(
            run(verify, "--url", url, "--genesis", genesis, *asked, status=status).split()
        )

    assert f"= {coin.balances[1]:#066x}" in said_at(producer.url, 0)
    nothing = {"storageProof": [{"key": SLOTS[1], "value": "0x0", "proof": []}]}
    with source(changing(producer.url, eth_getProof=lambda found, _: found | nothing)) as url:
        assert "don't trust" in said_at(url, 1)


def check_exports(producer, coin, folder):
    for form, spreading in (("quarkparsec", "storage"), ("geth", "nothing")):
        path = folder / f"{form}.json"
        run(export_genesis, "--data-dir", producer.data_dir, "--format", form, "--output", path)
        alloc = json.loads(path.read_text())["alloc"]
        assert [at for at, each in alloc.items() if "storage" in each] == [coin.address.lower()]
        with start_chain(genesis=path) as again:
            assert again.request("qp_getSpreading", coin.address) == spreading
            coin.check(again, {"0x0": coin.balances})


def test_a_spread_token_outlasts_whatever_an_operator_does(tmp_path):
    flags = devnet_with(tmp_path, spread_contracts=None)
    with cluster_in(tmp_path, "producer", *flags, "--slaves", "2") as producer:
        operator, here = Operator(producer), ("--data-dir", producer.data_dir)
        with pytest.raises(Web3RPCError, match="this chain has no spread contracts"):
            Coin(producer)
        assert "allowed" in run(change_rules, *here, "--spread-contracts", "--yes")
        wait_for(
            lambda: pay_at(producer) or producer.rpc("qp_getRules")["spreadContracts"],
            "the change never holds",
        )
        coin = Coin(producer)
        assert producer.rpc("qp_getSpreading", coin.address) == "storage"
        coin.pass_around()
        operator.reshard(4)
        coin.pass_around()
        coin.check(producer)
        operator.wait_until_swept()
        other = next(each for each in ("slave-0", "slave-1") if each != operator.holders()[1])
        assert operator.move(1, other)["stage"] == "done"
        coin.pass_around()
        coin.check(producer)
        check_light_client(producer, coin)
        check_exports(producer, coin, tmp_path)
        run(audit, *here, "--all")
        run(backup, *here, tmp_path / "backup")
    with restored(tmp_path / "backup", tmp_path / "restored") as cluster:
        coin.check(cluster)
