"""Two real endpoints over loopback: requests get answers, and errors are raised at the requester."""

import asyncio
import weakref
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
import uvloop
from msgspec import defstruct

from cluster.bus import connection as bus
from cluster.bus.connection import Connection, Credentials, connect, listen, stay_connected
from cluster.limits import CONNECTION_BUFFER_BYTES_MAX
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable
from quarkparsec.types import Hash32
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import Encoded, FindTransaction, Nothing
from quarkparsec.wire.root_queries import Follow
from quarkparsec.wire.session import HandshakeRefused
from tests.cluster.bus.peers import (
    ELSEWHERE,
    LOOPBACK,
    MASTER,
    SLAVE,
    Recorder,
    credentials,
    echo,
    listening,
    read_until_cut,
)
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


async def never(message: Message) -> Message:
    await asyncio.Event().wait()
    return message


WITH_AND_WITHOUT_TLS = pytest.mark.parametrize("host", [ELSEWHERE, LOOPBACK], ids=["TLS", "plain"])


@asynccontextmanager
async def connected(
    service: Recorder, at_once=None, host: str = LOOPBACK
) -> AsyncIterator[Connection]:
    """A connection to `service`."""
    async with listening(service, at_once=at_once, host=host) as port:
        connection = await connect(host, port, credentials(SLAVE), Recorder())
        try:
            yield connection
        finally:
            connection.close()


@asynccontextmanager
async def relayed(port: int) -> AsyncIterator[tuple[int, asyncio.Event]]:
    """A port that leads to `port` until the event is set. Then bytes are lost, and the connections stay open."""
    cut, running = asyncio.Event(), list[Any]()

    async def pass_on(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(2**16):
            if not cut.is_set():
                writer.write(data)

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        running.append(asyncio.current_task())
        there, back = await asyncio.open_connection(LOOPBACK, port)
        ways = (pass_on(reader, back), pass_on(there, writer))
        await asyncio.gather(*ways, return_exceptions=True)
        for end in (writer, back):
            end.close()

    server = await asyncio.start_server(relay, LOOPBACK, 0)
    try:
        yield server.sockets[0].getsockname()[1], cut
    finally:
        server.close()
        await asyncio.gather(*running)


def test_both_ends_know_their_peer() -> None:
    async def scene() -> None:
        service = Recorder()
        async with connected(service) as connection:
            await service.met()
            assert (connection.peer, service.connections[0].peer) == (MASTER, SLAVE)

    run_steadily(scene())


def test_requests_are_answered_in_any_order_and_both_ways() -> None:
    async def slower_first(message: Message) -> Message:
        assert isinstance(message, FindTransaction)
        await asyncio.sleep(0.02 / message.epoch)
        return message

    async def scene() -> None:
        service = Recorder(slower_first)
        async with connected(service) as connection:
            asked = [FindTransaction(b"", number) for number in range(1, 20)]
            assert await asyncio.gather(*map(connection.request, asked)) == asked
            assert await service.connections[0].request(Encoded(b"back")) == Encoded(b"back")

    run_steadily(scene())


def test_notices_arrive_in_order() -> None:
    async def scene() -> None:
        service = Recorder()
        async with connected(service) as connection:
            sent: list[Message] = [FindTransaction(b"", number) for number in range(100)]
            for message in sent:
                connection.notify(message)
            await service.noticed(len(sent))
            assert service.heard == sent

    run_steadily(scene())


@pytest.mark.parametrize("kind", [InvalidInput, Rejected, Unavailable])
def test_an_error_is_raised_at_the_requester(kind: type[QuarkparsecError]) -> None:
    async def refuse(message: Message) -> Message:
        raise kind("the words")

    async def scene() -> None:
        async with connected(Recorder(refuse)) as connection:
            with pytest.raises(kind, match="the words"):
                await connection.request(Follow())
            assert not connection.lost.is_set()

    run_steadily(scene())


def test_messages_of_a_newer_release_do_not_end_the_connection() -> None:
    novelty: Any = defstruct("Novelty", [], tag=True)()

    async def newer(message: Message) -> Any:
        return novelty if message == Follow() else message

    async def scene() -> None:
        service = Recorder(newer)
        async with connected(service) as connection:
            connection.notify(novelty)
            with pytest.raises(Unavailable, match=r"master runs release .* 'Novelty'"):
                await connection.request(novelty)
            with pytest.raises(Unavailable, match=r"slave-0 runs release .* 'Novelty'"):
                await connection.request(Follow())
            assert await connection.request(Nothing()) == Nothing()
            assert not service.heard

    run_steadily(scene())


def test_a_bug_in_a_handler_is_unavailable_without_details() -> None:
    async def fail(message: Message) -> Message:
        raise KeyError("a detail for the log")

    async def scene() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda _loop, _context: None)
        async with connected(Recorder(fail)) as connection:
            with pytest.raises(Unavailable, match="the log has the details"):
                await connection.request(Follow())

    run_steadily(scene())


def test_a_request_without_an_answer_times_out() -> None:
    async def scene() -> None:
        async with connected(Recorder(never)) as connection:
            with pytest.raises(Unavailable, match="master didn't answer within 20 ms"):
                await connection.request(Follow(), timeout_ms=20)

    run_steadily(scene())


