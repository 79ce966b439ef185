"""Every other way to read a block gives its list of transactions and receipts, in the same order."""

from itertools import groupby

import rlp
from trie import HexaryTrie

from quarkparsec.crypto.keccak import keccak
from tests.conformance.blocks.shown import HEADER, fields, octets, raw_receipt, raw_transaction
from tests.system.processes.payers import ask, ask_all

NO_UNCLES = keccak(rlp.encode([]))
NO_TRANSACTIONS = keccak(rlp.encode(b""))
SEARCHED_BLOCKS = 32
"""Blocks in one search for logs. They have fewer logs than one answer may."""


def check_as_ethclient(shown):
    """What go-ethereum's client checks of a block, and the hashes that it computes instead of reading them."""
    block = shown.block
    shown.expect("uncles", (octets(block["sha3Uncles"]), block["uncles"]), (NO_UNCLES, []))
    is_empty = octets(block["transactionsRoot"]) == NO_TRANSACTIONS
    shown.expect("whether the root is the empty one", is_empty, not shown.transactions)
    shown.expect("the hash", octets(block["hash"]), keccak(rlp.encode(fields(block, HEADER))))
    for each in shown.transactions:
        shown.expect("a transaction's hash", octets(each["hash"]), keccak(raw_transaction(each)))


def check_is_true(shown):
    """What can be seen of a true block without running it: it follows the lanes, and has Ethereum's roots."""
    check_as_ethclient(shown)
    shown.expect("the lanes", shown.lanes, sorted(shown.lanes))
    lists = map(raw_transaction, shown.transactions), map(raw_receipt, shown.receipts)
    roots = fields(shown.block, "transactionsRoot receiptsRoot")
    shown.expect("roots", roots, list(map(_root, lists)))


def check_nonces(blocks):
    """The nonces of each sender rise."""
    last = {}
    for shown in blocks:
        for each in shown.transactions:
            nonce = int(each["nonce"], 16)
            shown.expect(f"a nonce of {each['from']}", nonce, last.get(each["from"], -1) + 1)
            last[each["from"]] = nonce


def check_lookups(rpc, shown):
    """Single transactions and receipts, raw forms, and logs."""
    block, number, named = shown.block, shown.block["number"], shown.block["hash"]
    hashes = [each["hash"] for each in shown.transactions]
    raws = list(map(raw_transaction, shown.transactions))
    body = [rlp.decode(raw) if raw[0] >= 0xC0 else raw for raw in raws]
    encoded = rlp.encode([fields(block, HEADER), body, [], []])
    cases = [
        ("eth_getBlockByHash", [named, True], block),
        ("eth_getBlockByNumber", [number, False], block | {"transactions": hashes}),
        ("eth_getBlockReceipts", [named], shown.receipts),
        ("eth_getBlockTransactionCountByNumber", [number], hex(len(hashes))),
        ("eth_getLogs", [{"blockHash": named}], shown.logs),
        ("debug_getRawBlock", [number], "0x" + encoded.hex()),
        ("debug_getRawReceipts", [number], ["0x" + raw_receipt(r).hex() for r in shown.receipts]),
        ("eth_getTransactionByBlockNumberAndIndex", [number, hex(len(hashes))], None),
    ]
    for index, (sent, receipt) in enumerate(zip(shown.transactions, shown.receipts, strict=True)):
        cases += [
            ("eth_getTransactionByBlockNumberAndIndex", [number, hex(index)], sent),
            ("eth_getTransactionByBlockHashAndIndex", [named, hex(index)], sent),
            ("eth_getTransactionByHash", [sent["hash"]], sent),
            ("eth_getTransactionReceipt", [sent["hash"]], receipt),
            ("debug_getRawTransaction", [sent["hash"]], "0x" + raws[index].hex()),
        ]
    answers = ask_all(rpc, [case[:2] for case in cases])
    for (method, params, right), answer in zip(cases, answers, strict=True):
        shown.expect(f"{method} of {params}", answer, right)
    indexes = [int(status["transactionIndex"], 16) for status in shown.statuses]
    shown.expect("the indexes of the statuses", indexes, list(range(len(hashes))))


def check_traces(rpc, shown):
    """Traces and the explorer's pages."""
    number = shown.block["number"]
    options = {"tracer": "callTracer", "tracerConfig": {"withLog": True}}
    traces = ask(rpc, "debug_traceBlockByNumber", number, options)
    shown.expect(
        "debug_traceBlockByNumber",
        [(one["txHash"], one["result"]["gasUsed"], "error" in one["result"]) for one in traces],
        [
            (one["transactionHash"], one["gasUsed"], one["status"] == "0x0")
            for one in shown.receipts
        ],
    )
    shown.expect(
        "the logs of callTracer",
        sorted(log for one in traces for log in _traced_logs(one["result"])),
        [_log_summary(log, "logIndex") for log in shown.logs],
    )
    hashes = [each["hash"] for each in shown.transactions]
    calls = ask(rpc, "trace_block", number)
    places = groupby((each["transactionPosition"], each["transactionHash"]) for each in calls)
    shown.expect("trace_block", [place for place, _ in places], list(enumerate(hashes)))
    if hashes:
        alone = ask(rpc, "debug_traceTransaction", hashes[-1], options)
        shown.expect("debug_traceTransaction", alone, traces[-1]["result"])
        own = [each for each in calls if each["transactionHash"] == hashes[-1]]
        shown.expect("trace_transaction", ask(rpc, "trace_transaction", hashes[-1]), own)
        page = ask(rpc, "ots_getBlockTransactions", shown.number, 0, len(hashes))
        listed = [each["hash"] for each in page["fullblock"]["transactions"]]
        shown.expect("ots_getBlockTransactions", listed, hashes)


def check_searches(rpc, blocks):
    """Logs over ranges of blocks: all of them, and those of each contract."""
    for start in range(0, len(blocks), SEARCHED_BLOCKS):
        part = blocks[start : start + SEARCHED_BLOCKS]
        span = {"fromBlock": hex(start), "toBlock": part[-1].block["number"]}
        logs = [log for shown in part for log in shown.logs]
        assert ask(rpc, "eth_getLogs", span) == logs
        for address in sorted({log["address"] for log in logs}):
            own = [log for log in logs if log["address"] == address]
            assert ask(rpc, "eth_getLogs", span | {"address": address}) == own


def _traced_logs(call):
    yield from (_log_summary(log, "index") for log in call.get("logs", ()))
    for inner in call.get("calls", ()):
        yield from _traced_logs(inner)


def _log_summary(log, index_name):
    return int(log[index_name], 16), log["address"], log["topics"], log["data"]


def _root(values):
    trie = HexaryTrie({})
    for index, value in enumerate(values):
        trie[rlp.encode(index)] = value
    return trie.root_hash
