"""A little history on a running cluster, for the example requests to ask about."""

from typing import Any, Final

from eth_account import Account
from eth_account.signers.local import LocalAccount
from eth_utils import to_checksum_address

from cluster.commands.loadtest.token import (
    CREATION_CODE,
    DEPLOY_GAS,
    mint_call,
    mint_gas,
    transfer_call,
)
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Recipient
from tests.patience import wait_for
from tests.system.processes.running_cluster import RunningCluster

CHAIN_ID: Final = 20803
FEES: Final[dict[str, Any]] = {"maxFeePerGas": 10**10, "maxPriorityFeePerGas": 10**9}
SOMEBODY: Final = Account.from_key(keccak(b"somebody")).address
TRANSFER: Final = "0x" + keccak(b"Transfer(address,address,uint256)").hex()


class Scene:
    """An account that has sent a transaction of each type, and a token of which it has given away a part."""

    def __init__(self, cluster: RunningCluster, key: bytes) -> None:
        self._cluster = cluster
        self._account: LocalAccount = Account.from_key(key)
        self.account: Final[str] = self._account.address
        self._nonce = int(cluster.rpc("eth_getTransactionCount", self.account, "pending"), 16)
        listed = {"address": SOMEBODY, "storageKeys": ["0x" + "00" * 32]}
        delegation = Account.from_key(keccak(b"delegator")).sign_authorization(
            {"chainId": CHAIN_ID, "address": SOMEBODY, "nonce": 0}
        )
        self.receipts: Final[dict[str, Any]] = {
            "legacy": self._do(gasPrice=10**10),
            "access list": self._do(gasPrice=10**10, accessList=[listed], gas=40_000),
            "dynamic fee": self._do(**FEES),
            "delegation": self._do(authorizationList=[delegation], gas=100_000, **FEES),
        }
        creation = self._do(to="", value=0, data=CREATION_CODE, gas=DEPLOY_GAS, **FEES)
        self.token: Final[str] = to_checksum_address(creation["contractAddress"])
        self._do_with_token(mint_call([_recipient(self.account)], 1_000))
        self.transfer: Final = "0x" + transfer_call(_recipient(SOMEBODY), 7).hex()
        """Calldata for the token."""
        self.filters: Final[list[str]] = [
            cluster.rpc("eth_newFilter", {"address": self.token, "fromBlock": "0x0"}),
            cluster.rpc("eth_newBlockFilter"),
        ]
        """Filters that have already collected something."""
        self.last: Final = self.pay()
        """The receipt of a transaction with a log."""
        self.receipts["creation"], self.receipts["token"] = creation, self.last
        status = cluster.rpc("qp_getTransactionStatus", self.last["transactionHash"])
        self.fingerprint: Final = status["fingerprint"]
        self.shard_id: Final = status["shardId"]

    def signed(self, ahead: int = 0, key: bytes | None = None, **fields: Any) -> str:
        """A signed transaction that hasn't been sent, with a nonce so far `ahead` of the next one."""
        account = self._account if key is None else Account.from_key(key)
        nonce = self._nonce + ahead if key is None else 0
        usual = {"chainId": CHAIN_ID, "nonce": nonce, "to": SOMEBODY, "value": 1, "gas": 30_000}
        signed: str = account.sign_transaction(usual | fields).raw_transaction.to_0x_hex()
        return signed

    def pay(self) -> dict[str, Any]:
        """Give somebody 7 tokens. Returns the receipt."""
        return self._do_with_token(bytes.fromhex(self.transfer[2:]))

    def _do_with_token(self, data: bytes) -> dict[str, Any]:
        return self._do(to=self.token, value=0, gas=mint_gas(1), data=data, **FEES)

    def _do(self, **fields: Any) -> dict[str, Any]:
        sent = self._cluster.rpc("eth_sendRawTransaction", self.signed(**fields))
        self._nonce += 1
        receipt: dict[str, Any] = wait_for(
            lambda: self._cluster.rpc("eth_getTransactionReceipt", sent), f"no receipt: {fields}"
        )
        assert receipt["status"] == "0x1", receipt
        return receipt


def _recipient(address: str) -> Recipient:
    return Recipient(bytes.fromhex(address[2:]))
