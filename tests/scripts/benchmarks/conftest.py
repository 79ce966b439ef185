"""The ports of the benchmarks' clusters."""

from collections.abc import Iterator
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from tests.cluster.free_port import free_cluster_port


@pytest.fixture(scope="module", autouse=True)
def _ports_of_this_worker() -> Iterator[None]:
    """A random port may be that of a cluster which another worker has stopped, and will start again."""
    chance = SimpleNamespace(choice=lambda _: free_cluster_port())
    with patch("benchmarks.local_cluster.secrets", chance):
        yield
