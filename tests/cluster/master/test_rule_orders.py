"""Until a chain switches to the latest rules, its master accepts the processes that know its present ones."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from cluster.master.rule_orders import RuleOrders
from quarkparsec.errors import Rejected
from quarkparsec.versions import OUR_VERSIONS


@pytest.mark.parametrize(("is_upgraded", "oldest"), [(False, 13), (True, 14)])
def test_a_process_that_is_too_old_for_the_chains_rules_is_refused(is_upgraded, oldest):
    machine = Mock(is_upgraded=is_upgraded, topology=Mock(slaves=()))
    config = SimpleNamespace(masters=(), vacant=(), gateway_names=())
    orders = RuleOrders(
        Mock(present_config=lambda: config), Mock(versions=OUR_VERSIONS), machine, Mock()
    )
    orders.opened(Mock(versions=OUR_VERSIONS._replace(protocol=oldest)))
    with pytest.raises(Rejected, match="upgrade the peer"):
        orders.opened(Mock(versions=OUR_VERSIONS._replace(protocol=oldest - 1)))
