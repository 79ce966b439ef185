"""The visitors of a soak run find each planted fault of a node, and name it."""

import asyncio
from unittest.mock import Mock

import pytest
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Traffic
from benchmarks.soak import proxy, visitors
from benchmarks.soak.ledger import Ledger

from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected, Unavailable


class Node:
    """Makes a block of each transaction."""

    def __init__(self, bug=""):
        self.bug, self.hashes = bug, []

    async def send_batch(self, calls):
        return [self.answer(method, *params) for method, params in calls]

    def answer(self, method, *params):
        match method:
            case "eth_sendRawTransaction":
                self.hashes.append(data(keccak(bytes.fromhex(params[0][2:]))))
            case "eth_blockNumber":
                return hex(len(self.hashes))
            case "eth_getTransactionCount":
                return "0x1" if self.bug == "miscounts" else "0x0"
            case "eth_call" if self.bug == "refuses":
                return Rejected("no")
            case "eth_getBlockReceipts":
                status = "0x0" if self.bug == "reverts" else "0x1"
                one = [{"transactionHash": self.hashes[int(params[0], 16) - 1], "status": status}]
                return {"loses": [], "repeats": 2 * one, "lacks a block": None}.get(self.bug, one)
        return None


def visit(send_batch, ledger):
    traffic = Traffic(LOADS["pay"], 1, addresses(2))
    with ledger.recording_errors():
        asyncio.run(visitors.Visitors(send_batch, ledger, traffic, 2).run(1))
    return ledger.flaws()


LOST = "0 of 2 were committed"


@pytest.mark.parametrize(
    ("bug", "flaws"),
    [
        ("", []),
        ("loses", [LOST]),
        ("lacks a block", ["2 × a block before the latest one is unknown", LOST]),
        ("repeats", ["2 × a receipt of a transaction that was refused, or already has a receipt"]),
        ("reverts", ["2 × reverted"]),
        ("refuses", ["2 × eth_call: no"]),
        ("miscounts", ["2 × a pending nonce isn't the number of accepted transactions"]),
    ],
)
def test_a_planted_fault_is_named(bug, flaws, monkeypatch):
    monkeypatch.setattr(visitors, "DRAIN_S", 0)
    assert visit(Node(bug).send_batch, Ledger()) == flaws


def test_a_run_ends_once_too_much_waits(monkeypatch):
    monkeypatch.setattr(visitors, "BACKLOG_S_MAX", 0)
    assert "doesn't keep up" in visit(Node().send_batch, Ledger())[0]


def test_slow_reads_do_not_lower_the_rate_of_transactions(monkeypatch):
    node, ledger, asked = Node(), Ledger(), []
    costs_s = {"eth_getTransactionCount": 3, "eth_sendRawTransaction": 0.5}

    async def send_batch(calls):
        asked.append(calls[0][0])
        return await node.send_batch(calls)

    clock = Mock(monotonic=lambda: sum(costs_s.get(method, 0) for method in asked))
    monkeypatch.setattr(visitors, "time", clock)
    traffic = Traffic(LOADS["pay"], 1, addresses(10))
    asyncio.run(visitors.Visitors(send_batch, ledger, traffic, 2).run(5))
    assert (ledger.committed, ledger.flaws()) == (10, [])
    assert asked.count("eth_getTransactionCount") == 2


def test_a_latest_block_before_one_that_another_gateway_has_named_is_a_flaw():
    ledger = Ledger()
    ledger.check_head(1, known=0)
    assert visit(Node().send_batch, ledger) == ["1 × the latest block went back"]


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
    node, ledger, asked = Node(), Ledger(), []

    async def send_batch(url, calls):
        if calls[0][0] != "eth_sendRawTransaction":
            return await node.send_batch(calls)
        asked.append(url)
        if node.hashes:
            return [Rejected(refusal)] * len(calls)
        await node.send_batch(calls)
        raise Unavailable("the connection was lost")

    monkeypatch.setattr(proxy, "send_batch", send_batch)
    flaws = visit(proxy.Proxy(["a", "b"], ledger).send_batch, ledger)
    assert (sorted(asked), ledger.committed, not flaws) == (["a", "b"], accepted, bool(accepted))
