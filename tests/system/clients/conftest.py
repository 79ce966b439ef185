"""One cluster for all clients, and their packages."""

from collections.abc import Iterator

import pytest

from tests.conformance.blocks.load import Load
from tests.system.clients.toolbox import Toolbox, installed_packages
from tests.system.processes.running_cluster import RunningCluster


@pytest.fixture(scope="package")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """A freshly started development cluster."""
    with RunningCluster(tmp_path_factory.mktemp("clients") / "data") as running:
        yield running


@pytest.fixture(scope="package")
def toolbox(tmp_path_factory: pytest.TempPathFactory) -> Toolbox:
    """The pinned npm packages, and the programs that use them."""
    return Toolbox(tmp_path_factory.mktemp("programs") / "here", installed_packages())


@pytest.fixture(scope="package")
def market(cluster: RunningCluster) -> Load:
    """An exchange whose contracts have different deployers, and traders on all shards."""
    load = Load(cluster.url, 0)
    load.set_up()
    return load
