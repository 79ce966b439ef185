"""Blocks at an interval keep pace with the clock."""

import pytest

from cluster.configuration.genesis_file import DEVNET
from cluster.local.directory.chosen_chain import new_chain
from cluster.testing import start_chain
from quarkparsec.development.chain import DevChain
from quarkparsec.primitives.progress import untracked
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.topology import SlavePlace
from quarkparsec.wire import development as wire
from tests.development.disks import Disks
from tests.runners.assembler import assemble

CLOCK_MS = 2 * 10**12


@pytest.mark.parametrize("quick_blocks", [1, 20])
@pytest.mark.parametrize("interval_ms", [50, 200, 999, 1_000])
def test_blocks_at_an_interval_take_the_time_that_passes(interval_ms, quick_blocks):
    _, genesis = new_chain(DEVNET, 1, dev=True, track=untracked)
    disks = Disks()
    open_root_chain(disks.root, genesis, (SlavePlace("slave-0", "127.0.0.1", 1),))
    chain = DevChain(genesis, disks, disks)

    def mine(after_ms):
        chain.apply(CLOCK_MS + after_ms, wire.Mine(1, 1))
        return chain.head.header.timestamp - CLOCK_MS // 1_000

    assert [mine(0) for _ in range(quick_blocks)] == [*range(quick_blocks)]
    chain.apply(CLOCK_MS, wire.SetMining(interval_ms=interval_ms))
    first = mine(0)
    for passed_ms in range(interval_ms, 4_000, interval_ms):
        assert mine(passed_ms) == first + passed_ms // 1_000
    chain.apply(CLOCK_MS, wire.SetMining(interval_ms=0))
    assert mine(4_000) + 1 == mine(4_000)


@pytest.mark.slow
def test_an_estimate_covers_the_next_second_while_blocks_share_seconds():
    contract = "0x" + "c1" * 20
    with start_chain(shards=1) as chain:
        code = assemble("0 SLOAD TIMESTAMP SUB 1 SSTORE TIMESTAMP 0 SSTORE")
        chain.request("hardhat_setCode", contract, "0x" + code.hex())
        chain.request("hardhat_setStorageAt", contract, "0x0", f"0x{4 * 10**9:064x}")
        chain.request("evm_setIntervalMining", 900)
        chain.request("evm_mine", 4 * 10**9)
        assert int(chain.request("eth_estimateGas", {"to": contract}), 16) > 45_000
