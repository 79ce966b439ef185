"""On a chain of `new-genesis`, a factory's children live at their homes, for the producer and for every follower."""

import json

import pytest
from eth_abi import encode

from cluster.commands.export_genesis import main as export_genesis
from cluster.commands.new_genesis import main as new_genesis
from cluster.commands.operating.change_rules import main as change_rules
from cluster.testing import start_chain
from quarkparsec.chain.creation import create2_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import home_key
from tests.cluster.commands.backups.restoring import run
from tests.patience import wait_for
from tests.runners.assembler import assemble, deploying
from tests.simulation.contracts import DEPLOYER, words
from tests.simulation.lockstep.children import COUNTER, NURSERY_CODE, order
from tests.system.followers.clusters import catch_up, cluster_in, follower_of, pay_at, succeeds
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask_all
from tests.system.processes.wallet import recipient, rich, spelled, unspelled
from tests.system.processes.web3_wallets import ALICE, FEES, send

pytestmark = pytest.mark.processes

ENTRY_POINT = "0x0000000071727De22E5E9d8BAf0edAc6f37da032"
OPERATION = "(address,uint256,bytes,bytes,bytes32,uint256,bytes32,bytes,bytes)"
WALLET = deploying(assemble("32 0 RETURN"))
"""Init code of an account of ERC-4337 that accepts every operation."""
WALLET_FACTORY = assemble(
    "32 CALLDATASIZE SUB DUP1 32 0 CALLDATACOPY 0 CALLDATALOAD SWAP1 0 0 CREATE2 0 MSTORE 32 0 RETURN"
)
"""salt ‖ init code: returns the new contract's address."""


class Dapp:
    """Two factories that one account has deployed with the defaults, and their children."""

    def __init__(self, cluster):
        self._cluster, self._w3, self._salt = cluster, cluster.web3(), 0
        self.hashes, self.children = [], []
        self.factory, self._wallets = (
            unspelled(self._send(data=deploying(code))["contractAddress"])
            for code in (NURSERY_CODE, WALLET_FACTORY)
        )

    def create(self, count=1, *, with_list=False):
        """Let one call create children. The first has got money before, and logs its sum with its first call."""
        salts, self._salt = range(self._salt, self._salt + count), self._salt + count
        born = [create2_address(self.factory, salt, COUNTER) for salt in salts]
        self._send(to=spelled(born[0]), value=5)
        call = {"to": spelled(self.factory), "data": order(salts[0], children=count)}
        if with_list:
            listed = self._w3.eth.create_access_list({"from": ALICE.address, **call})
            call["accessList"] = listed["accessList"]
        receipt = self._send(**call)
        assert not with_list or receipt["gasUsed"] == listed["gasUsed"]
        assert int.from_bytes(receipt["logs"][-1]["data"]) == 5 + 1
        self.children += born
        return born

    def create_in_bundle(self):
        """Let the entry point create an account whose home isn't in the shard that runs the bundle."""
        found = ((salt, create2_address(self._wallets, salt, WALLET)) for salt in range(99))
        usual = home_key(unspelled(ENTRY_POINT))
        salt, wallet = next(each for each in found if (home_key(each[1]) - usual) % 2)
        limits = (200_000 << 128 | 50_000).to_bytes(32)
        init = self._wallets + words(salt) + WALLET
        operation = wallet, 0, init, b"", limits, 0, bytes(32), b"", b""
        data = keccak(f"handleOps({OPERATION}[],address)".encode())[:4]
        data += encode([f"{OPERATION}[]", "address"], [[operation], ALICE.address])
        self._send(to=ENTRY_POINT, data=data)
        self.children.append(wallet)
        return wallet

    def deploy_by_deployer(self):
        self._send(to=spelled(DEPLOYER), data=words(0) + COUNTER)
        return create2_address(DEPLOYER, 0, COUNTER)

    def call(self, child):
        """What a child answers to a transaction. A call has foreseen that."""
        foreseen = self._w3.eth.call({"to": spelled(child)})
        assert self._send(to=spelled(child))["logs"][0]["data"] == foreseen
        return int.from_bytes(foreseen)

    def key_of(self, contract):
        return int(self._cluster.rpc("qp_getAddress", spelled(contract))["shardKey"], 16)

    def answers_at(self, cluster, block, *, traces=True):
        queries = [("eth_getProof", [spelled(it), ["0x0", "0x1"], block]) for it in self.children]
        for tracer in ("callTracer", "prestateTracer") if traces else ():
            queries += [("debug_traceTransaction", [it, {"tracer": tracer}]) for it in self.hashes]
        return ask_all(JsonRpc(cluster.url), queries)

    def _send(self, **fields):
        receipt = send(self._w3, ALICE, **fields, **FEES)
        assert receipt["status"] == 1
        self.hashes.append(receipt["transactionHash"].to_0x_hex())
        return receipt


