"""One bad disk stops no wallet for 30 s, slow disks cause no storm of failovers, and late writes do no harm."""

import pytest

from quarkparsec.root.failover import eligibility, shard_failover, stalls
from quarkparsec.wire.health import DiskState
from tests.plants import SEEDS, Symptom, expect
from tests.simulation.replicas.bad_disks import BadDiskWorld, Trouble

pytestmark = pytest.mark.slow

SLAVES = "slave-0 slave-1 slave-2"


def slow(processes, sync_ms, failovers_max=0):
    """A transaction may wait for a running epoch and for its own, after a round that was given up."""
    wait_ms = max(30_000, 8 * sync_ms)
    return Trouble(processes, "slow", failovers_max, 2 * wait_ms, sync_ms, wait_ms)


TROUBLES = {
    "a slave's disk hangs": Trouble("slave-0", "hang", 1),
    "a slave's disk refuses writes": Trouble("slave-0", "refuse", 1),
    "the leading master's disk hangs": Trouble("master-0", "hang", 1),
    "the leading master's disk refuses writes": Trouble("master-0", "refuse", 1),
    "a standby's disk hangs": Trouble("master-1", "hang", 0),
    "a host's disk hangs": Trouble("master-0 slave-0", "hang", 1),
    "a disk hangs for a moment": Trouble("slave-0", "hang", 0, 8_000, pause_ms=5_000),
    "a disk hangs again and again": Trouble(
        "slave-0", "hang", 3, 16_000, times=3, pause_ms=22_000
    ),
    "all disks hang": Trouble(SLAVES, "hang", 0, wait_ms_max=50_000, pause_ms=25_000),
    "one disk is slow": slow("slave-0", 3_000),
    "one disk is very slow": Trouble("slave-0", "slow", 1, 60_000, 14_000),
    "two disks are slow": slow("slave-1 slave-2", 7_000),
    "two disks are very slow": slow("slave-1 slave-2", 14_000, 1),
    "all disks are slow": slow(f"{SLAVES} master-0 master-1 master-2", 3_000),
    "all disks are very slow": slow(SLAVES, 14_000),
}


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("trouble", TROUBLES)
def test_the_chain_goes_on(trouble, seed):
    BadDiskWorld(TROUBLES[trouble], seed).run()


STANDSTILL, STORM = Symptom("a wallet has no receipt"), Symptom("a storm of failovers")
PLANTED = {
    "connected counts as working": (
        (stalls.DiskHealthDetector, "poll", lambda *_: DiskState()),
        "a slave's disk hangs",
        STANDSTILL,
    ),
    "a disk isn't compared with the others": (
        (eligibility, "is_outlier", lambda *_: True),
        "all disks are very slow",
        STORM,
    ),
    "the time to join ignores the disks": (
        (shard_failover, "SYNCS_TO_JOIN", 0),
        "all disks hang",
        STORM,
    ),
    "a bad disk gets its shards back at once": (
        (eligibility, "DISK_BACKOFF_MS", (0, 0)),
        "a disk hangs again and again",
        STORM,
    ),
}


@pytest.mark.parametrize("bug", PLANTED)
def test_a_planted_bug_is_found(bug, monkeypatch):
    plant, trouble, symptom = PLANTED[bug]
    monkeypatch.setattr(*plant)
    expect(symptom, lambda seed: BadDiskWorld(TROUBLES[trouble], seed).run(), range(3))
