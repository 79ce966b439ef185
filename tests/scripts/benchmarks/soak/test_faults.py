"""The plan of faults repeats, covers every host, and lets two of them grow old."""

from itertools import islice, product

from benchmarks.soak.faults import Kind, plan


def first_faults(seed):
    return list(islice(plan(seed, 30), 60))


def test_only_the_seed_decides():
    assert first_faults(1) == first_faults(1) != first_faults(2)


def test_a_round_has_every_fault_but_those_that_restart_processes_of_two_hosts():
    faults = first_faults(1)
    spared = set(product(range(1, 7), Kind)) - {each[:2] for each in faults}
    assert spared == set(product((1, 4), (Kind.KILLED, Kind.DISK_FULL, Kind.DISK_READ_ONLY)))
    assert 1 <= min(it.seconds for it in faults) < 2 < 20 < max(it.seconds for it in faults) <= 30
