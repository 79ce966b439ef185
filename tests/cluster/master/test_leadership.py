"""One master leads at a time, and knows when that is over before anybody else can lead."""

from __future__ import annotations

import asyncio
from contextlib import closing, suppress
from types import SimpleNamespace

import pytest

from cluster.master import leadership as leaderships
from cluster.master.etcd import Etcd, Pair
from cluster.master.etcd_log import Deposed, EtcdLog
from cluster.master.leadership import LEASE_S, LeaderLease, Leadership
from quarkparsec.errors import Unavailable
from quarkparsec.root.failover.leader_transfer import LeaderTransfer, Reach, Transferee
from tests.cluster.running_etcd import RunningEtcd
from tests.patience import PATIENCE_S, wait_for

pytestmark = pytest.mark.slow

LONG_LEASE_MS = 3_600_000


async def won(etcd: RunningEtcd, key: str, name: str) -> Leadership:
    """Wait until a master leads."""
    async with asyncio.timeout(PATIENCE_S):
        while True:
            with suppress(Unavailable):  # the etcd members may be choosing a leader of their own
                if leadership := await Leadership.win(etcd.access, key, name):
                    return leadership
            await asyncio.sleep(0.01)


def keep(leadership):
    return leadership.keep(LeaderTransfer("master-0"), lambda: None)


@pytest.fixture
def long_lease(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leases outlast any pause of a busy machine."""
    monkeypatch.setattr(leaderships, "LEASE_S", LONG_LEASE_MS // 1_000)


@pytest.mark.usefixtures("long_lease")
def test_one_of_many_masters_wins_and_the_next_one_when_it_resigns(etcd: RunningEtcd) -> None:
    async def scene() -> None:
        found = await asyncio.gather(
            *(Leadership.win(etcd.access, "election", f"master-{number}") for number in range(5))
        )
        (winner,) = (one for one in found if one is not None)
        await winner.resign()
        assert winner.left_ms() == 0
        following = await won(etcd, "election", "master-9")
        assert following.claim.revision > winner.claim.revision
        await following.resign()

    asyncio.run(scene())


@pytest.mark.usefixtures("long_lease")
def test_a_leadership_that_is_renewed_outlives_its_lease(
    etcd: RunningEtcd, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = SimpleNamespace(now_ms=0)
    monkeypatch.setattr(leaderships, "awake_or_asleep_ms", lambda: clock.now_ms)

    async def scene() -> None:
        leadership = await won(etcd, "renewal", "master-0")
        keeping = asyncio.create_task(keep(leadership))
        for _ in range(4):
            clock.now_ms += LONG_LEASE_MS // 2
            async with asyncio.timeout(PATIENCE_S):
                while leadership.left_ms() <= LONG_LEASE_MS // 2:
                    assert not keeping.done()
                    await asyncio.sleep(0.01)
        keeping.cancel()
        assert await Leadership.win(etcd.access, "renewal", "master-1") is None
        await leadership.resign()

    asyncio.run(scene())


def test_a_master_that_stops_renewing_knows_it_before_another_one_leads(
    etcd: RunningEtcd,
) -> None:
    async def scene() -> None:
        old = await won(etcd, "silence", "master-0")
        new = await won(etcd, "silence", "master-1")
        assert old.left_ms() == 0
        with pytest.raises(Deposed):
            await keep(old)
        old.close()
        await new.resign()

    asyncio.run(scene())


def test_without_etcd_a_leadership_ends_with_its_lease(etcd: RunningEtcd) -> None:
    async def scene() -> None:
        leadership = await won(etcd, "outage", "master-0")
        for number in (0, 1):
            etcd.pause(number)
        try:
            assert leadership.left_ms() <= LEASE_S * 1_000
            with pytest.raises(Deposed):
                await keep(leadership)
            assert leadership.left_ms() == 0
            leadership.close()
            with pytest.raises(Unavailable):
                await Leadership.win(etcd.access, "outage", "master-1")
        finally:
            for number in (0, 1):
                etcd.resume(number)
        await (await won(etcd, "outage", "master-1")).resign()

    asyncio.run(scene())


@pytest.mark.usefixtures("long_lease")
def test_a_master_shows_its_reach_and_reads_the_first_standby_that_asks(etcd, monkeypatch):
    monkeypatch.setattr("cluster.master.etcd_log.TRANSFEREE_S", LONG_LEASE_MS // 1_000)
    alone, first, late = Reach(0, 0, 1), *(Transferee(name, Reach(4, 4, 2)) for name in "ab")
    with closing(Etcd(etcd.access)) as client:
        log = EtcdLog(client, b"transfer")
        leadership = asyncio.run(won(etcd, log.leader_key, "master-0"))
        lease = leadership._lease

        def patiently(step):
            def attempt():
                with suppress(Unavailable):
                    return step()

            wait_for(attempt, "etcd doesn't show it")

        patiently(lambda: lease.show(alone) is None and log.state().reach == alone)
        patiently(lambda: log.ask_to_lead(first, None) or True)
        patiently(lambda: log.ask_to_lead(late, None) or True)
        patiently(lambda: lease.show(alone) == first == log.state().transferee)
        patiently(lambda: (lease.show(None), log.state().reach) == (None, None))
        asyncio.run(leadership.resign())


@pytest.mark.parametrize(
    ("writes_ms", "is_overdue", "lease_s"),
    [([900, 900, 900], True, 10), ([900, 5], True, 2), ([900], False, 2)],
)
def test_a_lease_is_long_only_if_nobody_leads_and_etcd_stays_slow(writes_ms, is_overdue, lease_s):
    granted_s = []
    slow_etcd = SimpleNamespace(
        patience_ms=2_000,
        request=lambda _, body, __: granted_s.append(body["TTL"]) or {"ID": "1"},
        commit=lambda *_: (True, [[Pair("leader", b"", 1, "1")]]),
    )
    lease = LeaderLease(slow_etcd, "leader", "master-0", lambda: sum(writes_ms[: len(granted_s)]))
    assert lease.win(is_overdue=is_overdue)
    assert granted_s[-1] == lease_s
    assert 0 < lease.left_ms() < 1_000 * lease_s - writes_ms[-1]
