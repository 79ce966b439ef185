"""One etcd cluster for the tests of a module. Each test has a chain of its own there."""

from collections.abc import Iterator

import pytest

from cluster.bus.identity import Identity
from tests.cluster.one_loop import make_identity
from tests.cluster.running_etcd import RunningEtcd, running_etcd


@pytest.fixture(scope="module")
def in_etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Identity, RunningEtcd]]:
    """An identity with etcd in its configuration, and that etcd."""
    with running_etcd(make_identity(tmp_path_factory.mktemp("etcd"))) as running:
        yield running


@pytest.fixture
def etcd(in_etcd: tuple[Identity, RunningEtcd]) -> RunningEtcd:
    return in_etcd[1]
