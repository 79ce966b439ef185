"""A gateway calls a block the latest only if no other master can lead, and no other gateway shows a later one."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from cluster.bus import lease_tracker
from cluster.bus.connection import listen
from cluster.configuration.cluster_file import MasterConfig
from cluster.gateway import root_tracker
from cluster.gateway.port.scoreboard import Scoreboard, scoreboard_bytes
from cluster.gateway.root_tracker import RootNotices, RootTracker
from quarkparsec.errors import Unavailable
from quarkparsec.wire.root_queries import Follow, ReadLease, RootCommitted
from quarkparsec.wire.session import Peer, Role
from tests.chain.blocks import root_block, summary
from tests.cluster.bus.peers import credentials
from tests.cluster.free_port import free_port
from tests.cluster.gateway.leasing_master import GATEWAY, Master, is_led, loop_ms
from tests.cluster.steady_loop import run_steadily


def test_the_latest_block_is_known_only_while_the_lease_holds(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(lease_tracker, "MASTER_RESTART_MS", 500)

    async def scene() -> None:
        names = MasterConfig("one", "127.0.0.1", free_port()), MasterConfig("two", "127.0.0.1", 1)
        tracker = RootTracker(names, credentials(GATEWAY), RootNotices())
        assert not is_led(tracker)
        master, me = Master(), credentials(Peer(Role.MASTER, "one"))
        server = await listen("127.0.0.1", names[0].port, me, master)
        following = asyncio.create_task(tracker.run())
        while not is_led(tracker):  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(0.01)
        assert (tracker.head().number, tracker.backlog_ms) == (7, 40)

        master.left_ms = 0
        while is_led(tracker):  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(0.01)
        began_ms = loop_ms()
        await tracker.until_head_known()
        assert loop_ms() - began_ms > 100, "another master may lead soon"
        assert not is_led(tracker)
        assert tracker.head().number == 7, "old blocks are still known"

        waiting = asyncio.create_task(tracker.until_head_known())
        master.left_ms = 60_000
        while not is_led(tracker):  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(0.01)
        await waiting
        following.cancel()
        await asyncio.gather(following, return_exceptions=True)
        server.close()

    run_steadily(scene())


def test_the_block_of_a_single_master_is_the_latest_without_a_lease() -> None:
    master = MasterConfig("one", "127.0.0.1", 1)
    tracker = RootTracker((master,), credentials(GATEWAY), RootNotices())
    assert is_led(tracker)
    run_steadily(asyncio.wait_for(tracker.until_head_known(), 1))


@pytest.fixture
def following():
    """Starts a master, and a tracker that has had its first lease. Further masters are away."""

    @asynccontextmanager
    async def start(masters=1, gateways=2, **options):
        places = [
            MasterConfig("one", "127.0.0.1", free_port()),
            MasterConfig("two", "127.0.0.1", 1),
        ]
        tracker = RootTracker(places[:masters], credentials(GATEWAY), RootNotices(), **options)
        master, me = Master(), credentials(Peer(Role.MASTER, "one"))
        master.gateways, master.left_ms = gateways, 2_000
        server = await listen("127.0.0.1", places[0].port, me, master)
        running = asyncio.create_task(tracker.run())
        while not master.questions:  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(0.01)
        await asyncio.sleep(0.01)
        try:
            yield master, tracker
        finally:
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)
            server.close()

    return start


@pytest.mark.parametrize("masters", [1, 2])
@pytest.mark.parametrize("source", ["configuration", "master"])
def test_a_request_sees_the_block_that_a_gateway_with_another_port_may_have_shown(
    following, masters, source
) -> None:
    async def scene() -> None:
        gateways, expects = (2, False) if source == "master" else (1, True)
        async with following(masters, gateways, expects_other_gateways=expects) as (
            master,
            tracker,
        ):
            master.head, began_ms = 8, loop_ms()
            await tracker.until_head_known()
            assert tracker.head().number == 8
            assert loop_ms() - began_ms < 100, "it doesn't wait for the regular renewal"

    run_steadily(scene())


def test_requests_share_the_first_question_that_is_sent_after_they_arrive(following) -> None:
    async def head_seen(tracker: RootTracker) -> int:
        await tracker.until_head_known()
        return tracker.head().number

    async def scene() -> None:
        async with following() as (master, tracker):
            master.answers.clear()
            master.questions = 0
            early = asyncio.create_task(head_seen(tracker))
            await asyncio.sleep(0.01)
            master.head = 8
            late = asyncio.gather(*(head_seen(tracker) for _ in range(50)))
            await asyncio.sleep(0.01)
            master.answers.set()
            assert await late == [8] * 50
            assert await early in (7, 8)
            assert master.questions == 2

    run_steadily(scene())


def test_requests_to_the_only_gateway_dont_wait_for_the_master(following) -> None:
    async def scene() -> None:
        async with following(gateways=1) as (master, tracker):
            master.answers.clear()
            began_ms = loop_ms()
            await tracker.until_head_known()
            assert loop_ms() == began_ms

    run_steadily(scene())


@pytest.mark.slow
@pytest.mark.parametrize(("masters", "knows_latest"), [(1, True), (2, False)])
def test_only_the_first_requests_wait_for_a_master_that_hangs(
    following, masters, knows_latest
) -> None:
    async def scene() -> None:
        async with following(masters) as (master, tracker):
            master.answers.clear()
            began_ms = loop_ms()
            await tracker.until_head_known()
            assert 4_000 < loop_ms() - began_ms <= 7_000
            began_ms = loop_ms()
            await tracker.until_head_known()
            assert loop_ms() - began_ms <= 1
            assert is_led(tracker) is knows_latest

    run_steadily(scene())


def behind_one_port() -> list[RootTracker]:
    """Two gateway processes. The first has heard of block 8, and the second only of block 7."""
    memory, followers = bytearray(scoreboard_bytes(2)), []
    for column, head in enumerate((8, 7)):
        masters = [MasterConfig("master-0", "127.0.0.1", 1)]
        tracker = RootTracker(
            masters,
            credentials(GATEWAY),
            RootNotices(),
            scoreboard=Scoreboard(memory, 2, column, bytes(32)),
        )
        tracker.apply_notice(RootCommitted(root_block(head, summary(0)).encode()))
        followers.append(tracker)
    return followers


def test_a_request_waits_for_the_block_that_another_process_of_the_port_has_heard_of() -> None:
    async def run() -> None:
        ahead, behind = behind_one_port()
        await ahead.until_head_known()
        request = asyncio.create_task(behind.until_head_known())
        for _ in range(10):
            await asyncio.sleep(0)
        assert not request.done()
        behind.apply_notice(RootCommitted(root_block(8, summary(0)).encode()))
        await request
        assert is_led(behind)

    run_steadily(run())


def test_a_process_that_misses_a_block_of_its_siblings_calls_none_the_latest_and_waits_only_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def run() -> None:
        _, behind = behind_one_port()
        monkeypatch.setattr(root_tracker, "MASTER_RESTART_MS", 1)
        await behind.until_head_known()
        monkeypatch.setattr(root_tracker, "MASTER_RESTART_MS", 10**9)
        await behind.until_head_known()
        with pytest.raises(Unavailable, match="received block 8"):
            behind.check_head_known()
        behind.apply_notice(RootCommitted(root_block(8, summary(0)).encode()))
        assert is_led(behind)

    run_steadily(run())


@pytest.mark.slow
@pytest.mark.parametrize(("masters", "gateways"), [(1, 1), (1, 2), (2, 1), (2, 2)])
@pytest.mark.parametrize("is_cut_off", [False, True])
def test_a_gateway_that_was_paused_waits_until_it_knows_the_head(
    following, masters, gateways, is_cut_off
) -> None:
    async def scene() -> None:
        async with following(masters, gateways) as (master, tracker):
            master.head = 9
            assert not tracker.has_just_resumed()
            asyncio.get_running_loop().suspend(60)
            if is_cut_off:  # as the master does with a silent peer
                tracker._connection.close()
            await tracker.until_head_known()
            assert (is_led(tracker), tracker.head().number) == (True, 9)
            if gateways == 1:
                master.answers.clear()
                began_ms = loop_ms()
                await tracker.until_head_known()
                assert loop_ms() == began_ms, "one answer is enough"
            assert tracker.has_just_resumed()
            await asyncio.sleep(lease_tracker.RECOVERY_MS / 1000)
            assert not tracker.has_just_resumed()

    run_steadily(scene())


@pytest.mark.slow
def test_a_pause_does_not_use_up_the_wait_of_a_request(following) -> None:
    async def scene() -> None:
        async with following(masters=2) as (master, tracker):
            master.answers.clear()
            request = asyncio.create_task(tracker.until_head_known())
            await asyncio.sleep(6.5)
            assert not request.done()
            asyncio.get_running_loop().suspend(60)
            await asyncio.sleep(2)
            master.head = 9
            master.answers.set()
            await request
            assert (is_led(tracker), tracker.head().number) == (True, 9)

    run_steadily(scene())


def test_no_lease_holds_until_the_master_has_accepted_the_subscription(following, monkeypatch):
    """A master refuses all requests while it waits for a slow etcd, and may then go on leading."""
    handle, requests = Master.handle, []

    async def refuse_at_first(master, connection, message):
        requests.append(type(message))
        if len(requests) <= 2:
            raise Unavailable("this master doesn't lead any more")
        return await handle(master, connection, message)

    async def scene() -> None:
        async with following(masters=2) as (_, tracker):
            assert requests[:4] == [Follow, Follow, Follow, ReadLease]
            assert is_led(tracker)

    monkeypatch.setattr(Master, "handle", refuse_at_first)
    run_steadily(scene())
