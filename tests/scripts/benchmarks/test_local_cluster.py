"""The chain that benchmarks run on, and what they say if it can't start."""

from pathlib import Path

import pytest
from benchmarks.local_cluster import funders, running_cluster, write_genesis

from cluster.commands.loadtest.home_shards import home_shard
from cluster.configuration.genesis_file import DEVNET
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import InvalidInput, Unavailable


def test_funders_and_further_accounts_are_added_to_the_development_ones(tmp_path: Path) -> None:
    text = write_genesis(tmp_path, 8, 1_000).read_bytes()
    genesis, devnet = parse_genesis(text), parse_genesis(DEVNET.read_bytes())
    assert len(genesis.alloc.entries) == len(devnet.alloc.entries) + 8 + 1_000
    assert all(entry.balance for entry in genesis.alloc.entries.values())
    assert [home_shard(each.recipient, 8) for each in funders(8)] == list(range(8))
    assert write_genesis(tmp_path, 8, 1_000).read_bytes() == text


def test_the_shards_must_be_a_power_of_two() -> None:
    with pytest.raises(InvalidInput, match="power of two"):
        funders(3)


@pytest.mark.processes
def test_a_cluster_that_cannot_start_is_explained() -> None:
    with (
        pytest.raises(Unavailable, match=r"the cluster did not start:\n.*4 shards"),
        running_cluster(4, 9),
    ):
        pass
