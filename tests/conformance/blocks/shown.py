"""A block as JSON-RPC shows it, and the encodings that Ethereum's clients compute from that."""

from typing import Any, NamedTuple

import rlp

from tests.serializability.violation import Violation
from tests.system.processes.payers import ask, ask_all

HEADER = (
    "parentHash sha3Uncles miner stateRoot transactionsRoot receiptsRoot logsBloom #difficulty #number #gasLimit "
    "#gasUsed #timestamp extraData mixHash nonce #baseFeePerGas withdrawalsRoot #blobGasUsed #excessBlobGas "
    "parentBeaconBlockRoot requestsHash"
)
"""Fields in the order of their encoding. Numbers have a #."""
_CALL = "#gas to #value input"
_DYNAMIC = f"#chainId #nonce #maxPriorityFeePerGas #maxFeePerGas {_CALL} accessList"
TRANSACTIONS = {
    "0x0": f"#nonce #gasPrice {_CALL} #v #r #s",
    "0x1": f"#chainId #nonce #gasPrice {_CALL} accessList #yParity #r #s",
    "0x2": f"{_DYNAMIC} #yParity #r #s",
    "0x4": f"{_DYNAMIC} authorizationList #yParity #r #s",
}
LISTED = {
    "accessList": "address storageKeys",
    "authorizationList": "#chainId address #nonce #yParity #r #s",
    "logs": "address topics data",
}


class Shown(NamedTuple):
    """A block with its full transactions, and their receipts and statuses in the same order."""

    block: Any
    receipts: list[Any]
    statuses: list[Any]

    @classmethod
    def read(cls, rpc, number):
        """Waits while a shard is unavailable."""
        block = ask(rpc, "eth_getBlockByNumber", hex(number), True)
        queries = [("qp_getTransactionStatus", [each["hash"]]) for each in block["transactions"]]
        receipts, *statuses = ask_all(rpc, [("eth_getBlockReceipts", [hex(number)]), *queries])
        return cls(block, receipts, statuses)

    @property
    def number(self):
        return int(self.block["number"], 16)

    @property
    def transactions(self):
        return self.block["transactions"]

    @property
    def logs(self):
        return [log for receipt in self.receipts for log in receipt["logs"]]

    @property
    def lanes(self):
        return [int(status["fingerprint"]["lane"], 16) for status in self.statuses]

    @property
    def order_by_shard(self):
        """The indexes of the transactions, for one shard after the other."""
        shards = [int(status["shardId"], 16) for status in self.statuses]
        return sorted(range(len(shards)), key=shards.__getitem__)

    @property
    def is_interleaved(self):
        return self.order_by_shard != sorted(self.order_by_shard)

    def expect(self, what, shown, right):
        """Raise Violation unless the node shows the right value."""
        if shown != right:
            raise Violation(f"{what} in block {self.number}: shown {shown}, right is {right}")


def octets(text):
    return bytes.fromhex((text or "0x")[2:])


def fields(given, names):
    """The fields of an object, ready for RLP."""
    return [_field(name, given[name.lstrip("#")]) for name in names.split()]


def raw_transaction(transaction):
    return _typed(transaction, fields(transaction, TRANSACTIONS[transaction["type"]]))


def raw_receipt(receipt):
    return _typed(receipt, fields(receipt, "#status #cumulativeGasUsed logsBloom logs"))


def _typed(given, items):
    kind = int(given["type"], 16)
    return (bytes((kind,)) if kind else b"") + rlp.encode(items)


def _field(name, value):
    if name in LISTED:
        return [fields(each, LISTED[name]) for each in value]
    if isinstance(value, list):
        return list(map(octets, value))
    return int(value, 16) if name.startswith("#") else octets(value)
