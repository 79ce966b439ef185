"""What is compared of answers, blocks and state. Whatever is left out here differs on purpose.

Hashes of blocks and state roots differ, because the state lies in shards. Messages and codes of errors are geth's.
"""

from eth_account import Account

from tests.system.clients.differential.nodes import Failure
from tests.system.clients.toolbox import KEYS

ERA_S = 10**7
"""Clocks are only moved by multiples of this, and compared in it, so the clock on the wall doesn't matter."""

SIGNERS = {Account.from_key(key).address.lower(): key for key in KEYS[:6]}

CONTEXT = "0x" + "c0" * 20
"""Logs what it sees of its block, in the order of `_CONTEXT_FIELDS`."""

COMPLETED = b"\xfe\xe5".hex()
"""The end of the input of a transaction whose gas or fee cap the node chooses."""

_CONTEXT_FIELDS = "timestamp number miner baseFeePerGas mixHash gasLimit parentHash"
_BLOCK = "gasUsed gasLimit baseFeePerGas miner difficulty"
_TRANSACTION = "from to nonce value input type accessList authorizationList"
_PRICED = "gas maxFeePerGas maxPriorityFeePerGas"
_RECEIPT = (
    "status type from to gasUsed cumulativeGasUsed effectiveGasPrice logsBloom "
    "blockNumber transactionIndex"
)
_LOG = "address topics data logIndex transactionIndex blockNumber"


def answer_view(answer):
    """A failure is its return data, or only the fact."""
    if not isinstance(answer, Failure):
        return answer
    data = answer.data.get("data") if isinstance(answer.data, dict) else answer.data
    return "refused" if data is None else f"failed with {data}"


def transaction_view(transaction):
    shown = _some(transaction, _TRANSACTION + " chainId" * (transaction["type"] != "0x0"))
    if transaction["input"].endswith(COMPLETED):
        return shown | _some(transaction, "maxPriorityFeePerGas")
    return shown | _some(transaction, _PRICED + " hash" * (transaction["from"] in SIGNERS))


def pending_view(block):
    return _some(block, _BLOCK) | {
        "era": _era(block),
        "transactions": [transaction_view(each) for each in block["transactions"]],
    }


def news(node, chosen_time, chosen_seeds):
    """The blocks since the last look, or the first and last of many; and what waits."""
    head, waiting = node.ask_all(
        [("eth_getBlockByNumber", "latest", True), ("eth_pendingTransactions",)]
    )
    number = int(head["number"], 16)
    between = range(node.seen + 1, number)[:6]
    blocks = node.ask_all([("eth_getBlockByNumber", hex(each), True) for each in between])
    blocks += [head] * (number > node.seen)
    node.seen = number
    return {
        "blocks": [_block_view(node, each, chosen_time, chosen_seeds) for each in blocks],
        "head": number,
        "pool": sorted(
            map(transaction_view, waiting), key=lambda each: (each["from"], each["nonce"])
        ),
    }


def state_view(node, addresses, tag):
    reads = {
        f"{method} {address}": (method, address, *more, tag)
        for address in addresses
        for method, *more in (
            ("eth_getBalance",),
            ("eth_getTransactionCount",),
            ("eth_getCode",),
            ("eth_getStorageAt", "0x0"),
        )
    }
    return dict(zip(reads, map(answer_view, node.ask_all(reads.values())), strict=True))


def log_view(log):
    return _some(log, _LOG) | ({"data": None} if log["address"] == CONTEXT else {})


def first_difference(wanted, found, path=""):
    """Where two views differ, in words; "" if they don't."""
    if wanted == found:
        return ""
    if isinstance(wanted, dict) and isinstance(found, dict):
        inner = ((name, wanted.get(name), found.get(name)) for name in wanted | found)
    elif isinstance(wanted, list) and isinstance(found, list) and len(wanted) == len(found):
        inner = zip(range(len(wanted)), wanted, found, strict=True)
    else:
        inner = ()
    within = (first_difference(one, other, f"{path}/{name}") for name, one, other in inner)
    return next(
        filter(None, within), f"{path}: hardhat has {wanted!r:.600}, we have {found!r:.600}"
    )


def _block_view(node, block, chosen_time, chosen_seeds):
    receipts = node.ask_all(
        [("eth_getTransactionReceipt", each["hash"]) for each in block["transactions"]]
    )
    shown = pending_view(block) | _some(block, "number logsBloom")
    shown["receipts"] = [_receipt_view(each, block) for each in receipts]
    shown["has the chosen time"] = int(block["timestamp"], 16) == chosen_time
    shown["chosen prevrandao"] = block["mixHash"] in chosen_seeds and block["mixHash"]
    if all("hash" in each for each in shown["transactions"]):
        shown |= _some(block, "transactionsRoot")
    if not any(log["address"] == CONTEXT for each in receipts for log in each["logs"]):
        shown |= _some(block, "receiptsRoot")
    return shown


def _receipt_view(receipt, block):
    context = "0x" + "".join(f"{int(block[name], 16):064x}" for name in _CONTEXT_FIELDS.split())
    return _some(receipt, _RECEIPT) | {
        "logs": [log_view(each) for each in receipt["logs"]],
        "saw its block": all(
            each["data"] == context for each in receipt["logs"] if each["address"] == CONTEXT
        ),
        # As geth, we also name the address of a creation that has failed.
        "contractAddress": receipt["status"] == "0x1" and receipt["contractAddress"],
        "names its block": receipt["blockHash"] == block["hash"],
    }


def _era(block):
    return round(int(block["timestamp"], 16) / ERA_S)


def _some(given, names):
    return {name: given.get(name) for name in names.split()}
