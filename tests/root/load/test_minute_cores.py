"""How many cores the slaves can have doesn't depend on which slave does the work."""

import pytest

from quarkparsec.root.load.minute import Cores
from quarkparsec.root.topology import SlavePlace, Topology
from quarkparsec.wire.load import CoreUse


def hear(cores, *uses, hosts="aa"):
    slaves = tuple(SlavePlace(f"slave-{at}", host, at) for at, host in enumerate(hosts))
    for slave, use in zip(slaves, uses, strict=False):
        cores.record_use(slave.name, CoreUse(*use), Topology(1, slaves, ()))
    return cores.sample.total


@pytest.mark.parametrize(
    ("uses", "hosts", "total"),
    [
        ([(1, 0.9), (0, 0.9)], "aa", 1.9),
        ([(0.95, 0), (0.95, 0)], "aa", 1.9),
        ([(1, 0.2), (0.2, 0.2)], "aa", 1.4),
        ([(1, 0), (0, 7)], "ab", 8),
        ([(1, 0, 7, 11), (0, 1, 7, 12), (0, 1, 7, 13)], "aaa", 3),
        ([(1, 0, 7, 11), (0, 7, 7, 0)], "aa", 8),
        ([(1, 1, 7, 11), (0, 1, 7, 11), (0, 1, 7, 11)], "aaa", 2),
        ([(1, 0, 1.5, 11), (0, 1, 1.5, 12), (0, 1, 1.5, 13)], "aaa", 2.5),
    ],
    ids=[
        "a core is idle",
        "the other slave has taken it",
        "the gateway has taken it",
        "another host is idle",
        "each slave has a quota of its own",
        "only the busy slave has a quota",
        "all share one quota",
        "the quotas promise more than the machine has",
    ],
)
def test_the_slaves_can_have_their_own_cores_and_the_idle_ones(uses, hosts, total):
    assert hear(Cores(), *uses, hosts=hosts) == pytest.approx(total)


def test_a_removed_slave_counts_no_longer():
    cores = Cores()
    assert hear(cores, (1, 0), (1, 0)) == 2
    assert hear(cores, (1, 0), hosts="a") == 1
