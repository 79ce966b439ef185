"""eth_*: the chain as a whole."""

import pytest

from quarkparsec.wire.network import NetworkStatus
from tests.jsonrpc.accounts import CHAIN_ID
from tests.jsonrpc.headers import COINBASE


def test_the_chain_id_is_the_clusters(door) -> None:
    assert int(door.request("eth_chainId"), 16) == CHAIN_ID


def test_the_block_number_follows_the_head(door, chain) -> None:
    assert door.request("eth_blockNumber") == "0x2"
    chain.mine()
    assert door.request("eth_blockNumber") == "0x3"


def test_a_producer_never_syncs_and_owns_no_accounts(door) -> None:
    assert door.request("eth_syncing") is False
    assert door.request("eth_accounts") == []


def test_the_coinbase_is_that_of_the_head(door) -> None:
    assert door.request("eth_coinbase") == "0x" + COINBASE.hex()


@pytest.mark.parametrize(
    ("status", "trouble", "highest"),
    [
        (NetworkStatus(follows=True, highest=3), "", None),
        (NetworkStatus(follows=True, highest=9, is_syncing=True), "", "0x9"),
        (NetworkStatus(follows=True, trouble="no source is usable"), "", "0x2"),
        (NetworkStatus(follows=True), "the master can't be reached", "0x2"),
        (NetworkStatus(trouble="it has no key to sign with"), "the disk is full", None),
    ],
)
def test_a_follower_is_syncing_unless_it_keeps_up_with_the_chain(
    stub_door, stub, status: NetworkStatus, trouble: str, highest: str | None
) -> None:
    stub.network.status, stub.trouble = status, trouble
    progress = {"startingBlock": "0x0", "currentBlock": "0x2", "highestBlock": highest}
    assert stub_door.request("eth_syncing") == (progress if highest else False)
