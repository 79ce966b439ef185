"""A host remembers who runs its etcd member."""

import asyncio
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from cluster.configuration.cluster_file import load_config
from cluster.hosts.own_etcd import (
    leave_to_operator,
    prepare,
    set_password_when_ready,
    start_supervising,
    supervises,
)
from cluster.local.directory.etcd_member import NEW_MARK
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import Rejected
from quarkparsec.replication.placement.control_plane import Learner


@pytest.mark.parametrize("is_wanted", [True, False])
def test_no_etcd_is_remembered_before_the_member_has_data(made, is_wanted):
    config = load_config(made.config)
    leave_to_operator(made, Rollback(), is_wanted=is_wanted)
    assert supervises(made, config, None, is_usual=True) is not is_wanted
    start_supervising(made, [], Rollback(), etcd_runs=True)
    assert supervises(made, config, None, is_usual=False)


@pytest.mark.parametrize(
    ("failure", "advice"),
    [
        (None, "start etcd with {}/etcd/127.0.0.4.yml"),
        (Rejected("it isn't added"), "it isn't added"),
    ],
)
def test_the_operator_is_told_of_a_member_that_is_moving_here(made, monkeypatch, failure, advice):
    monkeypatch.setattr("cluster.hosts.own_etcd.enter", Mock(side_effect=failure))
    monkeypatch.setattr("cluster.hosts.own_etcd.answers", lambda *_: False)
    config, console = (
        replace(load_config(made.config), learner=Learner("etcd-2", "127.0.0.4")),
        Mock(),
    )
    asyncio.run(prepare(console, made, config))
    assert advice.format(made.path) in console.print.call_args.args[0]


def test_a_new_host_names_the_first_host_for_which_it_waits(made, monkeypatch, tmp_path):
    monkeypatch.setattr("cluster.hosts.own_etcd.set_password", Mock())
    monkeypatch.setattr("cluster.hosts.own_etcd.has_data", lambda _: True)
    config, members, console = load_config(made.config), [Mock(folder=tmp_path)], Mock()
    (tmp_path / NEW_MARK).touch()
    for _first_and_second_start in range(2):
        asyncio.run(set_password_when_ready(console, config, members))
    (printed,) = console.print.call_args_list
    assert "among them 127.0.0.1" in printed.args[0]
