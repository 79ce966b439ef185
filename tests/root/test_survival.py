"""The number of hosts that may be lost is what trying every loss gives."""

from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from quarkparsec.root.health import HealthTracker, ProcessId, Site
from quarkparsec.root.survival import Quorum, present_survival, survival, survival_text
from quarkparsec.wire.health import ClusterHealth, ProcessView, ReplicaStage, ReplicaView, Upkeep

HOSTS = "abcde"
QUORUMS = st.builds(
    Quorum, st.just(""), st.lists(st.sampled_from(HOSTS), max_size=5), st.integers(1, 3)
)


@given(
    st.lists(QUORUMS, min_size=1, max_size=3),
    st.dictionaries(st.sampled_from(HOSTS), st.sampled_from("XY"), min_size=1),
)
def test_the_counts_are_those_of_trying_every_loss(quorums, zones):
    def tried(place_of):
        places = set(map(place_of, HOSTS))
        return sum(
            all(
                sum(place_of(host) not in lost for host in each.hosts) >= each.needed
                for lost in combinations(places, count)
                for each in quorums
            )
            for count in range(1, len(places) + 1)
        )

    found = survival(quorums, zones)
    assert (found.hosts, found.zones) == (tried(str), tried(lambda it: zones.get(it, it)))


def five_hosts(away=(), stage=ReplicaStage.FOLLOWING, since_s=None, lag=0):
    processes = [
        ProcessView(
            kind,
            kind + it,
            False,
            lag * (kind == "master" and it != "a"),
            1 if kind + it in away else None,
            host=it,
        )
        for kind in ("master", "etcd", "slave")
        for it in HOSTS
    ]
    replicas = [ReplicaView("slave" + it, ReplicaStage.FOLLOWING, 0, None, "") for it in "abcd"]
    return ClusterHealth(processes, [[*replicas, ReplicaView("slavee", stage, 0, since_s, "")]])


@pytest.mark.parametrize(
    ("status", "hosts", "limit"),
    [
        (five_hosts(), 2, "shard 0"),
        (five_hosts(["etcda"]), 1, "etcd"),
        (five_hosts(["masterb", "masterc", "masterd"]), 1, "masters"),
        (five_hosts(lag=5_000), 0, "masters"),
        (five_hosts(stage=ReplicaStage.CATCHING_UP, since_s=100), 1, "shard 0"),
        (five_hosts(stage=ReplicaStage.OPENING, since_s=99), 2, "shard 0"),
        (five_hosts(stage=ReplicaStage.OPENING, since_s=90), 1, "shard 0"),
    ],
)
def test_only_attached_replicas_and_processes_that_could_take_over_count(status, hosts, limit):
    found = present_survival(status, 100)
    assert (found.hosts, found.zones) == (hosts, None)
    assert limit in found.limit


def test_the_sentence_names_zones_only_if_hosts_have_them():
    assert survival_text(0, 0) == "No host may be lost"
    assert survival_text(2, None) == "Any 2 hosts may be lost"
    assert survival_text(1, 1) == "Any 1 host may be lost, or any 1 zone"


def test_a_new_leading_master_counts_only_whom_it_has_heard_itself():
    before = five_hosts()
    sites = {ProcessId(each.kind, each.name): Site(each.host) for each in before.processes}
    tracker = HealthTracker(0, before)
    for process, site in sites.items():
        if site.host != "a":
            tracker.record_process(process)
    assert tracker.tick(1, 100, sites, []).survival.hosts == 1


@given(
    st.sampled_from(["slave", "etcd"]),
    st.sets(st.sampled_from(list(combinations(HOSTS, 2))), max_size=3),
    st.dictionaries(
        st.sampled_from(HOSTS),
        st.sampled_from([{"fault": "it hangs"}, {"upkeep": Upkeep(is_full=True)}]),
        max_size=2,
    ),
)
def test_a_working_and_linked_majority_remains_after_every_promised_loss(kind, broken, faults):
    def harmed(process):
        unreachable = tuple(kind + other for host, other in broken if host == process.host)
        return replace(process, unreachable=unreachable, **faults.get(process.host, {}))

    status = five_hosts()
    processes = [harmed(view) if view.kind == kind else view for view in status.processes]
    promised = present_survival(replace(status, processes=processes), 0).hosts
    assert promised >= 2 - len(broken) - len(faults)
    for lost in combinations(HOSTS, promised) if promised else ():
        left = sorted({*HOSTS} - {*lost, *faults})
        assert any(broken.isdisjoint(combinations(three, 2)) for three in combinations(left, 3))
