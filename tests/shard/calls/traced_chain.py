"""A chain in one thread whose blocks can be traced, and a plain EVM that checks their prestates."""

from typing import NamedTuple

import orjson

from quarkparsec.chain.block_order import BlockOrder, outline_of
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import LATEST_REVISION, ChainRules
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.messages import ChainParameters
from quarkparsec.shard.calls.state_reader import KeptRows, StateReader
from quarkparsec.shard.calls.tips import unpaid_tips
from quarkparsec.shard.calls.tracing import trace_transactions
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.state.place import Place
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import home_key, shard_of
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.traces import PastBlock, TraceOptions, TraceTransactions
from tests.conformance.block_case import AccountContents, contents_of_account
from tests.reshard.shards import CHAIN, Shards
from tests.runners.dict_state import DictState
from tests.serializability.violation import require
from tests.shard.rounds import COINBASE

RULES = ChainRules(
    1, CHAIN.fork, CHAIN.gas_limit, CHAIN.gas_limit, COINBASE, spread_contracts=True
)._replace(revision=LATEST_REVISION)
CONTEXT = CHAIN._replace(spread_contracts=True, revision=LATEST_REVISION)
PARAMETERS = ChainParameters(CHAIN.chain_id, RULES, any_key=True, everywhere=frozenset())
PRESTATE = TraceOptions("prestateTracer")
DIFFERENCE = TraceOptions("prestateTracer", diff_mode=True)


class Listed(NamedTuple):
    """A transaction in the block of a shard."""

    shard_id: int
    position: int
    transaction: Transaction
    receipt: Receipt


class TracedChain:
    """Makes blocks, and traces them later."""

    def __init__(self, shard_count, entries, coinbase=COINBASE, children_at_home=False):
        chosen = {"coinbase": coinbase, "children_at_home": children_at_home}
        self.context = CONTEXT._replace(**chosen)
        self.shards = Shards(shard_count, entries, self.context, RULES._replace(**chosen))
        self.genesis = {
            address.recipient: AccountContents(entry.nonce, entry.balance, entry.code)
            for address, entry in entries.items()
        }
        self._cache = KeptRows()
        self.shard_counts = {}
        """By block number."""

    def send(self, intents):
        """Make a block with these transactions, and further ones for those that have to wait."""
        candidates, sent = [], []
        for intent in intents:
            nonce = self.shards.nonce(intent.sender, home_key(intent.sender)) + sent.count(
                intent.sender
            )
            candidates.append(self.shards.candidate(intent.sign(nonce), intent.frame_key))
            sent.append(intent.sender)
        while candidates:
            self.shards.round(*candidates)
            self.shard_counts[self.shards.epoch] = self.shards.count
            done = {each.transaction.hash for each in self.listed(self.shards.epoch)}
            candidates = [
                each for each in self.shards.waiting if each.transaction.hash not in done
            ]

    def listed(self, number):
        """The transactions of all shards, in the order of the cluster's block."""
        order, by_shard = self._by_shard(number)
        return order.merge(by_shard)

    def _by_shard(self, number):
        outlines, by_shard = {}, {}
        for shard_id in range(self.shard_counts[number]):
            blocks = BlockStore(self.shards.stores[shard_id])
            block, receipts = blocks.block(number), blocks.receipts(number)
            outlines[shard_id] = outline_of(block.serial_order, receipts)
            by_shard[shard_id] = [
                Listed(
                    shard_id,
                    position,
                    decode_transaction(entry.raw, entry.sender),
                    receipts[position],
                )
                for position, entry in enumerate(block.entries)
            ]
        return BlockOrder(outlines), by_shard

    def traces(self, number, options):
        """The traces of a whole block, by the hashes of the transactions."""
        found = {}
        for shard_id in {each.shard_id for each in self.listed(number)}:
            found |= self.traces_of(number, shard_id, None, options)
        return found

    def traces_of(self, number, shard_id, position, options, tips=()):
        """The traces of one shard's block: all of them, or the one at a position."""
        count = self.shard_counts[number]
        block = PastBlock(
            number,
            bytes(32),
            count,
            0,
            participants=tuple(range(count)),
            unpaid_tips=tuple(map(to_amount, tips)),
        )
        query = TraceTransactions(shard_id, self.shards.count, block, position, options, "")
        snapshot = self.shards.stores[shard_id].snapshot()
        reader = StateReader(snapshot, self._ask, self._cache, self.shards.count, number)
        answer = trace_transactions(PARAMETERS, reader, query, lambda: False)
        return {each.transaction_hash: orjson.loads(each.json) for each in answer.traces}

    def _ask(self, query):
        count = self.shards.count
        shard_id = getattr(query, "shard_id", None)
        shard_id = shard_of(query.shard_key, count) if shard_id is None else shard_id
        shard = Shard(None, shard_id, None, self.shards.stores[shard_id], count)
        return query.read(query.handle(shard))

    def check_prestates(self):
        """Raises Violation unless each prestate is a part of the true state, and enough for its transaction."""
        state = self.genesis
        for number in self.shard_counts:
            prestates, differences = (self.traces(number, each) for each in (PRESTATE, DIFFERENCE))
            context = CONTEXT._replace(number=number, timestamp=CONTEXT.timestamp + number)
            tips = 0
            for index, one in enumerate(self.listed(number)):
                name = f"transaction {index} of block {number}"
                shown = prestates[one.transaction.hash]
                prestate = _holdings(shown, {})
                for at, holding in prestate.items():
                    true = state.get(at, AccountContents())
                    words = {slot: true.storage.get(slot, 0) for slot in holding.storage}
                    require(
                        holding == true._replace(storage=words),
                        f"{name}: the prestate of {at.hex()} is {holding}, not {true}",
                    )
                done, after = _run(prestate, one.transaction, context)
                receipt = one.receipt.status, one.receipt.gas_used, one.receipt.logs
                is_same = (
                    isinstance(done, Done) and (done.status, done.gas_used, done.logs) == receipt
                )
                require(is_same, f"{name}: its prestate gives another receipt: {done}")
                changed = _applied(prestate, differences[one.transaction.hash])
                require(changed == after, f"{name}: diffMode gives {changed}, not {after}")
                alone = self.traces_of(number, one.shard_id, one.position, PRESTATE)
                require(
                    alone == {one.transaction.hash: shown},
                    f"{name}: alone, it has another prestate",
                )
                _, state = _run(state, one.transaction, context)
                tips += done.tip
            coinbase = state[COINBASE]
            state = state | {COINBASE: coinbase._replace(balance=coinbase.balance + tips)}

    def check_coinbase(self):
        """Raises Violation unless the differences show the coinbase as one plain EVM leaves it, with all tips."""
        state, coinbase = self.genesis, self.context.coinbase
        for number in self.shard_counts:
            order, by_shard = self._by_shard(number)
            receipts = {at: [each.receipt for each in some] for at, some in by_shard.items()}
            unpaid, tips = unpaid_tips(order, receipts, self.context.base_fee, 0), 0
            context = self.context._replace(number=number, timestamp=CONTEXT.timestamp + number)
            whole = {}
            for shard_id in order.shards:
                whole |= self.traces_of(number, shard_id, None, DIFFERENCE, unpaid[shard_id])
            for one in order.merge(by_shard):
                before = state.get(coinbase, AccountContents()).balance + tips
                done, state = _run(state, one.transaction, context)
                tips += done.tip
                after = state.get(coinbase, AccountContents()).balance + tips
                trace, name = whole[one.transaction.hash], f"0x{coinbase.hex()}"
                old = trace["pre"].get(
                    name, {"balance": hex(before) if before == after else "0x0"}
                )
                new = old | trace["post"].get(name, {})
                shown = int(old["balance"], 16), int(new["balance"], 16)
                require(shown == (before, after), f"the coinbase has {shown}, not {before, after}")
                own = unpaid[one.shard_id][one.position : one.position + 1]
                alone = self.traces_of(number, one.shard_id, one.position, DIFFERENCE, own)
                require(alone == {one.transaction.hash: trace}, "alone, it has another difference")
            paid = state.get(coinbase, AccountContents())
            state = state | {coinbase: paid._replace(balance=paid.balance + tips)}


