"""A host remembers who runs its etcd member."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

import pytest

from cluster.configuration.cluster_file import load_config
from cluster.hosts.own_etcd import leave_to_operator, prepare, supervises, take_charge
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import Rejected


@pytest.mark.parametrize("is_wanted", [True, False])
def test_no_etcd_is_remembered_before_the_member_has_data(made, is_wanted):
    config = load_config(made.config)
    leave_to_operator(made, Rollback(), is_wanted=is_wanted)
    assert supervises(made, config, None, is_usual=True) is not is_wanted
    take_charge(made, [], Rollback(), etcd_runs=True)
    assert supervises(made, config, None, is_usual=False)


@pytest.mark.parametrize(("wait_s", "advice"), [(600, "start etcd with"), (0, "it still works")])
def test_a_moved_etcd_member_waits_for_the_former_one_to_go(made, monkeypatch, wait_s, advice):
    enter = Mock(side_effect=[Rejected("it still works"), None])
    monkeypatch.setattr("cluster.hosts.own_etcd.enter", enter)
    monkeypatch.setattr("cluster.hosts.own_etcd._REMOVAL_S", wait_s)
    assert advice in asyncio.run(prepare(made, Mock()))
