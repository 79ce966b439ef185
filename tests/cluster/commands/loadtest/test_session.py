"""Whole load tests with a small chain over real HTTP."""

import asyncio
from unittest.mock import AsyncMock

import pytest
from aiohttp.test_utils import TestServer
from aiohttp.web import Application
from rich.progress import Progress

from cluster.commands.loadtest.payments import TokenTransfers, Transfers
from cluster.commands.loadtest.preparation import LoadPlan
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.session import run_load_test
from cluster.commands.loadtest.signing import Wallet
from cluster.commands.loadtest.tracker import LoadTracker
from cluster.commands.loadtest.workload import Workload
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import parse_data
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from quarkparsec.errors import Rejected, Unavailable
from tests.cluster.commands.loadtest.small_node import SmallNode
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow

TRANSFERS = Transfers()
FUNDED = [Wallet(key) for key in derive_keys(TEST_MNEMONIC, 10)]


def _node(shard_count: int) -> SmallNode:
    return SmallNode({wallet.recipient: 10**22 for wallet in FUNDED}, shard_count)


def _load(
    node: SmallNode,
    funded: list[Wallet],
    batch: int = 1,
    workload: Workload = TRANSFERS,
    probes: int = 8,
    timeout_s: float = 20,
    as_wallets: bool = False,
) -> LoadReport:
    async def run() -> LoadReport:
        application = Application()
        application.router.add_post("/", node.serve)
        async with TestServer(application) as server:
            plan = LoadPlan(
                url=str(server.make_url("/")),
                transactions=120,
                senders=12,
                in_flight=4,
                batch=batch,
                workload=workload,
                probes=probes,
                poll_s=0.001,
                backlog=50,
                timeout_s=timeout_s,
                seed=b"seed",
                as_wallets=as_wallets,
            )
            return await run_load_test(plan, funded, Progress(disable=True))

    return run_steadily(run())


@pytest.mark.parametrize("shard_count", [1, 4])
@pytest.mark.parametrize("batch", [1, 25])
def test_every_transaction_is_committed_and_checked(shard_count: int, batch: int) -> None:
    node = _node(shard_count)
    report = _load(node, FUNDED, batch)
    assert report.is_flawless
    assert report.committed == report.accepted == 120
    assert report.commit_s >= report.send_s > 0
    assert report.idle
    assert report.idle.samples == 8
    assert report.waits
    assert report.waits.samples == 120
    assert set(report.shards) | set(report.shards_without_funds) == set(range(shard_count))
    assert node.crossed == []


@pytest.mark.parametrize("kind", [Transfers, TokenTransfers])
@pytest.mark.parametrize(("percent", "crossing"), [(0, 0), (10, 12), (50, 60), (100, 120)])
def test_the_share_of_transactions_between_shards_is_exact(
    kind: type[Transfers | TokenTransfers], percent: int, crossing: int
) -> None:
    node = _node(4)
    report = _load(node, FUNDED, 25, kind(percent), probes=0)
    assert report.is_flawless
    assert report.committed == 120
    assert len(node.crossed) == crossing


def test_transactions_between_shards_need_two_shards() -> None:
    with pytest.raises(Rejected, match="needs 2 shards"):
        _load(_node(1), FUNDED, 1, Transfers(10))


def test_a_shard_without_a_funded_account_gets_no_load_and_is_reported() -> None:
    report = _load(_node(4), FUNDED[:1])
    assert report.is_flawless
    assert len(report.shards) == 1
    assert sorted(report.shards + report.shards_without_funds) == [0, 1, 2, 3]


def test_a_refused_transaction_is_counted_by_its_error_and_ends_its_stream() -> None:
    node = _node(1)
    node.refused.add(9)  # the last of each sender's ten; a prober only sends eight
    report = _load(node, FUNDED[:1])
    assert report.errors == {"nonce N is not liked": 12}
    assert report.committed == 120 - 12
    assert report.wrong_nonces == 0
    assert not report.is_flawless


def test_failed_receipts_are_found_after_the_measurement() -> None:
    node = _node(1)
    node.failing.add(9)
    report = _load(node, FUNDED[:1])
    assert report.committed == 120
    assert report.failed == 12
    assert not report.is_flawless


def test_a_load_test_needs_funded_accounts() -> None:
    with pytest.raises(Rejected, match="has money"):
        _load(SmallNode({}, 1), FUNDED)


