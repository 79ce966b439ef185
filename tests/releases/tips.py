"""Corrects the recorded state diffs of releases before 0.7.0, which left the coinbase without its tips."""

from tests.system.processes.json_rpc import JsonRpc


def add_tips(cluster, calls):
    """Change the recorded answers that show the coinbase to what the receipts of their blocks say."""
    rpc = JsonRpc(cluster.url)
    for call in calls:
        result = call["answer"].get("result")
        if not isinstance(result, dict) or not ("post" in result or result.get("stateDiff")):
            continue
        coinbase, earlier, own = _tips(rpc, call["params"][0])
        if coinbase in result.get("post", ()):
            _add(result["pre"][coinbase], "balance", earlier)
            _add(result["post"][coinbase], "balance", earlier + own)
        elif coinbase in result.get("stateDiff", ()):
            change = result["stateDiff"][coinbase]["balance"]["*"]
            _add(change, "from", earlier)
            _add(change, "to", earlier + own)


def _tips(rpc, transaction_hash):
    """The coinbase of a transaction's block, the tips of the transactions before it, and its own."""
    receipt = rpc.request("eth_getTransactionReceipt", transaction_hash)
    block = rpc.request("eth_getBlockByNumber", receipt["blockNumber"], False)
    base_fee, index = int(block["baseFeePerGas"], 16), int(receipt["transactionIndex"], 16)
    tips = [
        int(each["gasUsed"], 16) * (int(each["effectiveGasPrice"], 16) - base_fee)
        for each in rpc.request("eth_getBlockReceipts", block["number"])
    ]
    return block["miner"], sum(tips[:index]), tips[index]


def _add(holder, name, wei):
    holder[name] = hex(int(holder[name], 16) + wei)
