"""Runs the blocks that JSON-RPC shows on Ethereum's executable specification, and compares receipts and states."""

from itertools import accumulate
from typing import NamedTuple

from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import home_key, shard_of
from tests.conformance.block_case import AccountContents, BlockCase
from tests.conformance.blocks.load import HISTORY
from tests.conformance.blocks.shown import Shown, fields, octets, raw_transaction
from tests.conformance.random_blocks import SYSTEM_CONTRACTS
from tests.system.processes.payers import ask, ask_all

ACCOUNT = ("eth_getTransactionCount", "eth_getBalance", "eth_getCode")


class Step(NamedTuple):
    """A block, and everything else that is needed to run it."""

    shown: Shown
    fork: str
    shard_count: int
    before: dict[bytes, AccountContents]
    hashes: list[str]
    """The hashes of all earlier blocks."""


class PlainEvm:
    """The specification, beside a node."""

    def __init__(self, specification, rpc):
        self._specification, self._rpc = specification, rpc
        self._chain_id = int(ask(rpc, "eth_chainId"), 16)

    def follow(self, blocks, rules_of, funded):
        """Check all blocks from block 0 on. `funded`: the accounts of block 0 that they use. Returns the steps."""
        state = self._read(dict.fromkeys(funded, ()), 0)
        steps = []
        for shown in blocks[1:]:
            if HISTORY not in state:
                # on Ethereum, a transaction has created it; here, the rules do
                history = self._read({HISTORY: ()}, shown.number - 1)
                state = state | (history if history[HISTORY].code else {})
            hashes = [each.block["hash"] for each in blocks[: shown.number]]
            rules = rules_of(shown.number)
            steps.append(Step(shown, rules["fork"], rules["shards"], state, hashes))
            state = self.check(steps[-1])
        last = max(index for index, step in enumerate(steps) if step.shown.transactions)
        assert not all(map(self._tips_wait, steps[last:]))
        return steps

    def check(self, step, order=None):
        """Run a block, as it is listed or in another order. Returns the state after it. Raises Violation."""
        shown = step.shown
        order = order or range(len(shown.transactions))
        raws = tuple(raw_transaction(shown.transactions[index]) for index in order)
        case = BlockCase(step.fork, step.before | SYSTEM_CONTRACTS, raws)
        ended = self._specification.run(case, _environment(step), self._chain_id)
        shown.expect("invalid transactions", (), ended.rejected)
        _compare_outcomes(shown, order, ended.executed)
        _compare_positions(shown, ended.executed)
        roots = fields(shown.block, "transactionsRoot receiptsRoot logsBloom")
        shown.expect("roots", roots, [ended.transactions_root, ended.receipts_root, ended.bloom])
        after = {at: one for at, one in ended.holdings.items() if at not in SYSTEM_CONTRACTS}
        self._compare_state(step, after)
        return after

    def _compare_state(self, step, after):
        """Compare whatever either side has changed. JSON-RPC can't list accounts, but a trace has those in use."""
        shown, coinbase = step.shown, octets(step.shown.block["miner"])
        slots = {coinbase: set()}
        for address in step.before.keys() | after.keys():
            was, now = (each.get(address, AccountContents()) for each in (step.before, after))
            if was != now or (shown.transactions and address != HISTORY):
                changed = was.storage.items() ^ now.storage.items()
                slots[address] = {slot for slot, _ in changed}
        tracer = {"tracer": "prestateTracer"}
        for trace in ask(self._rpc, "debug_traceBlockByNumber", hex(shown.number), tracer):
            for address, account in trace["result"].items():
                used = {int(slot, 16) for slot in account.get("storage", ())}
                slots.setdefault(octets(address), set()).update(used)
        if self._tips_wait(step):
            after = after | self._read({coinbase: ()}, shown.number - 1)
        for address, holding in self._read(slots, shown.number).items():
            right = after.get(address, AccountContents())
            words = {slot: right.storage.get(slot, 0) for slot in holding.storage}
            shown.expect(f"the state of {address.hex()}", holding, right._replace(storage=words))

    def check_prestates(self, step):
        """Each transaction's trace must show the state that the traces before it have left."""
        shown, state = step.shown, dict(step.before)
        number = hex(shown.number)
        traces = ask(self._rpc, "debug_traceBlockByNumber", number, {"tracer": "prestateTracer"})
        replays = ask(self._rpc, "trace_replayBlockTransactions", number, ["stateDiff"])
        for index, (trace, replay) in enumerate(zip(traces, replays, strict=True)):
            for at, account in trace["result"].items():
                if octets(at) not in (HISTORY, octets(shown.block["miner"])):
                    seen, was = _holding(account), state.get(octets(at), AccountContents())
                    right = was._replace(storage={n: was.storage.get(n, 0) for n in seen.storage})
                    shown.expect(f"{at} before {index}", seen, right)
            for at, difference in replay["stateDiff"].items():
                state[octets(at)] = _changed(state.get(octets(at), AccountContents()), difference)
        miner = shown.block["miner"]
        if any(miner in each["stateDiff"] for each in replays) and not self._tips_wait(step):
            balance = int(ask(self._rpc, "eth_getBalance", miner, number), 16)
            shown.expect(
                "the coinbase after all differences", state[octets(miner)].balance, balance
            )

    def _tips_wait(self, step):
        """A known difference: the coinbase is paid later if its shard has no part in a block, as after a split."""
        block = step.shown.block
        home = shard_of(home_key(octets(block["miner"])), step.shard_count)
        return ask(self._rpc, "qp_getShardBlock", hex(home), block["number"]) is None

    def _read(self, slots, number):
        """Some accounts after a block, each with some of its slots."""
        queries = []
        for address, wanted in slots.items():
            at = "0x" + address.hex()
            queries += [(method, [at, hex(number)]) for method in ACCOUNT]
            queries += [("eth_getStorageAt", [at, hex(slot), hex(number)]) for slot in wanted]
        answers = iter(ask_all(self._rpc, queries))
        return {
            address: AccountContents(
                int(next(answers), 16),
                int(next(answers), 16),
                octets(next(answers)),
                {slot: int(next(answers), 16) for slot in wanted},
            )
            for address, wanted in slots.items()
        }


