"""Values that hardhat's node gives. tests/system/clients/test_against_hardhat.py compares with that node itself."""

import json

import pytest

from cluster.testing import RequestFailed
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.methods.development.arguments import parse_interval
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from tests.development.audited import audited_chain
from tests.runners.assembler import assemble

GWEI = 10**9
CONTRACT = "0x" + "c1" * 20


@pytest.fixture(scope="module")
def running():
    with audited_chain(4) as chain:
        yield chain


@pytest.fixture
def chain(running):
    with running.isolated():
        yield running


def send(chain, sender=0, **fields):
    numbers = {name: hex(each) for name, each in fields.items() if isinstance(each, int)}
    usual = {"from": chain.accounts[sender].address, "to": CONTRACT}
    return chain.request("eth_sendTransaction", usual | fields | numbers)


def block_of(chain, sent):
    receipt = chain.request("eth_getTransactionReceipt", sent)
    return receipt and int(receipt["blockNumber"], 16)


def set_code(chain, text):
    chain.request("hardhat_setCode", CONTRACT, "0x" + assemble(text).hex())


def load(chain, accounts):
    chain.request("anvil_loadState", "0x" + json.dumps({"accounts": accounts}).encode().hex())


def test_automine_goes_on_until_the_pool_is_empty(chain):
    chain.request("evm_setBlockGasLimit", 21_000)
    later = [send(chain, nonce=nonce, gas=21_000) for nonce in (1, 2)]
    first = send(chain, nonce=0, gas=21_000)
    assert [block_of(chain, each) for each in (first, *later)] == [1, 2, 3]


@pytest.mark.parametrize("is_automatic", [True, False])
def test_a_cheap_transaction_is_mined_when_the_base_fee_has_fallen(chain, is_automatic):
    chain.request("evm_setAutomine", False)
    chain.request("hardhat_setNextBlockBaseFeePerGas", hex(GWEI))
    cheap = send(chain, gasPrice=GWEI * 3 // 4)
    if is_automatic:
        chain.request("evm_setAutomine", True)
        send(chain, 1)
    else:
        chain.request("hardhat_mine", 1_000)
    assert block_of(chain, cheap) == 4


def test_automine_waits_for_no_price_below_the_lowest_base_fee(chain):
    chain.request("evm_setAutomine", False)
    cheap = send(chain, gasPrice=7)
    chain.request("evm_setAutomine", True)
    send(chain, 1)
    assert (block_of(chain, cheap), chain.request("eth_blockNumber")) == (None, "0x1")


@pytest.mark.parametrize(
    ("text", "data"),
    [("42 0 MSTORE8 1 0 REVERT", "0x2a"), ("INVALID", "0x"), ("1 0xffffffff MSTORE", "0x")],
)
def test_a_failing_transaction_is_only_mined_if_it_names_its_gas(chain, text, data):
    set_code(chain, text)
    for fields, head in (({}, "0x0"), ({}, "0x0"), ({"gas": 2**24}, "0x1")):
        with pytest.raises(RequestFailed) as failed:
            send(chain, **fields)
        assert (failed.value.data, chain.request("eth_blockNumber")) == (data, head)
        assert chain.request("eth_pendingTransactions") == []


def test_a_transaction_that_would_fail_prints_once(chain, capsys):
    selector, console = keccak(b"log(uint256)")[:4].hex(), b"console.log".hex()
    set_code(
        chain,
        f"0x{selector} 0 MSTORE 77 32 MSTORE 0 0 36 28 0x{console} GAS STATICCALL 0 0 REVERT",
    )
    with pytest.raises(RequestFailed):
        send(chain)
    assert capsys.readouterr().out == "console.log: 77\n"


def test_an_estimate_that_runs_out_of_gas_has_data(chain):
    set_code(chain, "1 0xffffffff MSTORE")
    with pytest.raises(RequestFailed, match="gas required exceeds allowance") as failed:
        chain.request("eth_estimateGas", {"to": CONTRACT})
    assert failed.value.data == "0x"


def test_the_pending_nonce_of_a_contract_counts_its_creations(chain):
    set_code(chain, "0 0 0 CREATE")
    chain.request("evm_setAutomine", False)
    send(chain)
    nonces = [
        chain.request("eth_getTransactionCount", CONTRACT, tag) for tag in ("latest", "pending")
    ]
    assert nonces == ["0x0", "0x1"]


@pytest.mark.parametrize("is_spent", [True, False])
def test_a_transaction_behind_a_gap_leaves_with_its_money(chain, is_spent):
    most = 9_000 * 10**18
    send(chain, nonce=5, value=most)
    if is_spent:
        send(chain, value=most)
    else:
        chain.request("hardhat_setBalance", chain.accounts[0].address, "0x00")
    assert chain.request("eth_pendingTransactions") == []


def test_a_mined_transaction_cannot_be_dropped(chain):
    sent = send(chain)
    with pytest.raises(RequestFailed, match="already mined"):
        chain.request("hardhat_dropTransaction", sent)
    assert chain.request("anvil_dropTransaction", sent) is False


def test_only_an_impersonation_can_be_stopped(chain):
    chain.request("hardhat_impersonateAccount", CONTRACT)
    assert [chain.request("hardhat_stopImpersonatingAccount", CONTRACT) for _ in range(2)] == [
        True,
        False,
    ]


def test_times_rise_without_an_interval(chain):
    chain.request("evm_setNextBlockTimestamp", "4000000000")  # in decimal
    chain.request("hardhat_mine", 3, 0)
    assert chain.request("eth_getBlockByNumber", "latest", False)["timestamp"] == hex(
        4_000_000_002
    )


def test_a_range_of_intervals_is_its_mean():
    assert [parse_interval(each) for each in (7, [3_000, 6_000], [0, 1])] == [7, 4_500, 1]
    for wrong in ([], [1], [2, 1], [1, 2, 3], [1, None]):
        with pytest.raises(InvalidInput):
            parse_interval(wrong)


def test_a_reverted_call_leaves_no_code_in_another_shard(chain):
    far, hashes = "0x" + "c2" * 20, []
    set_code(chain, f"0 0 0 0 0 {far} GAS CALL")
    chain.request("hardhat_setCode", far, "0x" + assemble("1 0 SSTORE").hex())
    for _ in range(2):
        with chain.isolated():
            chain.request("evm_setNextBlockTimestamp", 4_000_000_000)
            send(chain)
            hashes.append(chain.request("eth_getBlockByNumber", "latest", False)["hash"])
            assert chain.findings() == []
    assert hashes[0] == hashes[1]


def test_a_dump_leaves_the_history_contract_to_the_chain(chain):
    history = "0x" + HISTORY_ADDRESS.hex()
    chain.request("evm_mine")
    load(
        chain, {history: {"nonce": 1, "code": "0x00", "balance": "0x7", "storage": {"0x0": "0x1"}}}
    )
    first = chain.request("eth_getBlockByNumber", "0x0", False)["hash"]
    assert chain.request("eth_getStorageAt", history, "0x0", "latest") == first
    assert chain.request("eth_getBalance", history, "latest") == "0x7"


def test_a_dump_takes_away_code_that_it_lacks(chain):
    set_code(chain, "INVALID")
    load(chain, {CONTRACT: {"code": "0x"}})
    assert chain.request("eth_getCode", CONTRACT, "latest") == "0x"


def test_a_dump_has_no_earlier_states(chain):
    assert chain.request("anvil_dumpState", False) == chain.request("anvil_dumpState")
    with pytest.raises(RequestFailed, match="earlier blocks"):
        chain.request("anvil_dumpState", True)
