"""A slave that has just been started is added once it listens."""

import math

import pytest

from cluster.configuration.cluster_file import SlaveConfig
from cluster.local.supervisor.adding import add_slave
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.answers.samples import whole
from tests.patience import PATIENCE_S

SLAVE = SlaveConfig(name="slave-2", host="127.0.0.1", port=18_547)


class Admin:
    """The admin port of a master that reaches the slave only after some attempts."""

    def __init__(self, failures):
        self.failures, self.slaves = failures, []

    async def call(self, method, *params):
        if method == "admin_addSlave":
            if self.failures:
                self.failures -= 1
                raise Unavailable("can't connect")
            self.slaves.append({"name": params[0], "connected": True})
        return whole(AdminStatus, {"slaves": self.slaves})


def test_a_slave_that_listens_late_is_added_once():
    admin = Admin(failures=3)
    run_steadily(add_slave(admin, SLAVE, PATIENCE_S, lambda: -math.inf))
    assert admin.slaves == [{"name": "slave-2", "connected": True}]


def test_the_reason_is_told_if_it_never_listens():
    with pytest.raises(Unavailable, match="can't connect"):
        run_steadily(add_slave(Admin(failures=math.inf), SLAVE, 0, lambda: -math.inf))