def _holding(account):
    """What prestateTracer shows."""
    words = {int(slot, 16): int(word, 16) for slot, word in account.get("storage", {}).items()}
    balance, code = int(account["balance"], 16), octets(account.get("code"))
    return AccountContents(account.get("nonce", 0), balance, code, words)


def _changed(was, difference):
    """An account after a field of stateDiff."""

    def now(delta, old, read=lambda text: int(text, 16)):
        return old if delta == "=" else read(delta["*"]["to"] if "*" in delta else delta["+"])

    if "-" in difference["nonce"]:
        return AccountContents()
    words = {int(slot, 16): now(delta, 0) for slot, delta in difference["storage"].items()}
    return AccountContents(
        now(difference["nonce"], was.nonce),
        now(difference["balance"], was.balance),
        now(difference["code"], was.code, octets),
        {**was.storage, **words},
    )


def _environment(step):
    block = step.shown.block
    return {
        "currentCoinbase": block["miner"],
        "currentGasLimit": block["gasLimit"],
        "currentNumber": block["number"],
        "currentTimestamp": block["timestamp"],
        "currentRandom": block["mixHash"],
        "currentBaseFee": block["baseFeePerGas"],
        "currentExcessBlobGas": block["excessBlobGas"],
        "parentBeaconBlockRoot": block["parentBeaconBlockRoot"],
        "blockHashes": {hex(number): each for number, each in enumerate(step.hashes)},
        "withdrawals": block["withdrawals"],
    }


def _compare_outcomes(shown, order, executed):
    """What each transaction has done, wherever it is listed."""
    used = 0
    for index, (succeeded, cumulative, logs) in zip(order, executed, strict=True):
        receipt = shown.receipts[index]
        right = [int(succeeded), cumulative - used, [[a, list(t), d] for a, t, d in logs]]
        shown.expect(f"the outcome of {index}", fields(receipt, "#status #gasUsed logs"), right)
        shown.expect(f"the bloom of {index}", int(receipt["logsBloom"], 16), _bloom(logs))
        used = cumulative
    shown.expect("gasUsed", int(shown.block["gasUsed"], 16), used)


def _compare_positions(shown, executed):
    first_logs = [0, *accumulate(len(each.logs) for each in executed)]
    for index, (sent, receipt) in enumerate(zip(shown.transactions, shown.receipts, strict=True)):
        place = {
            "blockHash": shown.block["hash"],
            "blockNumber": shown.block["number"],
            "transactionIndex": hex(index),
        }
        shown.expect(f"the place of {index}", sent, sent | place)
        place["transactionHash"] = sent["hash"]
        created = create_address(octets(sent["from"]), int(sent["nonce"], 16))
        right = place | {
            "cumulativeGasUsed": hex(executed[index].cumulative_gas_used),
            "contractAddress": None if sent["to"] else "0x" + created.hex(),
            "logs": [
                log | place | {"logIndex": hex(number)}
                for number, log in enumerate(receipt["logs"], first_logs[index])
            ],
        }
        shown.expect(f"the receipt of {index}", receipt, receipt | right)


def _bloom(logs):
    bits = 0
    for address, topics, _ in logs:
        for digest in map(keccak, (address, *topics)):
            for at in (0, 2, 4):
                bits |= 1 << int.from_bytes(digest[at : at + 2], "big") % 2048
    return bits
