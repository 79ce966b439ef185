"""`rebalance` needs all slaves to level the load, but not to remove those of a lost host."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from cluster.commands.operating.planner_input import read_planner_input
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardUsage
from tests.jsonrpc.answers.samples import whole

STATUS = {
    "slaves": [{"name": name, "connected": name == "a"} for name in ("a", "b0", "b1")],
    "hosts": [{"slaves": ["a"]}, {"slaves": ["b0", "b1"]}],
    "shards": [{"slave": "a", "replicas": [{"name": "a"}, {"name": "b0"}]}],
}


def looked(leaving=None):
    admin = AsyncMock()
    admin.call.side_effect = whole(AdminStatus, STATUS), [whole(ShardUsage)]
    return asyncio.run(read_planner_input(admin, leaving))


def test_a_slave_can_leave_while_another_one_of_its_host_is_away():
    assert looked("b0").snapshot.topology.hosts() == (("a",), ("b0", "b1"))


def test_the_load_is_not_levelled_while_a_slave_with_replicas_is_away():
    with pytest.raises(Rejected, match="while b0 is not"):
        looked()