@pytest.mark.parametrize("way", ["it is cancelled", "its time is up"])
def test_work_on_a_request_ends_when_the_requester_stops_waiting(way: str) -> None:
    async def scene() -> None:
        begun, ended = asyncio.Event(), asyncio.Event()

        async def long_work(message: Message) -> Message:
            begun.set()
            try:
                return await never(message)
            finally:
                ended.set()

        async with connected(Recorder(long_work)) as connection:
            timeout_ms = 50 if way == "its time is up" else 5_000
            request = asyncio.create_task(connection.request(Follow(), timeout_ms))
            async with asyncio.timeout(5):
                await begun.wait()
                if way == "it is cancelled":
                    request.cancel()
                await ended.wait()
            await asyncio.gather(request, return_exceptions=True)
            assert not connection.lost.is_set()

    run_steadily(scene())


def test_a_late_answer_is_dropped_and_the_connection_stays_open() -> None:
    async def late(message: Message) -> Message:
        await asyncio.sleep(0.05 if message == Follow() else 0)
        return message

    async def scene() -> None:
        async with connected(Recorder(late)) as connection:
            with pytest.raises(Unavailable):
                await connection.request(Follow(), timeout_ms=10)
            await asyncio.sleep(0.06)
            assert await connection.request(Nothing()) == Nothing()

    run_steadily(scene())


def test_requests_fail_when_the_connection_is_lost() -> None:
    async def scene() -> None:
        service = Recorder(never)
        async with connected(service) as connection:
            waiting = asyncio.create_task(connection.request(Follow()))
            await service.met()
            service.connections[0].close()
            with pytest.raises(Unavailable, match="the connection to master was lost"):
                await waiting
            with pytest.raises(Unavailable, match="the connection to master is closed"):
                await connection.request(Follow())
            connection.notify(Nothing())  # dropped
            assert service.gone == service.connections

    run_steadily(scene())


def test_requests_over_the_limit_are_refused_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bus, "CONNECTION_REQUESTS_MAX", 3)
    monkeypatch.setattr("cluster.bus.connection.CONNECTION_REQUESTS_MAX", 3)

    async def scene() -> None:
        async with connected(Recorder(never)) as connection:
            waiting = [asyncio.create_task(connection.request(Follow())) for _ in range(3)]
            await asyncio.sleep(0)
            with pytest.raises(Unavailable, match="too many requests"):
                await connection.request(Follow())
            for task in waiting:
                task.cancel()
            await asyncio.gather(*waiting, return_exceptions=True)

    run_steadily(scene())


@WITH_AND_WITHOUT_TLS
def test_a_peer_that_does_not_read_is_disconnected(
    monkeypatch: pytest.MonkeyPatch, host: str
) -> None:
    monkeypatch.setattr(bus, "CONNECTION_BUFFER_BYTES_MAX", 2**20)

    async def scene() -> None:
        service = Recorder()
        async with connected(service, host=host) as connection:
            await service.met()
            for _ in range(64):  # the peer can't read, because it shares this event loop
                connection.notify(Encoded(bytes(2**18)))
            await connection.lost.wait()

    run_steadily(scene())


@pytest.mark.parametrize(
    "stranger",
    [
        credentials(SLAVE, secret=b"x" * 32),
        credentials(SLAVE, genesis=Hash32(b"x" * 32)),
    ],
    ids=["another secret", "another chain"],
)
def test_a_peer_with_another_secret_or_chain_is_disconnected(stranger: Credentials) -> None:
    async def scene() -> None:
        service = Recorder()
        async with listening(service) as port:
            with pytest.raises(HandshakeRefused):
                await connect(LOOPBACK, port, stranger, Recorder())
            assert not service.connections

    run_steadily(scene())


def test_a_peer_that_the_handler_refuses_is_disconnected() -> None:
    async def scene() -> None:
        service = Recorder()
        service.refusal = InvalidInput("no slave of that name")
        async with connected(service) as connection:
            async with asyncio.timeout(PATIENCE_S):
                await connection.lost.wait()
            assert service.gone == service.connections

    run_steadily(scene())


@pytest.mark.slow
def test_a_peer_is_disconnected_once_nothing_arrives_from_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(bus, "BEAT_MS", 20)
    monkeypatch.setattr(bus, "SILENCE_MS", 2_000)

    async def scene() -> None:
        service = Recorder()
        async with listening(service) as port, relayed(port) as (relay_port, cut):
            connection = await connect(LOOPBACK, relay_port, credentials(SLAVE), Recorder())
            await asyncio.sleep(3)
            # nobody said much, but both live
            assert await connection.request(Nothing()) == Nothing()
            cut.set()
            async with asyncio.timeout(PATIENCE_S):
                await connection.lost.wait()
                await service.connections[0].lost.wait()

    run_steadily(scene())


