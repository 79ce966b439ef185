"""Calls stay at the slave of their contract until that is busy, and then fill the others one by one."""

from __future__ import annotations

from collections import Counter

import pytest

from quarkparsec.jsonrpc.gateway.call_balancing import CallBalancer
from quarkparsec.limits import OPEN_CALLS_MAX
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology

FULL = OPEN_CALLS_MAX
TOPOLOGY = Topology(
    1,
    tuple(SlavePlace(name, "127.0.0.1", 1) for name in "abcd"),
    tuple(ShardGroup(1, names[0], tuple(names)) for names in ("a", "bd", "c", "d")),
)


def places(count: int, *, needs_shard: bool = False, away: str = "") -> Counter[tuple[str, int]]:
    """Where so many calls for shard 1 go while none is answered."""
    balancer, chosen = CallBalancer(), Counter[tuple[str, int]]()
    for _ in range(count):
        other = balancer.choose(TOPOLOGY, 1, lambda name: name != away, needs_shard=needs_shard)
        slave, shard_id = other or ("b", 1)
        balancer.open[slave] += 1
        chosen[slave, shard_id] += 1
    return chosen


@pytest.mark.parametrize(
    ("count", "expected"),
    [
        (FULL, {("b", 1): FULL}),
        (FULL + 1, {("b", 1): FULL, ("d", 1): 1}),
        (2 * FULL + 1, {("b", 1): FULL, ("d", 1): FULL, ("c", 2): 1}),
        (9 * FULL, {("b", 1): 6 * FULL, ("d", 1): FULL, ("c", 2): FULL, ("a", 0): FULL}),
    ],
)
def test_replicas_come_first_and_a_flood_waits_at_its_own_slave(count, expected) -> None:
    assert places(count) == expected


def test_a_call_that_needs_its_shard_only_goes_to_replicas() -> None:
    assert places(4 * FULL, needs_shard=True) == {("b", 1): 3 * FULL, ("d", 1): FULL}


def test_a_slave_that_is_away_is_passed_over() -> None:
    assert places(FULL + 1, away="d") == {("b", 1): FULL, ("c", 2): 1}
