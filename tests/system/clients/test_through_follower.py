"""The programs of the libraries pass through a follower as they do at the producer."""

import pytest

from tests.system.clients.toolbox import KEYS, node_needed
from tests.system.followers.clusters import cluster_in

pytestmark = [pytest.mark.processes, node_needed]


@pytest.fixture(scope="module")
def follower(tmp_path_factory):
    folder = tmp_path_factory.mktemp("follower")
    with (
        cluster_in(folder, "producer") as producer,
        cluster_in(folder, "follower", "--follow", producer.url) as running,
    ):
        yield running


@pytest.mark.parametrize(
    ("number", "program"), list(enumerate(["ethers", "viem", "web3", "sockets"]))
)
def test_a_library_notices_nothing(follower, toolbox, number, program):
    toolbox.run(follower, program, KEYS[number])
