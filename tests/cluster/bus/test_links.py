"""A link connects to one slave only, and the slave can only answer over it."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from cluster.bus.connection import connect
from cluster.bus.links import PeerLink, timeout_ms_of
from cluster.limits import CALL_GRACE_MS, HTTP_RESPONSE_TIMEOUT_MS, REQUEST_TIMEOUT_MS, SILENCE_MS
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.operator_limits import Limits
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.root_queries import Follow
from quarkparsec.wire.session import Peer, Role
from tests.cluster.bus.peers import LOOPBACK, Recorder, credentials, listening
from tests.cluster.sandboxed import SEVEN, creation
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

GATEWAY = Peer(Role.GATEWAY, "gateway")


def between(slave: Peer, scene: Callable[[PeerLink, Recorder], Awaitable[None]]) -> None:
    """Run a scene with a link to slave-0 and a peer that identifies itself as `slave`."""

    async def play() -> None:
        service, link = Recorder(), PeerLink("slave-0")
        async with listening(service, slave) as port:
            connection = await connect(LOOPBACK, port, credentials(GATEWAY), link)
            await service.met()
            await scene(link, service)
            connection.close()

    run_steadily(play())


def test_a_slave_gets_requests_and_notices() -> None:
    async def scene(link: PeerLink, service: Recorder) -> None:
        assert await link.request(Follow()) == Follow()
        link.notify(Nothing())
        await service.noticed(1)
        assert service.heard == [Nothing()]

    between(Peer(Role.SLAVE, "slave-0"), scene)


def test_requests_and_notices_from_the_slave_are_refused() -> None:
    async def scene(link: PeerLink, service: Recorder) -> None:
        with pytest.raises(InvalidInput, match="may not send requests"):
            await service.connections[0].request(Nothing())
        service.connections[0].notify(Nothing())
        async with asyncio.timeout(PATIENCE_S):
            await service.connections[0].lost.wait()

    between(Peer(Role.SLAVE, "slave-0"), scene)


@pytest.mark.parametrize("other", [Peer(Role.SLAVE, "slave-1"), Peer(Role.MASTER, "slave-0")])
def test_another_process_at_the_slaves_address_is_disconnected(other: Peer) -> None:
    async def scene(link: PeerLink, service: Recorder) -> None:
        async with asyncio.timeout(PATIENCE_S):
            await service.connections[0].lost.wait()
        assert not link.connected
        link.notify(Nothing())
        with pytest.raises(Unavailable, match="slave-0 can't be reached"):
            await link.request(Nothing())

    between(other, scene)


@pytest.mark.parametrize("limits", [{}, {"call_time_ms": 30_000}, {"trace_time_ms": 60_000}])
def test_a_late_call_is_ended_by_its_slave_before_the_link_or_http_give_up(limits) -> None:
    limits = Limits(**limits)
    slave_ms = max(limits.call_wait_ms, limits.trace_wait_ms) + CALL_GRACE_MS
    http_ms = HTTP_RESPONSE_TIMEOUT_MS + limits.extra_wait_ms
    assert slave_ms + SILENCE_MS < timeout_ms_of(limits, creation(SEVEN)) < http_ms
    assert timeout_ms_of(limits, Follow()) == REQUEST_TIMEOUT_MS
