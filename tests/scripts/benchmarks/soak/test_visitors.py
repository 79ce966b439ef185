"""The visitors of a soak run find each planted fault of a node, and name it."""

import asyncio
from collections import Counter
from contextlib import nullcontext
from functools import partial
from itertools import pairwise
from types import SimpleNamespace

import pytest
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Traffic
from benchmarks.soak import proxy, visitors
from benchmarks.soak.ledger import Ledger
from eth_account import Account

from cluster.commands.loadtest import wallet_style
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected, Unavailable

BASE_FEE, TIP, GAS = 100, 7, 21_001


class SkippingLoop(asyncio.SelectorEventLoop):
    """An event loop whose clock stands still, and jumps to the next timer when there is nothing to do."""

    def __init__(self):
        super().__init__()
        self.now_s = 0
        self._selector.select = self._skip

    def _skip(self, timeout):
        self.now_s += timeout
        return []

    def time(self):
        return self.now_s


@pytest.fixture(autouse=True)
def _clock_of_the_loop(monkeypatch):
    clock = SimpleNamespace(monotonic=lambda: asyncio.get_running_loop().time())
    for module in (visitors, proxy, wallet_style):
        monkeypatch.setattr(module, "time", clock)


class Node:
    """Makes a block of each transaction. It answers a method of `delays_s` late, but acts at once."""

    def __init__(self, bug="", **delays_s):
        self.bug, self.delays_s = bug, delays_s
        self.raws, self.hashes, self.nonces, self.sent_at_s = [], [], Counter(), []

    async def send_batch(self, calls):
        answers = [self.answer(method, *params) for method, params in calls]
        await asyncio.sleep(self.delays_s.get(calls[0][0], 0))
        return answers

    def answer(self, method, *params):
        match method:
            case "eth_sendRawTransaction":
                return self.take(bytes.fromhex(params[0][2:]))
            case "eth_blockNumber":
                return hex(len(self.hashes))
            case "eth_getBlockByNumber":
                number = 0 if self.bug == "lags" else len(self.hashes)
                return {"number": hex(number), "baseFeePerGas": hex(BASE_FEE)}
            case "eth_getTransactionCount":
                return hex(self.nonces[params[0]] + (self.bug == "miscounts"))
            case "eth_maxPriorityFeePerGas":
                return hex(TIP)
            case "eth_estimateGas":
                errors = {"refuses": Rejected("no"), "is busy": Unavailable("later")}
                return errors.get(self.bug, hex(GAS))
            case "eth_getTransactionReceipt" if params[0] in self.hashes:
                receipt = self.receipt(params[0])
                wrong = {"loses": None, "hides": None, "lies": receipt | {"gasUsed": "0x1"}}
                return wrong.get(self.bug, receipt)
            case "eth_getBlockReceipts":
                one = [self.receipt(self.hashes[int(params[0], 16) - 1])]
                return {"loses": [], "repeats": 2 * one, "lacks a block": None}.get(self.bug, one)
        return None

    def take(self, raw):
        self.raws.append(raw)
        self.sent_at_s.append(asyncio.get_running_loop().time())
        if self.bug != "forgets":
            self.hashes.append(data(keccak(raw)))
            self.nonces[Account.recover_transaction(raw).lower()] += 1
        return Rejected("no") if self.bug == "denies" else data(keccak(raw))

    def receipt(self, transaction):
        status = "0x0" if self.bug == "reverts" else "0x1"
        return {"transactionHash": transaction, "status": status}


def visit(send_batch, ledger, seconds=1, users=2, wallets=None):
    """Send two transactions a second. `wallets` provides their way to the node, if that isn't the indexer's."""

    async def run():
        traffic = Traffic(LOADS["pay"], 1, addresses(users))
        async with wallets or nullcontext(send_batch) as send:
            await visitors.Visitors(send_batch, ledger, traffic, 2).run(seconds, send)

    with ledger.recording_errors():
        asyncio.run(run(), loop_factory=SkippingLoop)
    return ledger.flaws()


LOST, WAITED = "0 of 2 were committed", "2 × a wallet still waited in the end"
UNEXPECTED = "2 × a receipt of a transaction that was refused, or already has a receipt"


@pytest.mark.parametrize("answer_s", [0, 3], ids=["answer first", "block first"])
@pytest.mark.parametrize(
    ("bug", "flaws"),
    [
        ("", []),
        ("loses", [WAITED, LOST]),
        ("lacks a block", ["2 × a block before the latest one is unknown", LOST]),
        ("repeats", [UNEXPECTED]),
        ("denies", ["2 × eth_sendRawTransaction: no", UNEXPECTED]),
        ("reverts", ["2 × reverted"]),
        ("refuses", ["2 × eth_estimateGas: no"]),
        ("is busy", ["2 × eth_estimateGas: later"]),
        ("miscounts", ["2 × the pending nonce is 1, not 0"]),
        ("lies", ["2 × a wallet's receipt differs from that in the block"]),
    ],
)
def test_a_planted_fault_is_named(bug, flaws, answer_s):
    node = Node(bug, eth_sendRawTransaction=answer_s)
    assert sorted(visit(node.send_batch, Ledger(), seconds=1)) == sorted(flaws)


