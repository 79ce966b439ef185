"""Through days of changing load and lost hosts, the autopilot settles, and moves nothing back and forth."""

import pytest

from quarkparsec.replication.placement import autopilot, backlog, planner
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.root.topology import Sharing
from tests.settings import amount
from tests.simulation.checker import Violation
from tests.simulation.placement.days import Days

pytestmark = pytest.mark.slow

SEEDS = range(amount("PLACEMENT_SEEDS", 4))


@pytest.mark.parametrize("seed", SEEDS)
def test_the_cluster_looks_after_itself_for_days(seed):
    days = Days(seed)
    days.live(2)
    assert days.steps


PLANTED = {
    "a move lowers what a shard survives": (Sharing, "is_as_safe_as", lambda *_: True),
    "a shard moves back and forth": (autopilot, "RETURN_S", 0),
    "a split doesn't help": (backlog, "find_bottleneck", lambda *_, **__: None),
    "slaves stay idle under a backlog": (backlog, "LASTING_SHARE", 2),
    "a shard lacks a replica": (ClusterSnapshot, "to_replace", []),
    "a slave stays empty": (autopilot, "RULES", planner.REPAIRS),
}


@pytest.mark.parametrize("violation", PLANTED)
def test_a_planted_bug_is_found(violation, monkeypatch):
    monkeypatch.setattr(*PLANTED[violation])
    with pytest.raises(Violation, match=violation):
        [Days(seed).live(2) for seed in SEEDS]
