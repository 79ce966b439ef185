"""debug_storageRangeAt shows what the earlier transactions have stored, as one dictionary would."""

from collections import Counter
from random import Random

import pytest
from eth_account import Account as Wallet

from cluster.testing import start_chain
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.methods import debug
from quarkparsec.jsonrpc.methods.development.signing import keys
from quarkparsec.state import view
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.spreading import SPREAD_ADDRESS
from tests.jsonrpc.methods.development.asking import STRANGERS, block, refusal, send
from tests.patience import wait_for
from tests.runners.assembler import assemble, deploying
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

STORE = assemble("32 CALLDATALOAD 0 CALLDATALOAD SSTORE")
"""Takes a slot and a word."""
RELAY = assemble("CALLDATASIZE 0 0 CALLDATACOPY 1 0 SSTORE 0 0 64 0 0 64 CALLDATALOAD GAS CALL")
"""Takes a slot, a word and the contract that shall store it."""
SPREADING = [{"address": "0x" + SPREAD_ADDRESS.hex(), "storageKeys": []}]
SENDERS = [Wallet.from_key(key) for key in keys().values()]
SLOTS = 6


def word(number):
    return f"0x{number:064x}"


def hashed(slot):
    return "0x" + keccak(slot.to_bytes(32, "big")).hex()


def shown(words):
    """Storage as geth shows it, in order."""
    entries = {
        hashed(slot): {"key": word(slot), "value": word(value)}
        for slot, value in words.items()
        if value
    }
    return sorted(entries.items())


def paged(client, block_hash, index, contract, size):
    entries, start = [], "0x"
    while start is not None:
        page = client.request("debug_storageRangeAt", block_hash, index, contract, start, size)
        entries += page["storage"].items()
        start = page["nextKey"]
        assert len(page["storage"]) == size or start is None
    return entries


class Writers:
    """All development accounts write to a plain and a spread contract, directly or through a third one."""

    def __init__(self, client):
        self.client, self._nonces, self._chance = client, Counter(), Random(1)
        self._chain_id = int(client.request("eth_chainId"), 16)
        self._writes = {}
        creations = [
            self._signed(SENDERS[0], data=deploying(STORE)),
            self._signed(SENDERS[1], data=deploying(STORE), accessList=SPREADING),
            self._signed(SENDERS[1], data=deploying(RELAY)),
        ]
        *self.contracts, self._relay = [
            each["contractAddress"] for each in self._receipts(creations)
        ]

    def write(self, count, mine=lambda: None):
        raws = [self._write(self._chance.choice(SENDERS)) for _ in range(count)]
        assert {each["status"] for each in self._receipts(raws, mine)} == {"0x1"}

    def check(self, stride, page_size):
        """Compare the storage before every so many transactions."""
        storages, seen = {each: {} for each in self.contracts}, 0
        for number in range(1, int(self.client.request("eth_blockNumber"), 16) + 1):
            found = block(self.client, hex(number))
            for index, sent in enumerate(found["transactions"]):
                seen += 1
                for contract, words in storages.items() if seen % stride == 0 else ():
                    assert paged(self.client, found["hash"], index, contract, page_size) == shown(
                        words
                    )
                if sent in self._writes:
                    contract, slot, value = self._writes[sent]
                    storages[contract][slot] = value
        assert seen > len(self._writes)
        assert all(map(shown, storages.values()))

    def _write(self, sender):
        chance = self._chance
        contract, slot = chance.choice(self.contracts), chance.randrange(SLOTS)
        value = chance.choice([0, 1, 2, chance.getrandbits(256)])
        data = b"".join(each.to_bytes(32, "big") for each in (slot, value, int(contract, 16)))
        to = bytes.fromhex(chance.choice([contract, self._relay])[2:])
        raw = self._signed(sender, to=to, data=data)
        self._writes["0x" + keccak(raw).hex()] = contract, slot, value
        return raw

    def _signed(self, sender, **fields):
        fields |= {"chainId": self._chain_id, "nonce": self._nonces[sender.address]}
        self._nonces[sender.address] += 1
        signed = sender.sign_transaction(fields | {"gas": 200_000, "gasPrice": 10**10})
        return bytes(signed.raw_transaction)

    def _receipts(self, raws, mine=lambda: None):
        hashes = self.client.request_all(
            [("eth_sendRawTransaction", ["0x" + raw.hex()]) for raw in raws]
        )
        mine()
        asked = [("eth_getTransactionReceipt", [each]) for each in hashes]
        wait_for(lambda: all(self.client.request_all(asked)), "a transaction is in no block")
        return self.client.request_all(asked)


@pytest.fixture(scope="module")
def running():
    with start_chain(shards=4) as chain:
        yield chain


@pytest.fixture
def chain(running):
    with running.isolated():
        yield running


