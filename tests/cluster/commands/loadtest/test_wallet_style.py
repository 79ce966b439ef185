"""A wallet reads before it sends, and then waits. The wallets of a provider share what is the same for all."""

import asyncio
from collections import Counter

import pytest

from cluster.commands.loadtest import wallet_style
from cluster.commands.loadtest.signing import DynamicFeeTransaction, Wallet
from cluster.commands.loadtest.token import transfer_call
from cluster.commands.loadtest.wallet_style import RETRY_WAITS_S, Provider
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

WALLET, TO, NONCE, GAS = Wallet(b"\1" * 32), b"\2" * 20, 3, 50_000
OWNER = data(WALLET.recipient)


class Node:
    """Answers by a table of methods. An answer may be a function."""

    def __init__(self, **answers):
        self.answers = {
            "eth_getTransactionCount": hex(NONCE),
            "eth_estimateGas": hex(GAS),
        } | answers
        self.calls = []

    async def call(self, method, *params):
        self.calls.append((method, *params))
        await asyncio.sleep(0)
        answer = self.answers.get(method, "0x0")
        return answer() if callable(answer) else answer


def signed(value=0, call=b""):
    return WALLET.sign(DynamicFeeTransaction(1, NONCE, 1, 2, GAS, TO, value, call))


def prepare(node, transaction, wallets=1, slowdown=1e-3):
    async def run():
        await asyncio.gather(
            *(provider.prepare(WALLET.recipient, transaction) for _ in range(wallets))
        )

    provider = Provider(node, slowdown)
    asyncio.run(run())
    return provider


@pytest.mark.parametrize(
    ("value", "call", "balance"),
    [
        (5, b"", ("eth_getBalance", OWNER, "latest")),
        (
            0,
            transfer_call(TO, 9),
            ("eth_call", {"to": data(TO), "data": "0x70a08231" + OWNER[2:].zfill(64)}, "latest"),
        ),
    ],
)
def test_a_wallet_reads_its_balance_its_nonce_the_fees_and_an_estimate(value, call, balance):
    prepare(node := Node(), signed(value, call))
    assert node.calls == [
        balance,
        ("eth_getTransactionCount", OWNER, "pending"),
        ("eth_getBlockByNumber", "latest", False),
        ("eth_maxPriorityFeePerGas",),
        (
            "eth_estimateGas",
            {"from": OWNER, "to": data(TO), "value": hex(value), "data": data(call)},
        ),
    ]


def test_a_draft_is_filled_from_the_answers_to_the_same_requests():
    answers = {
        "eth_getBlockByNumber": {"baseFeePerGas": "0x64"},
        "eth_maxPriorityFeePerGas": "0x7",
    }
    filling, preparing = (Node(eth_estimateGas=hex(GAS - 1), **answers) for _ in range(2))
    draft = DynamicFeeTransaction(1, NONCE, 1, 2, GAS, TO, 5)
    filled = asyncio.run(Provider(filling).fill(WALLET.recipient, draft))
    assert filled == draft._replace(tip=7, fee_cap=207, gas_limit=GAS - 1)
    prepare(preparing, WALLET.sign(draft))
    assert filling.calls == preparing.calls


def test_wallets_share_the_latest_block_and_nothing_else():
    prepare(node := Node(), signed(), wallets=10, slowdown=1e6)
    counts = Counter(method for method, *_ in node.calls)
    assert (counts.pop("eth_getBlockByNumber"), set(counts.values())) == (1, {10})


@pytest.mark.parametrize(
    ("answers", "words"),
    [
        ({"eth_getTransactionCount": "0x2"}, "the pending nonce is 2, not 3"),
        ({"eth_estimateGas": hex(2 * GAS + 1)}, "the estimate of 100001 gas"),
    ],
)
def test_answers_that_contradict_the_transaction_are_errors(answers, words):
    prepare(Node(eth_estimateGas=hex(2 * GAS)), signed())
    with pytest.raises(Rejected, match=words):
        prepare(Node(**answers), signed())


def test_a_read_that_a_busy_node_refuses_is_repeated_but_not_for_ever():
    def busy_node(refusals):
        left = iter(range(refusals))

        def estimate():
            if next(left, None) is not None:
                raise Unavailable("too many calls are waiting")
            return hex(GAS)

        return Node(eth_estimateGas=estimate)

    assert prepare(busy_node(len(RETRY_WAITS_S)), signed()).retries == len(RETRY_WAITS_S)
    with pytest.raises(Unavailable, match="too many calls"):
        prepare(busy_node(len(RETRY_WAITS_S) + 1), signed())


def test_receipts_are_asked_for_at_once_and_then_only_after_a_new_block(monkeypatch):
    def polls():
        return node.calls.count(("eth_blockNumber",))

    async def run():
        provider = Provider(node)
        waits = [provider.wait_for_receipt(signed()) for _ in range(5)]
        return await asyncio.gather(*waits)

    monkeypatch.setattr(wallet_style, "POLL_S", 0.002)
    node = Node(
        eth_blockNumber=lambda: hex(min(2, polls() // 20)),
        eth_getTransactionReceipt=lambda: {"status": "0x1"} if polls() >= 40 else None,
    )
    assert asyncio.run(run()) == [{"status": "0x1"}] * 5
    assert len(node.calls) - polls() == 5 * 3
