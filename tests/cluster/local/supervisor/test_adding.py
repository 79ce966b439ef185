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

    def __init__(self, failures, reports=()):
        """`reports`: the slave's entries among the processes in the first answers after it is added."""
        self.failures, self.slaves, self.reports = failures, [], [*reports]

    async def call(self, method, *params):
        if method == "admin_addSlave":
            if self.failures:
                self.failures -= 1
                raise Unavailable("can't connect")
            self.slaves.append({"name": params[0], "connected": True})
            return True
        is_late = self.slaves and self.reports
        processes = self.reports.pop(0) if is_late else [{"name": SLAVE.name, "awaySince": None}]
        return whole(AdminStatus, {"slaves": self.slaves, "processes": processes})


def test_a_slave_that_listens_late_is_added_once():
    admin = Admin(failures=3)
    run_steadily(add_slave(admin, SLAVE, PATIENCE_S, lambda: -math.inf))
    assert admin.slaves == [{"name": "slave-2", "connected": True}]


def test_a_slave_is_added_only_once_the_master_has_its_report():
    away = [{"name": SLAVE.name, "awaySince": "0x1"}]
    admin = Admin(failures=0, reports=[[], away, away])
    run_steadily(add_slave(admin, SLAVE, PATIENCE_S, lambda: -math.inf))
    assert admin.reports == []
    assert len(admin.slaves) == 1


def test_the_reason_is_told_if_it_never_listens():
    with pytest.raises(Unavailable, match="can't connect"):
        run_steadily(add_slave(Admin(failures=math.inf), SLAVE, 0, lambda: -math.inf))
