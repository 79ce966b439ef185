"""If `status` gets no answer, its advice fits the reason."""

import pytest
from click.testing import CliRunner

from cluster.access.rpc_client import RpcClient
from cluster.commands.operating import status
from quarkparsec.errors import Rejected, Unavailable


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        (Unavailable("cannot connect"), "start it with quarkparsec run"),
        (Rejected("the method qp_getCluster does not exist"), "qp must be among its namespaces"),
    ],
)
def test_only_a_cluster_that_is_away_should_be_started(error, advice, monkeypatch):
    async def fail(*_):
        raise error

    monkeypatch.setattr(RpcClient, "call", fail)
    result = CliRunner().invoke(status.main, ["--url", "http://127.0.0.1:1"])
    assert result.exit_code == 2
    assert str(error) in result.output
    assert result.output.strip().endswith(advice)
