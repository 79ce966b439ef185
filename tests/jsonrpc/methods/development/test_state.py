"""Accounts change wherever they live, without a block."""

import re

import pytest

from quarkparsec.limits import CHOSEN_TIME_S_MAX
from tests.jsonrpc.methods.development.asking import (
    FIRST,
    SECOND,
    STRANGERS,
    balance,
    height,
    refusal,
    returned,
    send,
)
from tests.system.processes.web3_wallets import counter_code, word

RETURNS_SLOT_7 = "0x60075460005260206000f3"
WORD = "0x" + word(77).hex()

HARDHAT = (
    ("hardhat_setBalance", "0x0100"),
    ("hardhat_setNonce", "0x09"),
    ("hardhat_setStorageAt", "0x7", WORD),
    ("hardhat_setCode", RETURNS_SLOT_7),
)
ANVIL = (
    ("anvil_setBalance", 256),
    ("anvil_setNonce", "0x9"),
    ("anvil_setStorageAt", "0x" + word(7).hex(), WORD),
    ("anvil_setCode", RETURNS_SLOT_7),
)


@pytest.mark.parametrize("setters", [HARDHAT, ANVIL])
def test_accounts_change_in_every_shard_and_the_next_block_keeps_that(chain, setters):
    for who in STRANGERS:
        for method, *values in setters:
            assert chain.request(method, who, *values) is True
    for number in (0, 1):
        assert height(chain) == number
        for who in STRANGERS:
            assert (balance(chain, who), returned(chain, who)) == (256, 77)
            assert chain.request("eth_getTransactionCount", who, "latest") == "0x9"
            assert chain.request("eth_getCode", who, "latest") == RETURNS_SLOT_7
        chain.request("evm_mine")


def test_the_code_of_a_contract_away_from_its_home_can_be_replaced_and_removed(chain):
    for creator in chain.accounts[:4]:
        fields = {"from": creator.address, "data": "0x" + counter_code().hex()}
        contract = send(chain, **fields)["contractAddress"]
        chain.request("anvil_setCode", contract, "0x602a60005260206000f3")
        assert returned(chain, contract) == 42
        chain.request("anvil_setCode", contract, "0x")
        assert chain.request("eth_getCode", contract, "latest") == "0x"


def test_the_greatest_balance_and_the_latest_time_stop_nothing(chain):
    said = refusal(chain, "hardhat_setBalance", SECOND, hex(2**256 - 1)).message
    (most,) = re.findall("balance is too high.*at most (0x[0-9a-f]+)", said)
    chain.request("hardhat_setBalance", SECOND, most)
    chain.request("evm_mine", CHOSEN_TIME_S_MAX - 1)
    send(chain, to=SECOND, value="0x1")
    assert balance(chain, SECOND) == int(most, 16) + 1
    huge = {"value": hex(2**255), "gasPrice": hex(2**230)}
    send(chain, **{"from": SECOND, "to": STRANGERS[0], **huge})
    assert balance(chain, STRANGERS[0]) == 2**255


def test_a_nonce_does_not_go_down_so_no_transaction_runs_twice(chain):
    send(chain, to=STRANGERS[0])
    assert "must not be smaller" in refusal(chain, "hardhat_setNonce", FIRST, "0x0").message
