"""A follower, and a follower of that one, answer what the producer answers. Their users notice nothing."""

from contextlib import ExitStack
from types import SimpleNamespace

import pytest
import requests

from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.limits import SYNC_WAIT_MS_MAX
from tests.conformance.blocks.load import Load
from tests.patience import wait_for
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    network_of,
    run_script,
    succeeds,
)
from tests.system.followers.sources import changing, source
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.payers import sign
from tests.system.processes.scrapbook import Scrapbook

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def chain(tmp_path_factory):
    """Three clusters in a row. The last one has sent a mixed load, across a split and a change of rules."""
    folder = tmp_path_factory.mktemp("followers")
    with ExitStack() as running:
        producer = running.enter_context(cluster_in(folder, "producer", *devnet_with(folder)))
        near = running.enter_context(follower_of(producer, folder, "--slaves", "2"))
        flags = *devnet_with(folder), "--follow", near.url.replace("http", "ws")
        far = running.enter_context(cluster_in(folder, "far", *flags))
        load = Load(far.url, 0, spreads=True)
        receipts = load.set_up()
        load.send(40, delegations=True)
        Operator(producer).reshard(4)
        load.send(40, delegations=True)
        receipts += load.settle()
        succeeds(producer, "change_rules", "--gas-limit", "40000000", "--yes")
        load.send(40)
        receipts += load.settle()
        Operator(producer).wait_until_swept()
        yield SimpleNamespace(producer=producer, near=near, far=far, receipts=receipts)


def test_every_answer_of_a_follower_is_the_producers(chain):
    contracts = [each["contractAddress"] for each in chain.receipts if each["contractAddress"]]
    accounts = sorted({each["from"] for each in chain.receipts})[:3]
    scrapbook = Scrapbook(chain.producer, accounts, contracts[:1], [], [])
    head = hex(catch_up(chain.far, chain.producer))
    queries = [
        *[("eth_getProof", (each, ["0x0"], head)) for each in (*accounts, *contracts)],
        *[
            ("debug_traceTransaction", (each["transactionHash"], {"tracer": "callTracer"}))
            for each in chain.receipts[::5]
        ],
    ]
    for follower in (chain.near, chain.far):
        scrapbook.check(follower)
        assert JsonRpc(follower.url).request_all(queries) == JsonRpc(
            chain.producer.url
        ).request_all(queries)


def test_a_follower_passes_its_audit(chain):
    assert catch_up(chain.far, chain.producer) > 0
    succeeds(chain.far, "audit", "--all")


def test_a_wallet_sees_the_producers_pool_through_a_follower(chain):
    rpc, alice = JsonRpc(chain.far.url), ACCOUNTS[5]
    later, first = sign(alice, BOB, 1, 1), sign(alice, BOB, 1, 0)
    waiting = rpc.request("eth_sendRawTransaction", later)
    assert rpc.request("eth_getTransactionByHash", waiting)["blockNumber"] is None
    assert "1" in rpc.request("txpool_contentFrom", alice.address)["queued"]
    receipt = rpc.request("eth_sendRawTransactionSync", first, SYNC_WAIT_MS_MAX)
    assert int(receipt["blockNumber"], 16) <= head_of(chain.far)
    assert rpc.request("eth_getTransactionCount", alice.address, "pending") == "0x2"
    assert wait_for(lambda: rpc.request("eth_getTransactionReceipt", waiting), "no receipt")


@pytest.mark.parametrize(
    "raw", [sign(ACCOUNTS[6], BOB, 10**30, 0), "0x02c0"], ids=["too poor", "malformed"]
)
def test_a_follower_refuses_in_the_producers_words(chain, raw):
    def refusal(cluster):
        with pytest.raises(Refused) as refused:
            JsonRpc(cluster.url).request("eth_sendRawTransaction", raw)
        return refused.value.code, refused.value.message

    assert refusal(chain.far) == refusal(chain.producer)


def test_each_cluster_tells_its_place(chain):
    catch_up(chain.far, chain.producer)
    clusters = chain.producer, chain.near, chain.far
    assert [network_of(each)["role"] for each in clusters] == ["producer", "follower", "follower"]
    wait_for(
        lambda: [each.rpc("net_peerCount") for each in clusters] == ["0x1", "0x2", "0x1"],
        "the peers are counted wrongly",
    )
    wait_for(lambda: chain.far.rpc("eth_syncing") is False, "it never is in sync")
    wait_for(lambda: requests.get(f"{chain.far.url}/health", timeout=60).ok, "it isn't healthy")


@pytest.mark.parametrize(
    "order", [("admin_reshard", 8), ("admin_changeRules", {"gasLimit": hex(10**8)})]
)
def test_only_the_producer_changes_the_chain(chain, order):
    with pytest.raises(Refused, match="only its producer can change it"):
        Operator(chain.near).request(*order)


def verify(chain, url, *arguments):
    return run_script(
        "verify", "--url", url, "--genesis", chain.producer.data_dir / "genesis.json", *arguments
    )


def test_a_slot_and_a_receipt_are_proved_with_the_genesis_file_alone(chain):
    receipt = next(each for each in reversed(chain.receipts) if each["logs"])
    contract, head = chain.receipts[16]["contractAddress"], catch_up(chain.far, chain.producer)
    word = chain.far.rpc("eth_getStorageAt", contract, "0x0", hex(head))
    code, said = verify(
        chain, chain.far.url, "--account", contract, "--slot", "0", "--block", head
    )
    assert (code, f"slot 0x0 = {word}" in said) == (0, True), said
    code, said = verify(chain, chain.far.url, "--receipt", receipt["transactionHash"])
    assert (
        code,
        f"gas used {int(receipt['gasUsed'], 16)} log {receipt['logs'][0]['address']}" in said,
    ) == (0, True), said


def test_a_node_that_lies_is_not_believed(chain):
    receipt = chain.receipts[-1]
    lies = changing(
        chain.producer.url,
        eth_getProof=lambda _, asked: chain.producer.rpc("eth_getProof", asked[0], [], "0x1"),
        eth_getTransactionReceipt=lambda found, _: found | {"blockNumber": "0x1"},
    )
    with source(lies) as url:
        for arguments in (
            ("--account", receipt["from"]),
            ("--receipt", receipt["transactionHash"]),
        ):
            code, said = verify(chain, url, *arguments)
            assert (code, "don't trust" in said) == (1, True), said
    assert verify(chain, chain.producer.url, "--receipt", "0x" + keccak(b"").hex())[0] != 0
