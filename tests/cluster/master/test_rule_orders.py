"""Until a chain switches to the latest rules, its master accepts the processes that know its present ones."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from cluster.master.rule_orders import RuleOrders
from quarkparsec.errors import Rejected
from quarkparsec.versions import OUR_VERSIONS


@pytest.mark.parametrize(("revision", "oldest"), [(0, 10), (3, 10), (4, 11)])
def test_a_process_that_is_too_old_for_the_revision_of_the_head_is_refused(revision, oldest):
    machine = Mock(is_upgraded=False, head=Mock(revision=revision), topology=Mock(slaves=()))
    config = SimpleNamespace(masters=(), vacant=(), gateway_names=())
    orders = RuleOrders(
        Mock(present_config=lambda: config), Mock(versions=OUR_VERSIONS), machine, Mock()
    )
    orders.opened(Mock(versions=OUR_VERSIONS._replace(protocol=oldest)))
    with pytest.raises(Rejected, match="upgrade the peer"):
        orders.opened(Mock(versions=OUR_VERSIONS._replace(protocol=oldest - 1)))