def test_a_receipt_that_only_its_block_has_is_a_flaw():
    node = Node("hides", eth_sendRawTransaction=3)
    denied, waited = visit(node.send_batch, Ledger())
    assert ("was denied a receipt" in denied, waited) == (True, WAITED)


def test_a_transaction_is_signed_with_the_answers_of_the_node():
    node = Node()
    assert visit(node.send_batch, Ledger(), users=1) == []
    fields = [[*map(int.from_bytes, rlp.decode(raw[1:])[1:5])] for raw in node.raws]
    assert fields == [[nonce, TIP, 2 * BASE_FEE + TIP, GAS] for nonce in (0, 1)]


def test_a_lost_transaction_is_neither_sent_again_nor_replaced():
    node = Node("forgets")
    flaws = visit(node.send_batch, Ledger(), users=1)
    assert (flaws[0], flaws[-1]) == ("1 × the pending nonce is 0, not 1", "0 of 1 were committed")
    assert len(node.raws) == 1


def test_a_users_next_wallet_waits_until_the_last_has_sent():
    ledger = Ledger()
    assert visit(Node(eth_estimateGas=2).send_batch, ledger, seconds=2, users=1) == []
    assert ledger.committed == 4


def test_a_run_ends_once_no_host_answers_a_wallet():
    async def unanswered(_):
        raise Unavailable("no host has answered")

    flaws = visit(Node().send_batch, Ledger(), wallets=nullcontext(unanswered))
    assert flaws == ["1 × no host has answered"]


def test_a_run_ends_once_too_much_waits(monkeypatch):
    monkeypatch.setattr(visitors, "BACKLOG_S_MAX", 0)
    assert "doesn't keep up" in visit(Node().send_batch, Ledger())[0]


@pytest.mark.parametrize(
    "slow", ["eth_getTransactionCount", "eth_getTransactionReceipt", "eth_getBlockReceipts"]
)
def test_slow_reads_do_not_lower_the_rate_of_transactions(slow):
    node, ledger = Node(**{slow: 3}), Ledger()
    assert (visit(node.send_batch, ledger, seconds=5, users=10), ledger.committed) == ([], 10)
    assert [b - a for a, b in pairwise(node.sent_at_s)] == pytest.approx([0.5] * 9)


def test_a_latest_block_before_one_that_another_gateway_has_named_is_a_flaw():
    ledger = Ledger()
    ledger.check_head(1, known=0)
    flaws = visit(Node("miscounts").send_batch, ledger)
    assert (
        "3 × the latest block went back" in flaws
    )  # twice for the indexer, and once for a wallet


def test_an_outdated_block_for_a_wallets_fees_is_a_flaw():
    assert visit(Node("lags").send_batch, Ledger()) == ["1 × the latest block went back"]


def test_a_receipt_that_is_gone_or_in_another_block_is_a_flaw():
    visit(Node().send_batch, ledger := Ledger())
    given = ledger.pop_receipts()
    ledger.check_receipts("a", given, given)
    ledger.check_receipts("b", given, [None, given[1] | {"blockHash": "0x"}])
    assert ledger.flaws() == ["2 × a receipt is gone or has changed at b"]


@pytest.mark.parametrize(
    ("refusal", "accepted"), [("already known", 2), ("nonce too low: 1", 2), ("isn't known", 0)]
)
def test_a_transaction_whose_answer_was_lost_counts_if_the_next_gateway_has_it(
    refusal, accepted, monkeypatch
):
    node, ledger, asked = Node(), Ledger(), Counter()

    async def send_batch(url, calls):
        if calls[0][0] != "eth_sendRawTransaction":
            return await node.send_batch(calls)
        (raw,) = calls[0][1]
        asked[raw, url] += 1
        if bytes.fromhex(raw[2:]) in node.raws:
            return [Rejected(refusal)]
        await node.send_batch(calls)
        raise Unavailable("the connection was lost")

    monkeypatch.setattr(proxy, "send_batch", send_batch)
    monkeypatch.setattr(proxy, "pool", lambda url, _: nullcontext(partial(send_batch, url)))
    balancer = proxy.Proxy(["a", "b", "c"], ledger)
    flaws = visit(balancer.send_batch, ledger, wallets=balancer.pool(2))
    assert (ledger.committed, not flaws) == (accepted, bool(accepted))
    # Each was sent to two gateways, with the same bytes, and both failures are on record.
    assert ([*asked.values()], len(node.raws), len(balancer.repeated)) == ([1] * 4, 2, 2)
