"""Mines a node's blocks again in anvil, and compares what the readers of both show.

Where anvil differs from geth, the node follows geth. So a comparison reduces both answers to what they share.
"""

from tests.conformance.blocks.contention import IDENTITY
from tests.conformance.blocks.shown import raw_transaction
from tests.conformance.blocks.traces import expect_same, within
from tests.system.processes.json_rpc import Refused
from tests.system.processes.payers import ask, ask_all

ACCOUNT = ("eth_getBalance", "eth_getTransactionCount", "eth_getCode")
RECEIPT = "transactionHash status gasUsed cumulativeGasUsed effectiveGasPrice contractAddress"
SLOTS = [f"0x{slot:064x}" for slot in range(4)]
PRECOMPILE = "0x" + IDENTITY.hex()
SELECTORS = {"tracer": "4byteTracer"}
STEPS_EVERY = 5
"""Only every so many transactions have their steps compared, because those are long."""


class AnvilChain:
    """`anvil` and `rpc` are clients of the two nodes. anvil mines only on request, in the order of arrival."""

    def __init__(self, anvil, rpc, alloc):
        self._anvil, self._rpc, self._alloc = anvil, rpc, alloc
        self._shown = self._number = None
        """The block that is being compared, and its number in anvil."""
        self._coinbase = ask(rpc, "eth_getBlockByNumber", "0x0", False)["miner"]
        anvil.request("anvil_setCoinbase", self._coinbase)
        for name, account in alloc.items():
            anvil.request("anvil_setBalance", name, account["balance"])
            anvil.request("anvil_setNonce", name, account.get("nonce", "0x0"))
            anvil.request("anvil_setCode", name, account.get("code", "0x"))
            for slot, word in account.get("storage", {}).items():
                anvil.request("anvil_setStorageAt", name, slot, word)
        anvil.request("evm_mine")

    def check_block(self, shown):
        """Mine the next block with transactions. Raise Violation unless both nodes show the same of it."""
        anvil, self._shown = self._anvil, shown
        anvil.request("anvil_setNextBlockBaseFeePerGas", shown.block["baseFeePerGas"])
        for each in shown.transactions:
            anvil.request("eth_sendRawTransaction", "0x" + raw_transaction(each).hex())
        anvil.request("evm_mine")
        block = anvil.request("eth_getBlockByNumber", "latest", False)
        self._number = block["number"]
        header = "transactionsRoot receiptsRoot logsBloom gasUsed"
        self._expect("the header", _only(shown.block, header), _only(block, header))
        self._compare("eth_getBlockReceipts", _each(lambda receipt: _only(receipt, RECEIPT)))
        self._compare_calls()
        self._compare_accounts()
        self._compare_state()
        for each in shown.transactions[::STEPS_EVERY]:
            self._compare("debug_traceTransaction", _steps, {}, of=each["hash"])

    def check_export(self, alloc):
        """Raise Violation unless an export of the last block has anvil's accounts."""
        for name in self._alloc:
            account = alloc[name]
            words = [account.get("storage", {}).get(slot, SLOTS[0]) for slot in SLOTS]
            shown = [account["balance"], account.get("nonce", "0x0"), account.get("code", "0x")]
            right = self._anvil.request_all(_state_queries(name, self._number))
            self._expect(f"the export of {name}", [*shown, *words], right)

    def _compare_calls(self):
        calls = {"tracer": "callTracer", "tracerConfig": {"withLog": True}}
        self._compare("debug_traceBlockByNumber", _results(_outermost_call), calls)
        self._compare("trace_block", _flat_calls)
        flat = ask(self._rpc, "trace_block", self._shown.block["number"])
        # The node lists only operations that took effect, and anvil no payment to a call that destroys its account.
        unlike = {it["transactionHash"] for it in flat if "error" in it or it["type"] == "suicide"}
        for each in self._shown.transactions:
            shown, right = self._both("ots_traceTransaction", of=each["hash"])
            self._expect(
                f"the calls of {each['hash']}", _listed_calls(shown), _listed_calls(right)
            )
            if all(call["to"] != PRECOMPILE for call in right):  # geth doesn't count those
                self._compare("debug_traceTransaction", dict, SELECTORS, of=each["hash"])
            shown, right = self._both("ots_getInternalOperations", of=each["hash"])
            # Unlike Erigon, anvil lists the transaction's own payment.
            right = _payments(right)[bool(each["to"] and each["value"] != "0x0") :]
            if each["hash"] not in unlike:
                self._expect(f"the operations of {each['hash']}", _payments(shown), right)

    def _compare_accounts(self):
        prestate = {"tracer": "prestateTracer"}
        changes = prestate | {"tracerConfig": {"diffMode": True}}
        self._compare("debug_traceBlockByNumber", _results(_changes), changes)
        self._compare("trace_replayBlockTransactions", _each(_state_diff), ["stateDiff"])
        calls = ask(self._rpc, "trace_block", self._shown.block["number"])
        starved = {call["transactionHash"] for call in calls if call.get("error") == "Out of gas"}
        for index, each in enumerate(self._shown.transactions):
            shown, right = self._both("debug_traceTransaction", prestate, of=each["hash"])
            shown, right = self._prestate(shown), self._prestate(right)
            if each["hash"] in starved:
                shown, right = within(shown, right), within(right, shown)
            self._expect(f"the prestate of {index}", shown, right)
            self._compare_storage_ranges(index, right)

    def _compare_storage_ranges(self, index, prestate):
        """anvil has no debug_storageRangeAt, but its prestate has the words that a transaction has used."""
        for name, account in prestate.items():
            if used := account.get("storage"):
                asked = self._shown.block["hash"], index, name, "0x", 1_000
                page = ask(self._rpc, "debug_storageRangeAt", *asked)["storage"].values()
                words = {word["key"]: word["value"] for word in page}
                shown = {slot: words.get(slot, SLOTS[0]) for slot in used}
                self._expect(f"the storage of {name} before {index}", shown, used)

    def _compare_state(self):
        number = self._shown.block["number"]
        for name, account in self._alloc.items():
            right = self._anvil.request_all(_state_queries(name, self._number))
            self._expect(f"{name}", ask_all(self._rpc, _state_queries(name, number)), right)
            if "code" not in account:
                continue
            proof = ask(self._rpc, "eth_getProof", name, SLOTS, number)
            proved = [proof["balance"], proof["nonce"]]
            proved += [f"{int(each['value'], 16):#066x}" for each in proof["storageProof"]]
            self._expect(f"the proof of {name}", proved, right[:2] + right[3:])
            call = {"to": name, "data": "0x" + "00" * 64, "gas": hex(10**6)}
            output = _output(self._anvil, call, self._number)
            self._expect(f"a call of {name}", _output(self._rpc, call, number), output)

    def _prestate(self, accounts):
        """geth shows no account that doesn't exist, and the node no coinbase that a transaction hasn't used."""
        return {name: it for name, it in _existing(accounts).items() if name != self._coinbase}

    def _compare(self, method, reduce, *arguments, of=None):
        shown, right = self._both(method, *arguments, of=of)
        self._expect(f"{method}{[of, *arguments]}", reduce(shown), reduce(right))

    def _both(self, method, *arguments, of=None):
        """The answers about the block, or about the transaction `of`."""
        shown = ask(self._rpc, method, of or self._shown.block["number"], *arguments)
        return shown, self._anvil.request(method, of or self._number, *arguments)

    def _expect(self, what, shown, right):
        expect_same(f"block {self._shown.number}, {what}", shown, right)


