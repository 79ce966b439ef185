"""Tools recognise a development chain."""

from __future__ import annotations

from quarkparsec.jsonrpc.methods.development.table import DEVELOPMENT_METHODS
from quarkparsec.wire.development import Settings
from tests.jsonrpc.cluster import CHAIN_ID, Door, sign
from tests.jsonrpc.owned_cluster import OwnedCluster


def test_tools_recognise_the_chain_and_learn_its_latest_block() -> None:
    cluster = OwnedCluster()
    door = Door(cluster, methods=DEVELOPMENT_METHODS)
    cluster.seal({0: []})
    head = cluster.head()
    assert door.request("web3_clientVersion").startswith("anvil/QuarkParsec/")
    metadata = door.request("hardhat_metadata")
    assert metadata["chainId"] == CHAIN_ID
    assert metadata["latestBlockNumber"] == 1
    assert metadata["latestBlockHash"] == "0x" + head.hash.hex()
    assert metadata["instanceId"] == "0x" + cluster.roots[0].hash.hex()
    assert door.request("anvil_nodeInfo")["currentBlockNumber"] == "0x1"


def test_tools_can_ask_whether_blocks_are_made_at_once() -> None:
    cluster = OwnedCluster()
    door = Door(cluster, methods=DEVELOPMENT_METHODS)
    for name in ("hardhat_getAutomine", "anvil_getAutomine"):
        cluster.present = Settings()
        assert door.request(name) is True
        cluster.present = Settings(at_once=False)
        assert door.request(name) is False


def test_a_waiting_transaction_can_be_dropped_once() -> None:
    cluster = OwnedCluster()
    door = Door(cluster, methods=DEVELOPMENT_METHODS)
    for nonce, name in enumerate(("hardhat_dropTransaction", "anvil_dropTransaction")):
        raw = sign(nonce=nonce)
        super(OwnedCluster, cluster)._admit(raw)
        (transaction_hash,) = cluster.waiting
        assert door.request(name, "0x" + transaction_hash.hex()) is True
        assert door.request(name, "0x" + transaction_hash.hex()) is False
