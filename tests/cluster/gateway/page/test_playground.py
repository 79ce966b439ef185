"""Only the page of a chain for play, on its own machine, can split it."""

from pathlib import Path

from msgspec.structs import replace

from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import Endpoint
from cluster.gateway.page.playground import funded_test_keys, split_token
from cluster.local.directory.layout import DataDirectory, Options
from tests.shard.calls.cluster_in_memory import genesis_with


def test_chains_and_gateways_that_are_no_playground_have_no_token(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path)
    (gateway,) = directory.prepare(Options(None, None, None, 8545, 8546, None)).gateways
    devnet = load_identity(directory.config)
    assert split_token(devnet, gateway)
    assert split_token(devnet, replace(gateway, page=False)) is None
    assert split_token(devnet, replace(gateway, admin=Endpoint("10.0.0.1", 8546))) is None
    serious = devnet._replace(genesis=genesis_with({}, 4))
    assert funded_test_keys(serious) == []
    assert split_token(serious, gateway) is None
