"""What wallet tests need: accounts on chosen shards, amounts, and words of call data."""

from functools import cache
from typing import Any, Final

from eth_account import Account
from eth_account.signers.local import LocalAccount
from eth_utils import to_checksum_address

from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.types import Recipient, ShardId, home_key, shard_of

SHARDS: Final = 4


def recipient(of: LocalAccount) -> Recipient:
    return recipient_of(bytes(of.key))


def home_shard(of: Recipient) -> ShardId:
    return shard_of(home_key(of), SHARDS)


def somebody(name: str, shard: int, contract_shard: int | None = None) -> LocalAccount:
    """A new account with its home on `shard`. The home of its first contract can be chosen, too."""
    for attempt in range(10_000):
        account: LocalAccount = Account.from_key(keccak(f"{name} {attempt}".encode()))
        homes = home_shard(recipient(account)), home_shard(create_address(recipient(account), 0))
        if homes == (shard, homes[1] if contract_shard is None else contract_shard):
            return account
    raise AssertionError("no such account")


@cache
def rich() -> LocalAccount:
    """The first account of a development chain, with 10,000 ether."""
    account: LocalAccount = Account.from_key(derive_keys(TEST_MNEMONIC, 1)[0])
    return account


def fee(receipt: Any) -> int:
    """The fee of a transaction."""
    paid: int = receipt["gasUsed"] * receipt["effectiveGasPrice"]
    return paid


def balances(w3: Any, addresses: list[str], block: int) -> list[int]:
    """The balances after a block."""
    return [w3.eth.get_balance(address, block) for address in addresses]


def spelled(address: Recipient) -> str:
    """The address with its checksum, as wallets write it."""
    return to_checksum_address(address)


def unspelled(address: str) -> Recipient:
    return Recipient(bytes.fromhex(address[2:]))


def padded(address: str) -> bytes:
    """An address as a word of call data."""
    return unspelled(address).rjust(32, b"\0")
