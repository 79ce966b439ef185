"""The counter contracts of the stored chain that was migrated."""

from eth_abi import encode
from eth_account import Account
from eth_utils import keccak, to_checksum_address

from cluster.local.console.banner import known_keys
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.jsonrpc.limits import SYNC_WAIT_MS_MAX
from tests.releases.stored import MULTICALL

FIRST_BLOCK = 57
KEYS = list(known_keys())
USERS = ["0x" + recipient_of(key).hex() for key in KEYS]

COUNTERS = (
    "0x663f3ad617193148711d28f5334ee4ed07016602",
    "0x057ef64e23666f000b34ae31332854acbd1c8544",
    "0xbded0d2bf404bdcba897a74e6657f1f12e5c6fb6",
    "0x0000000000000000000000000000c0de00000000",
)
"""Contracts of several keys that live away from home. A call counts, and returns the count."""


def data_of(name, kinds, *arguments):
    selector = keccak(text=f"{name}({','.join(kinds)})")[:4]
    return "0x" + (selector + encode(kinds, arguments)).hex()


def send(cluster, key, to, data="0x", value=0):
    account = Account.from_key(key)
    fields = {
        "chainId": 4712,
        "nonce": int(cluster.rpc("eth_getTransactionCount", account.address, "pending"), 16),
        "to": to_checksum_address(to),
        "data": data,
        "value": value,
        "gas": 1_000_000,
        "gasPrice": 10**10,
    }
    raw = account.sign_transaction(fields).raw_transaction.to_0x_hex()
    receipt = cluster.rpc("eth_sendRawTransactionSync", raw, SYNC_WAIT_MS_MAX)
    assert receipt["status"] == "0x1"
    return receipt


def count_everywhere(cluster):
    """One transaction calls contracts of all keys, which the old rules forbade."""

    def counts():
        return [int(cluster.rpc("eth_getStorageAt", one, "0x0", "latest"), 16) for one in COUNTERS]

    before, calls = counts(), [(one, b"") for one in COUNTERS]
    data = data_of("aggregate", ["(address,bytes)[]"], calls)
    receipt = send(cluster, KEYS[3], MULTICALL, data)
    assert counts() == [count + 1 for count in before]
    return receipt