def _state_queries(name, number):
    words = [("eth_getStorageAt", [name, slot, number]) for slot in SLOTS]
    return [*((method, [name, number]) for method in ACCOUNT), *words]


def _only(fields, names):
    return {name: fields.get(name) for name in names.split()}


def _each(reduce):
    return lambda answer: [*map(reduce, answer)]


def _results(reduce):
    return _each(lambda trace: reduce(trace["result"]))


def _existing(accounts):
    return {
        name: account
        for name, account in accounts.items()
        if account.keys() & {"nonce", "code"} or account.get("balance") != "0x0"
    }


def _outermost_call(call):
    """In the trace of a block, anvil gives that call the gas of all transactions so far."""
    return _call_tree(call) | {"gasUsed": None}


def _call_tree(call, has_failed=False):
    """The two have other words for errors, and anvil keeps the logs of calls that are undone."""
    if call["type"] == "SELFDESTRUCT":  # anvil doesn't always know its parties
        return call["type"]
    has_failed |= "error" in call
    logs = [] if has_failed else call.get("logs", [])
    return _only(call, "type from to input output value gasUsed") | {
        "fails": "error" in call,
        "logs": [_only(log, "address topics data") for log in logs],
        "calls": [_call_tree(each, has_failed) for each in call.get("calls", ())],
    }


def _flat_calls(calls):
    """Parity leaves out most calls of precompiled contracts. anvil lists them, which shifts the others' addresses."""
    return [
        _only(call, "type transactionHash transactionPosition")
        | _only(call["action"], "callType from to input value")
        | {"fails": "error" in call, "depth": len(call["traceAddress"])}
        for call in calls
        if call["action"].get("to") != PRECOMPILE
    ]


def _listed_calls(calls):
    """anvil leaves out creations and deletions."""
    return [_only(call, "type depth from to input") for call in calls if "CALL" in call["type"]]


def _changes(difference):
    """anvil doesn't show that a delegation is cleared."""
    post = {name: {"code": "0x"} | account for name, account in difference["post"].items()}
    return {"pre": _existing(difference["pre"]), "post": post}


def _state_diff(replay):
    """The changed numbers. anvil shows no change of a delegation, and takes some new accounts for empty ones."""

    def change(delta):
        if delta == "=":
            return None
        ends = delta.get("*") or {"from": delta.get("-", "0x0"), "to": delta.get("+", "0x0")}
        return (
            None if (was := int(ends["from"], 16)) == (now := int(ends["to"], 16)) else [was, now]
        )

    changes = {
        f"{name}, {field}": change(delta)
        for name, account in replay["stateDiff"].items()
        for field, delta in (_only(account, "balance nonce") | account["storage"]).items()
    }
    return {what: ends for what, ends in changes.items() if ends}


def _payments(operations):
    """anvil leaves out some creations."""
    return [operation for operation in operations if operation["type"] == 0]


def _output(rpc, call, number):
    try:
        return ask(rpc, "eth_call", call, number)
    except Refused:
        return "it fails"


def _steps(trace):
    return [_only(step, "pc op gas depth stack") for step in trace["structLogs"]]
