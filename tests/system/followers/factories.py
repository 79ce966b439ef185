"""Factories on a real cluster, and the ways in which they get children."""

from eth_abi import encode

from quarkparsec.chain.creation import create2_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import home_key
from tests.runners.assembler import assemble, deploying
from tests.simulation.contracts import DEPLOYER, words
from tests.simulation.lockstep.children import COUNTER, NURSERY_CODE, order
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask_all
from tests.system.processes.wallet import spelled, unspelled
from tests.system.processes.web3_wallets import ALICE, FEES, send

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
