"""To a client, a spread contract is one like any other: each answer is compared with that about an unspread twin."""

import gzip
import json

import pytest
import rlp
from eth_bloom import BloomFilter
from trie import HexaryTrie

from cluster.commands.loadtest import token
from cluster.configuration.genesis_file import DEVNET
from cluster.testing import RequestFailed, start_chain
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.state.spreading import SPREAD_ADDRESS, part_of
from tests.runners.assembler import assemble, deploying

SPREAD = "0x" + SPREAD_ADDRESS.hex()
OTHER = "0x" + "00" * 18 + "5351"
"""Naming it costs the same gas."""
DEPLOYER = "0x4e59b44847b379578588920ca78fbf26c0b4956c"
READER = assemble("0 CALLDATALOAD SLOAD 0 MSTORE 32 0 RETURN")
FILLS = assemble("7 1 SSTORE 8 2 SSTORE 9 3 SSTORE")


@pytest.fixture(scope="module")
def running():
    with start_chain(shards=8) as chain:
        yield chain


@pytest.fixture
def chain(running):
    with running.isolated():
        yield running


def word(number):
    return f"{number:#066x}"


def raw(text):
    return bytes.fromhex(text[2:])


def send(chain, data, to=None, *, sender=0, names=None):
    fields = {"from": chain.accounts[sender].address, "to": to, "data": "0x" + data.hex()}
    fields["accessList"] = [{"address": names, "storageKeys": []}] if names else []
    receipt = chain.request(
        "eth_getTransactionReceipt", chain.request("eth_sendTransaction", fields)
    )
    assert receipt["status"] == "0x1"
    return receipt


def twins(chain, code):
    return [send(chain, code, names=each)["contractAddress"] for each in (SPREAD, OTHER)]


def filled(chain):
    """Twins with 7, 8 and 9 in the slots 1 to 3."""
    return twins(
        chain,
        FILLS + assemble(f"0x{READER.hex()} 0 MSTORE {len(READER)} {32 - len(READER)} RETURN"),
    )


def logs_of(receipt, contract):
    """The topics and data of a receipt's logs. They must be the contract's, and make up the bloom."""
    logs = receipt["logs"]
    assert {log["address"] for log in logs} == {contract.lower()}
    items = [contract, *(topic for log in logs for topic in log["topics"])]
    assert int(receipt["logsBloom"], 16) == int(BloomFilter.from_iterable(map(raw, items)))
    return [(log["topics"], log["data"]) for log in logs]


@pytest.mark.slow
def test_a_token_has_the_same_receipts_and_runs_where_its_callers_live(chain):
    holders = [raw(each.address) for each in chain.accounts]
    tokens, found = twins(chain, token.CREATION_CODE), []
    assert [chain.request("qp_getSpreading", each) for each in tokens] == ["storage", "nothing"]
    for each in tokens:
        receipts = [send(chain, token.mint_call(holders[:5], 10), each)]
        receipts += [
            send(chain, token.transfer_call(holders[n + 1], 10), each, sender=n) for n in range(9)
        ]
        calls = [{"to": each, "data": "0x" + token.balance_call(one).hex()} for one in holders]
        balances = [int(chain.request("eth_call", call), 16) for call in calls]
        found.append(([(one["gasUsed"], logs_of(one, each)) for one in receipts], balances))
        shards = [
            chain.request("qp_getTransactionStatus", one["transactionHash"])["shardId"]
            for one in receipts[1:]
        ]
        homes = [
            chain.request("qp_getAddress", one.address)["shardId"] for one in chain.accounts[:9]
        ]
        assert (shards == homes) is (each == tokens[0])
    assert found[0] == found[1]
    assert found[0][1] == [0, 10, 10, 10, 10, 0, 0, 0, 0, 10]


def test_slots_are_read_set_overridden_and_dumped_alike(chain):
    for contract in filled(chain):

        def call(slot, contract=contract, **override):
            asked = {"to": contract, "data": word(slot)}
            return int(chain.request("eth_call", asked, "latest", {contract: override}), 16)

        chain.request("hardhat_setStorageAt", contract, "0x3", word(0))
        chain.request("hardhat_setStorageAt", contract, "0x4", word(5))
        for _ in range(2):
            slots = [word(each) for each in range(5)]
            wanted = [word(each) for each in (0, 7, 8, 0, 5)]
            assert [chain.request("eth_getStorageAt", contract, each) for each in slots] == wanted
            assert chain.request("eth_getStorageValues", {contract: slots}) == {contract: wanted}
            assert [call(slot, stateDiff={word(1): word(6)}) for slot in (1, 2)] == [6, 8]
            assert [call(slot, state={word(1): word(6)}) for slot in (1, 2)] == [6, 0]
            accounts = json.loads(gzip.decompress(raw(chain.request("anvil_dumpState"))))[
                "accounts"
            ]
            assert accounts[contract]["storage"] == {word(n): wanted[n] for n in (1, 2, 4)}
            assert "0x" + part_of(raw(contract), raw(word(1))).hex() not in accounts
            chain.request("evm_mine")