@WITH_AND_WITHOUT_TLS
def test_a_peer_that_never_proves_itself_is_disconnected(
    monkeypatch: pytest.MonkeyPatch, host: str
) -> None:
    monkeypatch.setattr(bus, "HANDSHAKE_TIMEOUT_MS", 30)

    async def scene() -> None:
        async with listening(Recorder(), host=host) as port:
            reader, writer = await asyncio.open_connection(host, port)
            async with asyncio.timeout(PATIENCE_S):
                await read_until_cut(reader)
            writer.close()
            await asyncio.gather(writer.wait_closed(), return_exceptions=True)

    run_steadily(scene())


def test_a_new_peer_displaces_the_oldest_unauthenticated_one_and_no_authenticated_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(bus, "HANDSHAKES_MAX", 4)

    async def scene() -> None:
        async with listening(Recorder()) as port:
            proved = await connect(LOOPBACK, port, credentials(SLAVE), Recorder())
            silent = [await asyncio.open_connection(LOOPBACK, port) for _ in range(5)]
            for reader, _ in silent[1:]:
                await reader.readexactly(4)  # accepted: the hello has started
            await silent[0][0].read()  # to its end
            newcomer = await connect(LOOPBACK, port, credentials(SLAVE), Recorder())
            await silent[1][0].read()
            for connection in (proved, newcomer):
                assert await connection.request(Nothing()) == Nothing()
                connection.close()
            for _, writer in silent:
                writer.close()

    run_steadily(scene())


@pytest.mark.slow
@WITH_AND_WITHOUT_TLS
def test_answers_that_exceed_the_buffer_are_sent_as_fast_as_the_peer_reads(host: str) -> None:
    megabyte = Encoded(b"x" * 2**20)

    async def large(message: Message) -> Message:
        return megabyte

    async def scene() -> None:
        async with connected(Recorder(large), host=host) as connection:
            queries = 2 * CONNECTION_BUFFER_BYTES_MAX // 2**20
            answers = await asyncio.gather(
                *(connection.request(Nothing()) for _ in range(queries))
            )
            assert answers == [megabyte] * queries

    run_steadily(scene())


def test_a_lost_connection_is_restored(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bus, "RECONNECT_DELAY_MS", 5)

    async def scene() -> None:
        service = Recorder()
        async with listening(service) as port:
            link = asyncio.create_task(
                stay_connected(LOOPBACK, port, credentials(SLAVE), Recorder())
            )
            for number in range(1, 4):
                await service.met(number)
                service.connections[-1].close()
            link.cancel()
            await asyncio.gather(link, return_exceptions=True)

    run_steadily(scene())


def test_a_closing_port_takes_all_its_connections_along() -> None:
    """The handler hasn't greeted its peer yet, so it doesn't know the connection."""

    class Slow(Recorder):
        async def opened(self, connection: Connection) -> None:
            await asyncio.Event().wait()

    async def scenario() -> None:
        server = await listen(LOOPBACK, 0, credentials(MASTER), Slow())
        connection = await connect(LOOPBACK, server.port, credentials(SLAVE), Recorder())
        server.close()
        async with asyncio.timeout(PATIENCE_S):
            await connection.lost.wait()

    run_steadily(scenario())


def test_a_closed_port_is_unavailable() -> None:
    async def scene() -> None:
        async with listening(Recorder()) as port:
            pass
        with pytest.raises(Unavailable, match="can't connect to"):
            await connect(LOOPBACK, port, credentials(SLAVE), Recorder())

    run_steadily(scene())


def test_a_refused_attempt_begins_no_handshake(monkeypatch) -> None:
    begun = []
    monkeypatch.setattr(Credentials, "tunnel", lambda *given, **_: begun.append(given))

    async def scene() -> None:
        async with listening(Recorder(), host=ELSEWHERE) as port:
            pass
        with pytest.raises(Unavailable, match="can't connect to"):
            await connect(ELSEWHERE, port, credentials(SLAVE), Recorder())

    uvloop.run(scene())  # unlike asyncio's loop, it makes the protocol before it connects
    assert begun == []


def test_a_connection_that_was_never_made_is_freed_without_a_collection() -> None:
    async def scene() -> None:
        connection = bus.Connection(credentials(SLAVE), ELSEWHERE, Recorder(), initiator=True)
        connection.close()
        left = weakref.ref(connection)
        del connection
        assert left() is None

    run_steadily(scene())


def test_an_impossible_host_name_is_unavailable() -> None:
    async def scene() -> None:
        with pytest.raises(Unavailable, match="can't connect to"):
            await connect("f" * 64, 1, credentials(SLAVE), Recorder())

    run_steadily(scene())


def test_a_request_is_answered_at_once_unless_that_fails_or_an_earlier_one_is_open() -> None:
    quick, failing, slow, at_once = (Encoded(bytes([each])) for each in range(4))

    async def scene() -> None:
        service = Recorder(lambda message: never(message) if message == slow else echo(message))
        async with connected(service, lambda _, it: {quick: at_once, slow: None}[it]) as peer:
            assert [await peer.request(each) for each in (failing, quick)] == [failing, at_once]
            waiting = asyncio.create_task(peer.request(slow))
            await asyncio.sleep(0)
            assert await peer.request(quick) == quick
            waiting.cancel()

    run_steadily(scene())
