"""Each round loses the processes that matter, and begins when the cluster is whole."""

from collections.abc import Callable
from copy import deepcopy
from typing import Any, Final

from benchmarks.replication.recovery import is_healthy, leading_master, shard_leader, whole_host

SLAVES: Final = ("slave-0", "slave-1", "slave-2")
VIEW: Final[dict[str, Any]] = {
    "trouble": None,
    "master": "master-1",
    "processes": [{"name": name, "awaySince": None} for name in SLAVES],
    "shards": [
        {
            "slave": SLAVES[number % 3],
            "trouble": None,
            "replicas": [
                {"name": SLAVES[(number + place) % 3], "state": "following"} for place in range(3)
            ],
        }
        for number in range(4)
    ],
}


def test_every_round_loses_the_leader_of_another_shard() -> None:
    losses = [shard_leader(VIEW, number) for number in range(5)]
    assert [loss.shard_id for loss in losses] == [0, 1, 2, 3, 0]
    assert [loss.names for loss in losses[:3]] == [["slave-0"], ["slave-1"], ["slave-2"]]


def test_a_host_has_the_leading_master_and_a_shard_that_must_go_on() -> None:
    assert leading_master(VIEW, 2).names == ["master-1"]
    loss = whole_host(VIEW, 0)
    assert loss.names == ["slave-1", "master-1", "etcd-1", "gateway-1"]
    assert VIEW["shards"][loss.shard_id]["slave"] == "slave-1"


def test_a_round_waits_until_everybody_works_and_the_first_replicas_lead() -> None:
    assert is_healthy(VIEW)
    changes: tuple[Callable[[dict[str, Any]], object], ...] = (
        lambda view: view.update(trouble="stopped"),
        lambda view: view["processes"][1].update(awaySince="0x1"),
        lambda view: view["shards"][2].update(slave="slave-1"),
        lambda view: view["shards"][2]["replicas"][1].update(state="copying"),
    )
    for change in changes:
        broken = deepcopy(VIEW)
        change(broken)
        assert not is_healthy(broken)