def switch(producer, flag, is_on):
    assert "a factory's children" in run(change_rules, "--data-dir", producer.data_dir, flag, "-y")
    wait_for(
        lambda: pay_at(producer) or producer.rpc("qp_getRules")["childrenAtHome"] == is_on,
        "the change never holds",
    )


def new_chain(folder):
    path, funded = folder / "chain.json", {ALICE.address, rich().address}
    gifts = [f"--fund={each}=1000" for each in funded]
    run(
        new_genesis,
        "--chain-id=20803",
        "--shards=2",
        "--min-epoch-ms=20",
        *gifts,
        "--output",
        path,
    )
    return "--genesis", str(path)


def check_export(producer, dapp, folder):
    """The export keeps the rule, and a development chain obeys it."""
    path = folder / "export.json"
    run(export_genesis, "--data-dir", producer.data_dir, "--output", path)
    assert json.loads(path.read_text())["children_at_home"] is True
    with start_chain(genesis=path) as chain:
        call = {"to": spelled(dapp.factory), "data": "0x" + order(99, children=4).hex()}
        chain.request("eth_sendTransaction", {"from": ALICE.address, **call})
        for child in (create2_address(dapp.factory, salt, COUNTER) for salt in range(99, 103)):
            assert chain.request("qp_getAddress", spelled(child))["shardKey"] == hex(
                home_key(child)
            )
            assert chain.request("eth_call", {"to": spelled(child)}) == "0x" + words(2).hex()


def test_children_live_at_home_through_a_split_and_changes_of_the_rule(tmp_path):
    flags, alice = new_chain(tmp_path), home_key(recipient(ALICE))
    with (
        cluster_in(tmp_path, "producer", *flags) as producer,
        follower_of(producer, tmp_path) as follower,
    ):
        dapp = Dapp(producer)
        first = dapp.create(8)
        assert {home_key(each) % 4 for each in first} == {0, 1, 2, 3}
        born = [*first, dapp.create_in_bundle()]
        assert dapp.key_of(dapp.factory) == dapp.key_of(dapp.deploy_by_deployer()) == alice
        Operator(producer).reshard(4)
        born += dapp.create(2, with_list=True)
        assert list(map(dapp.call, first)) == [5 + 2, *[2] * 7]
        switch(producer, "--no-children-at-home", False)
        (beside,) = dapp.create()
        switch(producer, "--children-at-home", True)
        born += dapp.create(2)
        assert list(map(dapp.key_of, [*born, beside])) == [*map(home_key, born), alice]
        creator = producer.rpc("ots_getContractCreator", spelled(born[-1]))
        assert creator == {"hash": dapp.hashes[-1], "creator": spelled(dapp.factory).lower()}
        head = hex(catch_up(follower, producer))
        assert dapp.answers_at(follower, head) == dapp.answers_at(producer, head)
        assert "error" not in json.dumps(dapp.answers_at(follower, head))
        succeeds(follower, "audit", "--all")
        follower.stop()
        with follower_of(producer, tmp_path, "--sync", "snap", name="snap") as joined:
            catch_up(joined, producer)
            assert dapp.call(dapp.create(4)[-1]) == 2
            head = hex(catch_up(joined, producer))
            ours, theirs = (dapp.answers_at(it, head, traces=False) for it in (joined, producer))
            assert ours == theirs
        check_export(producer, dapp, tmp_path)
