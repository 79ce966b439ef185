"""One master leads at a time, and knows when that is over before anybody else can lead."""

import asyncio
from contextlib import closing, suppress
from types import SimpleNamespace

import pytest

from cluster.master.consensus import leadership as leaderships
from cluster.master.consensus.etcd_client import Etcd, get
from cluster.master.consensus.etcd_log import Deposed, EtcdLog
from cluster.master.consensus.leadership import LEASE_S, Leadership
from quarkparsec.errors import Unavailable
from quarkparsec.root.failover.leader_transfer import Reach, Transferee
from tests.cluster.master.winning import keep, won
from tests.cluster.running_etcd import ANSWER_MS, RunningEtcd
from tests.patience import PATIENCE_S, wait_for

pytestmark = pytest.mark.slow

LONG_LEASE_MS = 3_600_000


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
    monkeypatch.setattr(leaderships, "boot_time_ms", lambda: clock.now_ms)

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


def test_without_etcd_a_leadership_ends_with_its_lease(etcd: RunningEtcd, monkeypatch) -> None:
    monkeypatch.setattr(leaderships, "SLOW_MS", LONG_LEASE_MS)  # a busy machine is no slow disk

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
    monkeypatch.setattr("cluster.master.consensus.etcd_log.TRANSFEREE_S", LONG_LEASE_MS // 1_000)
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


@pytest.mark.usefixtures("long_lease")
def test_a_leader_key_moves_to_a_usual_lease_and_stays_the_same_claim(etcd, monkeypatch):
    async def scene(client):
        def leader():
            return client.read([get("moving")], ANSWER_MS)[0][0]

        monkeypatch.setattr(leaderships, "SLOW_MS", -1)
        leadership = await won(etcd, "moving", "master-0")
        long = leader().lease
        monkeypatch.setattr(leaderships, "SLOW_MS", LONG_LEASE_MS)
        monkeypatch.setattr(leaderships, "STEADY_MS", 0)
        keeping = asyncio.create_task(keep(leadership))
        await asyncio.to_thread(wait_for, lambda: leader().lease != long, "the lease stays long")
        with suppress(Unavailable):  # the request has arrived twice
            client.request("lease/revoke", {"ID": long}, ANSWER_MS)
        assert (leader().created, leader().value) == (leadership.claim.revision, b"master-0")
        renewed = client.request("lease/keepalive", {"ID": leader().lease}, ANSWER_MS)
        assert 1_000 * int(renewed["TTL"]) == LONG_LEASE_MS
        assert keeping.cancel()
        await leadership.resign()

    with closing(Etcd(etcd.access)) as client:
        asyncio.run(scene(client))


def test_a_master_that_stops_gives_up_a_long_lease_after_its_last_promise(etcd, monkeypatch):
    monkeypatch.setattr(leaderships, "SLOW_MS", -1)
    monkeypatch.setattr(leaderships, "SLOW_LEASES", 1_000)
    monkeypatch.setattr(leaderships, "ETCD_ATTEMPT_MS", ANSWER_MS)

    async def scene():
        old = await won(etcd, "stopping", "master-0")
        promised_ms = leaderships.boot_time_ms() + old.promise_ms()
        old.close()
        new = await won(etcd, "stopping", "master-1")
        assert leaderships.boot_time_ms() >= promised_ms
        await new.resign()

    asyncio.run(scene())
