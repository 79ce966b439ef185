"""One running cluster for all tests of a module."""

from collections.abc import Iterator

import pytest

from tests.system.processes.running_cluster import RunningCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """A freshly started development cluster."""
    with RunningCluster(tmp_path_factory.mktemp("cluster") / "data") as running:
        yield running