def _run(holdings, transaction, context):
    """Run a transaction on one EVM that has only these accounts. Returns its outcome, and the accounts after it."""
    state = DictState()
    for at, one in holdings.items():
        words = {slot: word for slot, word in one.storage.items() if word}
        state.put(at, one.balance, one.nonce, one.code, words, home_key(at))
    working = WorkingState(state, Place(0, 1))
    done = execute(working, transaction, home_key(transaction.sender), context)
    state.absorb(working)
    return done, {at: contents_of_account(state, at) for at in state.accounts}


def _holdings(shown, before):
    """The accounts in an answer of prestateTracer. A field that it lacks stays as it is in `before`."""
    found = {}
    for name, account in shown.items():
        at = bytes.fromhex(name[2:])
        was = before.get(at, AccountContents())
        words = {int(slot, 16): int(word, 16) for slot, word in account.get("storage", {}).items()}
        found[at] = AccountContents(
            account.get("nonce", was.nonce),
            int(account.get("balance", hex(was.balance)), 16),
            bytes.fromhex(account["code"][2:]) if "code" in account else was.code,
            {**was.storage, **words},
        )
    return found


def _applied(prestate, difference):
    """The accounts after the changes of diffMode. What only its `pre` names is gone."""
    state = dict(prestate)
    for at, old in _holdings(difference["pre"], {}).items():
        was = state.pop(at)
        if f"0x{at.hex()}" in difference["post"]:
            state[at] = was._replace(storage={**was.storage, **dict.fromkeys(old.storage, 0)})
    state |= _holdings(difference["post"], state)
    return {
        at: one._replace(storage={slot: word for slot, word in one.storage.items() if word})
        for at, one in state.items()
    }