def store(chain, contract, slot, value):
    return send(chain, to=contract, data=word(slot) + word(value)[2:])


@pytest.mark.slow
def test_each_transaction_of_a_development_chain_finds_the_earlier_writes(chain):
    writers = Writers(JsonRpc(chain.url))
    chain.request("evm_setAutomine", False)
    for _ in range(2):
        writers.write(15, lambda: chain.request("evm_mine"))
    writers.check(stride=1, page_size=3)


@pytest.mark.processes
def test_each_transaction_of_a_cluster_finds_the_earlier_writes_also_after_a_split(tmp_path):
    with RunningCluster(tmp_path / "data", "--shards", "2") as cluster:
        writers = Writers(JsonRpc(cluster.url))
        writers.write(30)
        Operator(cluster).reshard(4)
        writers.write(10)
        Operator(cluster).wait_until_swept()
        writers.check(stride=1, page_size=SLOTS)


def test_remix_may_name_the_transaction_by_its_hash_and_begin_at_a_slots_hash(chain):
    contract, words = STRANGERS[1], {slot: 10 + slot for slot in range(SLOTS)}
    chain.request("anvil_setCode", contract, "0x" + STORE.hex())
    for slot, value in words.items():
        chain.request("anvil_setStorageAt", contract, hex(slot), word(value))
    sent, entries = store(chain, contract, 0, 7), shown(words)
    asked = "debug_storageRangeAt", sent["blockHash"], sent["transactionHash"], contract
    assert chain.request(*asked, word(0), 100) == {"storage": dict(entries), "nextKey": None}
    page = {"storage": dict(entries[2:4]), "nextKey": entries[4][0]}
    assert chain.request(*asked, entries[2][0], 2) == page
    assert chain.request(*asked, "0x", 0) == {"storage": {}, "nextKey": entries[0][0]}
    assert paged(chain, sent["blockHash"], 0, STRANGERS[2], 5) == []


@pytest.mark.slow
def test_a_slot_that_often_changes_has_its_value_of_each_block(chain):
    contract = send(chain, data="0x" + deploying(STORE).hex())["contractAddress"]
    store(chain, contract, 1, 5)
    blocks = [store(chain, contract, 0, value)["blockHash"] for value in range(1, 41)]
    for value, block_hash in enumerate(blocks):
        assert paged(chain, block_hash, 0, contract, 5) == shown({0: value, 1: 5})
    assert paged(chain, "pending", 0, contract, 5) == shown({0: 40, 1: 5})


def test_a_block_runs_again_although_it_has_borrowed_a_contract_without_its_code(chain):
    contract, far = STRANGERS[:2]
    chain.request("anvil_setCode", far, "0x" + assemble("0xc0de POP").hex())
    chain.request("anvil_setBalance", far, "0x5")
    chain.request("anvil_setCode", contract, "0x" + assemble(f"{far} BALANCE 0 SSTORE").hex())
    chain.request("evm_setAutomine", False)
    for _ in range(2):
        chain.request("eth_sendTransaction", {"to": contract, "gas": hex(100_000)})
    chain.request("evm_mine")
    assert paged(chain, "latest", 1, contract, 5) == shown({0: 5})


def test_the_history_contract_has_the_hashes_up_to_the_parent(chain):
    chain.request("anvil_mine", 3)
    hashes = {number: int(block(chain, hex(number))["hash"], 16) for number in range(3)}
    assert paged(chain, "latest", 0, "0x" + HISTORY_ADDRESS.hex(), 2) == shown(hashes)


def test_a_page_and_the_storage_that_is_sorted_for_it_are_limited(chain, monkeypatch):
    for slot in range(4):
        chain.request("anvil_setStorageAt", STRANGERS[0], hex(slot), word(1))
    chain.request("anvil_mine", 2)
    asked = "debug_storageRangeAt", "latest", 0, STRANGERS[0], "0x", 10**9
    monkeypatch.setattr(debug, "STORAGE_RANGE_WORDS_MAX", 3)
    assert chain.request(*asked)["nextKey"] == max(map(hashed, range(4)))
    monkeypatch.setattr(view, "STORAGE_ROWS_MAX", 3)
    assert "more than 3 rows" in refusal(chain, *asked).message


@pytest.mark.parametrize(
    ("which", "index", "words"),
    [
        ("0x0", 0, "no transaction in genesis"),
        ("0x2", 0, "block #2 not found"),
        ("0x1", 1, "transaction index 1 out of range for block 0x"),
        ("0x1", word(1), "transaction not found in block 0x"),
        ("0x1", -1, "invalid argument 1"),
    ],
)
def test_a_transaction_that_does_not_exist_is_refused(chain, which, index, words):
    send(chain, to=STRANGERS[0])
    assert (
        words
        in refusal(chain, "debug_storageRangeAt", which, index, STRANGERS[0], "0x", 1).message
    )
