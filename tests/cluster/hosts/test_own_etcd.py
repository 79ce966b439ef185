"""A host remembers who runs its etcd member."""

from __future__ import annotations

import pytest

from cluster.configuration.cluster_file import load_config
from cluster.hosts.own_etcd import leave_to_operator, supervises, take_charge
from cluster.local.directory.rollback import Rollback


@pytest.mark.parametrize("is_wanted", [True, False])
def test_no_etcd_is_remembered_before_the_member_has_data(made, is_wanted):
    config = load_config(made.config)
    leave_to_operator(made, Rollback(), is_wanted=is_wanted)
    assert supervises(made, config, None, is_usual=True) is not is_wanted
    take_charge(made, [], Rollback(), etcd_runs=True)
    assert supervises(made, config, None, is_usual=False)