def test_traces_and_access_lists_name_the_contract_and_not_its_parts(chain):
    found = []
    for contract in filled(chain):
        sent = send(chain, raw(word(2)), contract, sender=3)["transactionHash"]
        traced = chain.request("debug_traceTransaction", sent, {"tracer": "prestateTracer"})
        listed = chain.request("eth_createAccessList", {"to": contract, "data": word(2)})
        assert listed["accessList"] == [{"address": contract, "storageKeys": [word(2)]}]
        assert traced[contract]["storage"] == {word(2): word(8)}
        found.append(
            (len(traced), traced[contract], chain.request("debug_traceTransaction", sent, {}))
        )
    assert found[0] == found[1]


def test_new_code_reaches_every_shard_that_has_called_the_contract(chain):
    contract, _ = filled(chain)
    for sender in range(10):
        send(chain, raw(word(1)), contract, sender=sender)
    chain.request("hardhat_setCode", contract, "0x" + assemble("1 SLOAD 1 ADD 1 SSTORE").hex())
    for sender in range(10):
        send(chain, b"", contract, sender=sender)
    assert chain.request("eth_getStorageAt", contract, "0x1") == word(17)


def test_a_slot_is_proved_in_its_part(chain):
    def leaf(root, key, nodes):
        return HexaryTrie.get_from_proof(
            root, keccak(key), [rlp.decode(raw(each)) for each in nodes]
        )

    contract, _ = filled(chain)
    block = chain.request("eth_getBlockByNumber", "latest", False)
    chain.request("hardhat_setStorageAt", contract, "0x2", word(1))
    chain.request("evm_mine")
    proof = chain.request("eth_getProof", contract, [word(2), word(9)], block["number"])
    assert [each["value"] for each in proof["storageProof"]] == ["0x8", "0x0"]
    entry = proof["storageProof"][0]
    part, header = entry["part"], raw(entry["part"]["shardHeader"])
    assert raw(part["address"]) == part_of(raw(contract), raw(word(2)))
    shard = int(part["shardId"], 16).to_bytes(4, "big")
    assert leaf(raw(block["stateRoot"]), shard, part["shardProof"]) == keccak(header)
    account = rlp.decode(leaf(rlp.decode(header)[3], raw(part["address"]), part["accountProof"]))
    assert leaf(account[2], raw(word(2)), entry["proof"]) == b"\x08"


def test_a_sender_can_ask_for_all_its_contracts(chain):
    found = []
    for switch in (b"\x01", b"\x00"):
        send(chain, switch, SPREAD)
        contract = send(chain, deploying(READER))["contractAddress"]
        found += [
            chain.request("qp_getSpreading", each)
            for each in (chain.accounts[0].address, contract)
        ]
    assert found == ["creations", "storage", "nothing", "nothing"]


@pytest.mark.parametrize(
    "wrong", [{}, {"data": "0x02"}, {"data": word(1)}, {"data": "0x01", "value": "0x1"}]
)
def test_a_mistaken_switch_is_refused(chain, wrong):
    with pytest.raises(RequestFailed, match="takes the data 0x01 or 0x00, and no ether"):
        chain.request("eth_sendTransaction", {"to": SPREAD, **wrong})


def test_a_contract_that_destroys_itself_at_its_creation_leaves_no_words(chain):
    code = assemble("1 SLOAD 1 ADD DUP1 1 SSTORE 0 MSTORE 32 0 LOG0 0 SELFDESTRUCT")
    receipts = [send(chain, bytes(32) + code, DEPLOYER, names=SPREAD) for _ in range(2)]
    assert [each["logs"][0]["data"] for each in receipts] == [word(1), word(1)]


def genesis_with(tmp_path, account, **fields):
    genesis = json.loads(DEVNET.read_text()) | fields
    genesis["alloc"]["0x" + "c1" * 20] = account
    (tmp_path / "genesis.json").write_text(json.dumps(genesis))
    return tmp_path / "genesis.json"


def test_a_genesis_file_can_spread_a_contract_and_forbid_others(tmp_path):
    account = {"code": "0x" + READER.hex(), "storage": {"0x1": "0x7"}, "spread": True}
    with start_chain(genesis=genesis_with(tmp_path, account, spread_contracts=False)) as chain:
        assert chain.request("qp_getSpreading", "0x" + "c1" * 20) == "storage"
        assert chain.request("eth_call", {"to": "0x" + "c1" * 20, "data": word(1)}) == word(7)
        for asked in (
            {"data": deploying(READER), "names": SPREAD},
            {"data": bytes(32) + deploying(READER), "to": DEPLOYER, "names": SPREAD},
            {"data": b"\x01", "to": SPREAD},
        ):
            with pytest.raises(RequestFailed, match="this chain has no spread contracts"):
                send(chain, **asked)
    path = genesis_with(tmp_path, {"balance": "0x1", "spread": True})
    with (
        pytest.raises(InvalidInput, match="only a contract can be spread"),
        start_chain(genesis=path),
    ):
        pass