def test_a_node_need_not_tell_its_version():
    node = _node(1)
    node.web3_clientVersion = None
    report = _load(node, FUNDED)
    assert (report.is_flawless, report.client) == (True, "unknown client")


@pytest.mark.parametrize(
    ("is_funded", "words"),
    [
        (False, "no load was sent, because"),
        (True, "120 of 120 transactions were seen in blocks, but"),
    ],
)
def test_a_node_that_is_away_ends_the_test_with_how_far_it_got(is_funded, words):
    def receipt(transaction_hash):
        if not is_funded or node.sent.total() > 120:
            raise Unavailable("slave-1 can't be reached")
        return answer(transaction_hash)

    node = _node(1)
    answer, node.eth_getTransactionReceipt = node.eth_getTransactionReceipt, receipt
    with pytest.raises(Unavailable, match=f"{words} .*: slave-1 can't be reached"):
        _load(node, FUNDED, probes=0)


def test_a_node_that_is_away_for_a_probe_says_that_no_load_was_sent():
    def send(raw):
        if node.sent.total() > funding:
            raise Unavailable("slave-1 can't be reached")
        return answer(raw)

    _load(node := _node(1), FUNDED, probes=8)
    funding = sum(node.sent[each.recipient] for each in FUNDED)
    node = _node(1)
    answer, node.eth_sendRawTransaction = node.eth_sendRawTransaction, send
    with pytest.raises(Unavailable, match="no load was sent, because the measurement before it"):
        _load(node, FUNDED, probes=8)


@pytest.mark.parametrize("is_taken", [False, True])
def test_a_transaction_whose_answer_was_lost_counts_if_it_is_committed(is_taken):
    def send(raw):
        transaction = decode_transaction(parse_data(raw))
        if lost or transaction.nonce != 2 or transaction.sender == FUNDED[0].recipient:
            return answer(raw)
        lost.append(is_taken and answer(raw))
        raise Unavailable("the connection was lost")

    node, lost = _node(1), []
    answer, node.eth_sendRawTransaction = node.eth_sendRawTransaction, send
    report = _load(node, FUNDED[:1], probes=0)
    assert report.errors == {"the connection was lost": 1}
    assert (report.skipped, report.wrong_nonces) == (7, 0)
    assert report.committed == report.accepted == 112 + is_taken


def test_after_a_timeout_unsent_transactions_are_not_refused_and_late_ones_are_no_wrong_nonces(
    monkeypatch,
):
    monkeypatch.setattr(LoadTracker, "record_block", AsyncMock())  # so the backlog stays full
    report = _load(_node(1), FUNDED, probes=0, timeout_s=0.2)
    assert report.errors == {"timed out after 0.2 s": 1}
    assert (report.accepted, report.skipped, report.wrong_nonces) == (50, 70, 0)
    assert not report.is_flawless


def test_wallets_estimate_every_transaction_and_never_have_two_waiting():
    node = _node(4)
    report = _load(node, FUNDED, probes=0, as_wallets=True)
    assert (report.is_flawless, report.committed, node.estimates) == (True, 120, 120)
    assert (report.as_json()["style"], report.retries) == ("wallets", 0)
    assert max(map(len, node.blocks[-report.blocks :])) <= report.senders


def test_a_wallet_stops_at_a_refusal_and_the_report_names_it():
    node = _node(1)
    node.refused.add(4)
    report = _load(node, FUNDED[:1], probes=0, as_wallets=True)
    assert report.errors == {"nonce N is not liked": 12}
    assert (report.committed, report.skipped, report.wrong_nonces) == (48, 60, 0)


def test_wallets_say_which_method_a_node_lacks():
    node = _node(1)
    node.eth_maxPriorityFeePerGas = None
    report = _load(node, FUNDED[:1], probes=0, as_wallets=True)
    assert report.errors == {"a wallet's read: eth_maxPriorityFeePerGas: no such method": 12}
    assert (report.committed, report.skipped) == (0, 120)


def test_a_node_that_hangs_ends_the_test_after_its_timeout(monkeypatch):
    async def hang(_request):
        await asyncio.sleep(3_600)

    monkeypatch.setattr("cluster.commands.loadtest.session.REQUEST_TIMEOUT_S", 0)
    node = _node(1)
    node.serve = hang
    with pytest.raises(Unavailable, match="Timeout"):
        _load(node, FUNDED, timeout_s=0.1)
