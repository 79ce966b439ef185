"""The development network's accounts, and transactions that web3.py sends for them."""

from typing import Any

from eth_account import Account
from eth_account.signers.local import LocalAccount

from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from tests.patience import PATIENCE_S

KEYS = derive_keys(TEST_MNEMONIC, 10)
ALICE: LocalAccount = Account.from_key(KEYS[0])  # shard 2
BOB: LocalAccount = Account.from_key(KEYS[3])  # shard 2
CAROL: LocalAccount = Account.from_key(KEYS[1])  # shard 0
DAVE: LocalAccount = Account.from_key(KEYS[2])  # shard 0
ERIN: LocalAccount = Account.from_key(KEYS[4])  # shard 1

ETHER = 10**18

GAS_PRICE = 10 * 10**9


def counter_code() -> bytes:
    """Init code of a contract that stores one word.

    Without data it returns the word. With data it stores and logs the data's first word, or reverts with the reason
    "odd" if that word is odd. It is assembled here, so that no compiler is needed.
    """
    read = bytes.fromhex("60005460005260206000f3")
    write = bytes.fromhex("600035806000558060005260206000a100")
    revert = bytes.fromhex(
        "7f08c379a000000000000000000000000000000000000000000000000000000000600052"
        "6020600452"
        "6003602452"
        "7f6f64640000000000000000000000000000000000000000000000000000000000604452"
        "60646000fd"
    )
    entry = bytes((0x36, 0x60, 4 + len(read), 0x57)) + read  # has data? jump
    branch = bytes.fromhex("5b600035600116")  # is it odd?
    odd_at = len(entry) + len(branch) + 3 + len(write)
    runtime = entry + branch + bytes((0x60, odd_at, 0x57)) + write + b"\x5b" + revert
    size = len(runtime)
    return bytes((0x60, size, 0x60, 12, 0x60, 0, 0x39, 0x60, size, 0x60, 0, 0xF3)) + runtime


def word(number: int) -> bytes:
    return number.to_bytes(32, "big")


def send(w3: Any, sender: LocalAccount, **fields: Any) -> Any:
    """Fill in, sign and send a transaction, and wait for its receipt, as applications do."""
    nonce = w3.eth.get_transaction_count(sender.address, "pending")
    transaction = {"chainId": w3.eth.chain_id, "nonce": nonce, **fields}
    if "gas" not in transaction:
        transaction["gas"] = w3.eth.estimate_gas({"from": sender.address, **fields})
    raw = sender.sign_transaction(transaction).raw_transaction
    return w3.eth.wait_for_transaction_receipt(w3.eth.send_raw_transaction(raw), PATIENCE_S, 0.01)


FEES = {"maxFeePerGas": GAS_PRICE, "maxPriorityFeePerGas": 10**9}
