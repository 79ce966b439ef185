"""eth_config and eth_capabilities."""

from __future__ import annotations

import zlib

from tests.jsonrpc.cluster import Door, MemoryCluster


def test_the_only_fork_has_always_been_there(door: Door, cluster: MemoryCluster) -> None:
    config = door.request("eth_config")
    assert (config["next"], config["last"]) == (None, None)
    current = config["current"]
    assert current["forkId"] == f"0x{zlib.crc32(cluster.roots[0].hash):08x}"
    assert current["chainId"] == door.request("eth_chainId")
    precompiles = current["precompiles"]
    assert len(precompiles) == 17
    assert precompiles["ECREC"] == "0x" + "00" * 19 + "01"
    assert precompiles["BLS12_MAP_FP2_TO_G2"] == "0x" + "00" * 19 + "11"
    cluster.fork = "cancun"
    assert len(door.request("eth_config")["current"]["precompiles"]) == 10
    cluster.fork = "osaka"
    added = {"P256VERIFY": "0x" + "00" * 18 + "0100"}
    assert door.request("eth_config")["current"]["precompiles"] == precompiles | added


def test_old_states_may_be_gone_but_blocks_stay(door: Door, cluster: MemoryCluster) -> None:
    found = door.request("eth_capabilities")
    everything = {"disabled": False, "oldestBlock": "0x0"}
    assert found["head"]["hash"] == "0x" + cluster.head().hash.hex()
    assert found["state"] == found["tx"] == found["logs"] == found["blocks"] == everything
    cluster.oldest_state = 1
    window = {"type": "window", "retentionBlocks": "0x2"}
    state = {"disabled": False, "oldestBlock": "0x1", "deleteStrategy": window}
    assert door.request("eth_capabilities")["state"] == state
