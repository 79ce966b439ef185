"""Whether a core is to spare doesn't depend on which slave does the work."""

import pytest

from quarkparsec.root.load.cores import Cores
from quarkparsec.root.topology import SlavePlace, Topology
from quarkparsec.wire.routing import CoreUse


def hear(cores, *uses, hosts="aa"):
    slaves = tuple(SlavePlace(f"slave-{at}", host, at) for at, host in enumerate(hosts))
    for slave, use in zip(slaves, uses, strict=False):
        cores.hear(slave.name, CoreUse(*use), Topology(1, slaves, ()))
    return cores.has_spare


@pytest.mark.parametrize(
    ("uses", "hosts", "has_spare"),
    [
        ([(1, 0.9), (0, 0.9)], "aa", True),
        ([(0.95, 0), (0.95, 0)], "aa", True),
        ([(1, 0.2), (0.2, 0.2)], "aa", False),
        ([(1, 0), (0, 7)], "ab", True),
        ([(1, 7), (0.1, 0)], "ab", False),
        ([(1, 7)], "a", False),
    ],
    ids=[
        "a core is idle",
        "the other slave has taken it",
        "the gateway has taken it",
        "another host is idle",
        "the idle cores have no slave",
        "one slave",
    ],
)
def test_a_core_is_to_spare_if_two_slaves_can_work_at_once(uses, hosts, has_spare):
    assert hear(Cores(), *uses, hosts=hosts) == has_spare


def test_a_small_change_does_not_turn_the_answer():
    cores = Cores()
    answers = [hear(cores, (1, 0), (own, 0)) for own in (0.7, 0.9, 0.7, 0.5, 0.7)]
    assert answers == [False, True, True, False, False]


def test_a_removed_slave_counts_no_longer():
    cores = Cores()
    assert hear(cores, (1, 0), (1, 0))
    assert not hear(cores, (1, 0), hosts="a")
