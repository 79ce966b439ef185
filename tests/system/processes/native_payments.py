"""Addresses with shard keys, and native transactions between them."""

from typing import Any

from eth_account.signers.local import LocalAccount
from web3 import HTTPProvider, Web3

from quarkparsec.chain.signer import Unsigned, sign_native
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.types import Address, ShardKey
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.web3_wallets import GAS_PRICE

CHAIN_ID = 20803

ALICE_SHARD = 2
KEY = ShardKey(0xABCDEF00 + ALICE_SHARD)
"""A shard key of Alice's shard that is no account's home key."""


def address(of: LocalAccount, key: ShardKey) -> Address:
    return Address(recipient_of(bytes(of.key)), key)


def text(address: Address) -> str:
    return "0x" + address.encode().hex()


def network(cluster: RunningCluster, key: ShardKey) -> Any:
    """A wallet library at the URL of a shard key."""
    return Web3(HTTPProvider(f"{cluster.url}/key/{key:08x}"))


def native(
    cluster: RunningCluster, sender: LocalAccount, origin: ShardKey, to: Address, value: int
) -> bytes:
    """A signed native transfer with the sender's next nonce."""
    nonce = int(
        cluster.rpc("qp_getTransactionCount", text(address(sender, origin)), "pending"), 16
    )
    unsigned = Unsigned(CHAIN_ID, nonce, 10**9, GAS_PRICE, 21_000, to.recipient, value)
    return sign_native(unsigned, origin, to.shard_key, bytes(sender.key))
