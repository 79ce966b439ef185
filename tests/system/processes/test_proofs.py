"""The verifier in the manual accepts a real cluster's proofs, and none from another shard."""

import re
from itertools import product

import pytest
from trie.exceptions import BadTrieProof

from quarkparsec.chain.signer import Unsigned, sign_native
from quarkparsec.crypto.keccak import keccak
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.spreading import SPREAD_ADDRESS, SWITCH_ON
from quarkparsec.types import home_key
from tests.patience import PATIENCE_S
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT
from tests.system.processes.wallet import recipient, rich, somebody, spelled, unspelled
from tests.system.processes.web3_wallets import ETHER, FEES, GAS_PRICE, counter_code, send, word

pytestmark = pytest.mark.processes

KEY = 0xABCDEF04
"""A key of shard 0, and after the split of shard 4."""
SLOTS = [0, 9]
MULTICALL = "0xca11bde05977b3631167028862be2a173976ca11"
DEPLOYERS = [somebody("far", 1, 2), somebody("near", 3, 3), somebody("also near", 0, 0)]
DEPLOYERS += [SPREADER := somebody("spreader", 2, 1)]
VISITOR, NOBODY = somebody("visitor", 1), somebody("nobody", 2)


@pytest.fixture(scope="module")
def verify():
    (source,) = re.findall(
        r"```python\n(.*?)```", (ROOT / "docs/reference/proofs.md").read_text(), re.DOTALL
    )
    names = {}
    exec(source, names)  # noqa: S102 - the manual's own code
    return names["verify"]


@pytest.fixture(scope="module")
def history(cluster):
    """Contracts at home, away from it and spread, and blocks before, at and after a split."""
    w3, operator, contracts = cluster.web3(), Operator(cluster), []
    for deployer in DEPLOYERS:
        send(w3, rich(), to=deployer.address, value=ETHER, **FEES)
        if deployer is SPREADER:
            send(w3, deployer, to=spelled(SPREAD_ADDRESS), data=SWITCH_ON, **FEES)
        contracts.append(send(w3, deployer, data=counter_code(), **FEES)["contractAddress"])
        send(w3, deployer, to=contracts[-1], data=word(42), **FEES)
    nonce = w3.eth.get_transaction_count(rich().address)
    unsigned = Unsigned(w3.eth.chain_id, nonce, 1, GAS_PRICE, 21_000, recipient(VISITOR), 5)
    raw = sign_native(unsigned, home_key(recipient(rich())), KEY, bytes(rich().key))
    paid = w3.eth.wait_for_transaction_receipt(w3.eth.send_raw_transaction(raw), PATIENCE_S, 0.01)
    split = operator.reshard(8)
    operator.wait_until_swept()
    for contract in contracts:
        send(w3, rich(), to=contract, data=word(44), **FEES)
    return contracts, [
        "0x0",
        "0x2",
        hex(paid["blockNumber"]),
        hex(split),
        hex(split + 1),
        "latest",
    ]


def proof(client, address, block):
    """The state root, the address and the slots, and the answer for them."""
    answer = client.request("eth_getProof", address, list(map(hex, SLOTS)), block)
    header = client.request("eth_getBlockByNumber", answer["blockNumber"], False)
    assert answer["blockHash"] == header["hash"]
    assert block in ("latest", answer["blockNumber"])
    return unspelled(header["stateRoot"]), unspelled(address), SLOTS, answer


def account(client, address, block):
    """What other methods say."""
    asked = [
        (f"eth_get{what}", [address, block]) for what in ("Code", "TransactionCount", "Balance")
    ]
    asked += [("eth_getStorageAt", [address, hex(slot), block]) for slot in SLOTS]
    code, *numbers = client.request_all(asked)
    nonce, balance, *words = (int(each, 16) for each in numbers)
    return (nonce, balance, keccak(unspelled(code)), words) if nonce or balance else None


def test_accounts_slots_and_their_absence_are_proved_at_every_block(
    cluster, verify, history
) -> None:
    (contracts, blocks), client = history, JsonRpc(cluster.url)
    users = [each.address for each in (*DEPLOYERS, VISITOR, NOBODY)]
    for address, block in product([*contracts, MULTICALL, *users], blocks):
        assert verify(*proof(client, address, block)) == account(client, address, block)
    assert [verify(*proof(client, contracts[0], each))[3] for each in blocks[2::3]] == [
        [42, 0],
        [44, 0],
    ]


def test_the_url_of_a_key_proves_its_users_and_all_contracts(cluster, verify, history) -> None:
    (contracts, blocks), client = history, JsonRpc(f"{cluster.url}/key/{KEY:08x}")
    for block in blocks[2:]:
        for address in (*contracts, MULTICALL):
            assert verify(*proof(client, address, block)) == account(client, address, block)
        assert verify(*proof(client, VISITOR.address, block), KEY)[1] == 5
        assert verify(*proof(client, NOBODY.address, block), KEY) is None


def test_no_other_account_can_answer_for_the_slot_of_a_spread_contract(
    cluster, verify, history
) -> None:
    (*_, spread), blocks = history
    for block in blocks[2:]:
        *asked, answer = proof(JsonRpc(cluster.url), spread, block)
        _, unused = answer["storageProof"]
        assert verify(*asked, answer)[3] in ([42, 0], [44, 0])
        for wrong in (unused, {"proof": []}, {"proof": [], "part": answer}):
            with pytest.raises((ValueError, KeyError, BadTrieProof)):
                verify(*asked, answer | {"storageProof": [wrong, unused]})


def test_no_other_shard_can_answer_for_an_account(cluster, verify, history) -> None:
    (far, *_), blocks = history
    client, elsewhere = JsonRpc(cluster.url), JsonRpc(f"{cluster.url}/key/{KEY:08x}")
    *asked, absent = proof(elsewhere, DEPLOYERS[0].address, "latest")
    with pytest.raises((ValueError, BadTrieProof)):
        verify(*asked, absent)
    for block in blocks[2:]:
        *asked, answer = proof(client, far, block)
        only_the_reference = answer | answer["home"] | {"home": None}
        fewer = {"shardCount": hex(int(answer["shardCount"], 16) // 2)}
        for wrong in (only_the_reference, answer | {"home": None}, answer | fewer):
            with pytest.raises((ValueError, BadTrieProof)):
                verify(*asked, wrong)


def test_the_command_proves_only_the_balance_of_the_history_contract(cluster, history) -> None:
    address, (*_, block, _) = spelled(HISTORY_ADDRESS), history[1]
    assert int(cluster.rpc("eth_getStorageAt", address, "0x1", block), 16)
    wanted = "--account", address, "--slot", "1", "--block", str(int(block, 16))
    code, said = Operator(cluster).run_script("verify", "--url", cluster.url, *wanted)
    assert (code, said.splitlines()[1:4]) == (
        0,
        ["balance  0", "nonce    not proved", "slot     0x1 not proved"],
    )
