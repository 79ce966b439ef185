"""The bus: authenticated connections between the processes of a cluster.

A connection carries envelopes. Each has one message and an id:

- Id 0 is a notice, which has no answer.
- An odd id is a request. The peer answers it once, with the next even id.

Both ends may send either at any time, and answers may arrive in any order. If a requester stops waiting, it tells the
peer, which then stops working on the request. So no work continues for a client that has disconnected.

Both ends send heartbeats. A silent peer is disconnected: TCP alone would keep the connection for
minutes if the other machine has lost its power or its network.

Between hosts, everything is encrypted (cluster/bus/tls.py). A connection ends once its peer's secret is removed.

A peer of a newer release may send messages that this one doesn't know. Such a request fails, such a notice is
dropped, and the connection stays.

Handshakes and requests have deadlines. The numbers of unauthenticated peers, of requests in flight and of unsent
bytes are limited. A peer that exceeds a limit is disconnected. If there are too many unauthenticated peers, a new one
displaces another (wire/connection_limiter.py), but never an authenticated one.
"""

import asyncio
import contextlib
import logging
import math
import time
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final, Protocol, cast

from cluster.bus.credentials import Credentials as Credentials
from cluster.bus.tcp import FarEnd, TcpCounters, far_end
from cluster.bus.tls import Tunnel
from cluster.limits import (
    BEAT_MS,
    CONNECTION_BUFFER_BYTES_MAX,
    CONNECTION_REQUESTS_MAX,
    GATHERED_BYTES_MAX,
    HANDSHAKE_TIMEOUT_MS,
    HANDSHAKES_MAX,
    RECONNECT_DELAY_MS,
    REQUEST_TIMEOUT_MS,
    SILENCE_MS,
    UNREAD_BYTES_MAX,
)
from cluster.runtime.driver import now_ms
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable
from quarkparsec.root.failover.packet_loss import Packets
from quarkparsec.versions import RELEASE, Versions
from quarkparsec.wire.connection_limiter import ConnectionLimiter, network_of
from quarkparsec.wire.envelope import (
    NOTICE,
    Beat,
    Envelope,
    Message,
    UnknownMessage,
    Withdraw,
    decode_envelope,
    encode_envelope,
    raise_failure,
    to_failure,
)
from quarkparsec.wire.session import Peer, Phase

PAUSE_S: Final = 1.0
"""The minimum interval between two throttled warnings."""

_SCAN_INTERVAL_S: Final = 0.000_002
"""The minimum interval between two scans for expired requests, per open request. Thousands may expire in a row."""


class WarningThrottle:
    """A log throttle that writes at most one warning a second.

    Anybody who reaches a port can trigger warnings about unauthenticated peers. Unthrottled, they would fill the
    disk.
    """

    def __init__(self, log: logging.Logger) -> None:
        self._log: Final = log
        self._next_s = 0.0
        """The earliest time for the next warning."""
        self._suppressed = 0

    def warn(self, message: str) -> None:
        """Log `message`, or only count it if the last warning was less than a second ago."""
        now_s = time.monotonic()
        if now_s < self._next_s:
            self._suppressed += 1
            return
        self._next_s = now_s + PAUSE_S
        more = f" ({self._suppressed} similar warnings were left out)" if self._suppressed else ""
        self._suppressed = 0
        self._log.warning("%s%s", message, more)


log = logging.getLogger("bus")
throttled_log: Final = WarningThrottle(log)

_BUG: Final = to_failure(
    Unavailable("the request failed because of a bug; the log has the details")
)


class PeerHandler(Protocol):
    """Handles the messages of peers."""

    async def opened(self, connection: Connection) -> None:
        """Handle a newly authenticated peer. Raising InvalidInput or Rejected disconnects the peer."""

    async def handle(self, connection: Connection, message: Message) -> Message:
        """Answer a request. A QuarkparsecError is sent to the peer."""

    def notice(self, connection: Connection, message: Message) -> None:
        """Handle a message that needs no answer."""

    def closed(self, connection: Connection) -> None:
        """Handle the loss of `connection`, whose open requests have already failed."""


AnswerAtOnce = Callable[["Connection", Message], Message | None]
"""A fast path that answers a request like `PeerHandler.handle`, but without a task. It returns None if it would have
to wait. It must have no side effects, because `handle` gets the request again after an error."""


class Connection(asyncio.Protocol):
    """One end of one connection."""

    def __init__(
        self, credentials: Credentials, host: str, handler: PeerHandler, *, initiator: bool
    ) -> None:
        """`host` is the address of the end that listens."""
        self._loop: Final = asyncio.get_running_loop()
        self.ready: Final[asyncio.Future[Peer]] = self._loop.create_future()
        self.lost: Final = asyncio.Event()
        self._secrets: Final = credentials.secrets
        self._session: Final = credentials.session(initiator=initiator)
        self._begin_tunnel: Final = partial(credentials.tunnel, host, initiator=initiator)
        self._tunnel: Tunnel | None = None
        """The TLS layer; None on loopback. It is created only after connecting, because standbys refuse several
        attempts a second."""
        self._address = ""
        self.far_end: FarEnd | None = None
        """The peer's address; None if the peer is on this machine."""
        self._handler: Final = handler
        self._transport: asyncio.Transport | None = None
        self._counters: Final = TcpCounters()
        self._at_once: AnswerAtOnce | None = None
        self._requests: Final = OpenRequests(self._on_timeout)
        self._answers: Final[dict[int, asyncio.Task[None]]] = {}
        """Tasks that answer the peer's requests, by request id. NOTICE is the id of the task that calls `opened`."""
        self._outgoing: Final[list[bytes]] = []
        """Frames that are written together at the end of this iteration of the event loop."""
        self._outgoing_bytes = 0
        self._timer: asyncio.TimerHandle | None = None
        """The handshake timeout, and after the handshake the heartbeat timer."""
        self._was_single_message = False
        """Whether the last read contained exactly one message."""
        self._received_s = 0.0
        """When the peer last sent anything, by the loop's clock."""
        self._handshake_error: QuarkparsecError = Unavailable(
            "the peer disconnected during the handshake"
        )
        """The error for `ready` if the connection closes during the handshake."""

    @property
    def peer(self) -> Peer:
        """The process at the other end. The connection must be open."""
        return self.ready.result()

    @property
    def release(self) -> str:
        """The release that the peer runs. The connection must be open."""
        return self.versions.release

    @property
    def versions(self) -> Versions:
        """The versions of the peer. The connection must be open."""
        return self._session.peer_versions

    @property
    def is_open(self) -> bool:
        """Whether the peer was authenticated."""
        ready = self.ready
        return ready.done() and not ready.cancelled() and ready.exception() is None

    def take_packets(self) -> Packets:
        """Return the packets sent and lost since the last call. Loopback, which has no tunnel, reports none."""
        return Packets() if self._tunnel is None else self._counters.take(self._transport)

    # --- sending

    def notify(self, message: Message) -> None:
        """Send a message that needs no answer. It is dropped if the connection was lost."""
        self._send(Envelope(NOTICE, message))

    async def request(self, message: Message, timeout_ms: int = REQUEST_TIMEOUT_MS) -> Message:
        """Send a request and wait for its answer. Raises the peer's error, or Unavailable."""
        if self._transport is None or self.lost.is_set():
            raise Unavailable(f"the connection to {self._peer_name} is closed")
        request_id, answer = self._requests.add(timeout_ms)
        waiting = self._requests.waiting
        try:
            self._send(Envelope(request_id, message), is_alone=len(waiting) == 1)
            return raise_failure(await answer)
        finally:
            del waiting[request_id]
            if answer.cancelled():
                self.notify(Withdraw(request_id))

    def close(self) -> None:
        """Close the connection at once. Unsent messages are dropped."""
        if self._transport is None:
            self._requests.close(self._peer_name)  # it was never made, so it won't be lost
        else:
            self._flush()
            self._transport.abort()

    # --- what asyncio calls

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        self._address, *_ = transport.get_extra_info("peername") or ("",)
        self.far_end = far_end(transport)
        self._tunnel = self._begin_tunnel()
        self._write(self._session.bytes_to_send())
        self._timer = self._loop.call_later(HANDSHAKE_TIMEOUT_MS / 1000, self._handshake_timeout)

    def data_received(self, data: bytes) -> None:
        self._received_s = self._loop.time()
        try:
            if self._tunnel is not None:
                data = self._tunnel.decrypt(data)
            payloads = self._session.receive(data)
            if not self.ready.done():
                self._write(self._session.bytes_to_send())
                if self._session.phase is Phase.OPEN:
                    self._open()
            elif self._tunnel is not None:
                self._write(b"")  # TLS may have something of its own to answer
            self._was_single_message = len(payloads) == 1
            for payload in payloads:
                self._read(payload)
        except (InvalidInput, Rejected) as error:
            self._warn_of_bad_peer(str(error))
            # The traceback's frames would keep this connection.
            self._handshake_error = error.with_traceback(None)
            self.close()

    def connection_lost(self, exc: Exception | None) -> None:
        self.lost.set()
        self._cancel_timer()
        for task in self._answers.values():
            task.cancel()
        self._requests.close(self._peer_name)
        if self.is_open:
            self._handler.closed(self)
        elif not self.ready.done():
            self.ready.set_exception(self._handshake_error)
            self.ready.exception()  # otherwise asyncio complains if nothing awaits it

    # --- internals

    @property
    def _peer_name(self) -> str:
        return self.peer.name if self.is_open else "a peer"

    def _on_timeout(self, request_id: int, timeout_ms: int) -> None:
        """Fail a request that wasn't answered in time, and withdraw it."""
        message = f"{self.peer.name} didn't answer within {timeout_ms} ms"
        self._requests.answer(request_id, to_failure(Unavailable(message)))
        self.notify(Withdraw(request_id))

    def _open(self) -> None:
        peer = self._session.peer
        if peer is None:
            raise InvalidInput("the session is open without a peer")
        self.ready.set_result(peer)
        self._cancel_timer()
        self._spawn(NOTICE, self._handle_opened())
        self._heartbeat(self._received_s)

    def _heartbeat(self, last_beat_s: float) -> None:
        """Send a heartbeat. Disconnect instead if the peer has timed out, or its secret is no longer accepted."""
        loop = self._loop
        if loop.time() - self._received_s > SILENCE_MS / 1000:
            throttled_log.warn(self._explain_silence(loop.time() - last_beat_s))
            self.close()
            return
        if self._session.peer_secret not in self._secrets():
            log.info(
                "disconnecting %s: it authenticated with a secret that has been replaced",
                self.peer.name,
            )
            self.close()
            return
        self.notify(Beat())
        self._timer = loop.call_later(BEAT_MS / 1000, self._heartbeat, loop.time())

    def _explain_silence(self, paused_s: float) -> str:
        """Return the warning for a heartbeat timeout. If this process was itself paused (`paused_s`), it doesn't
        blame the peer."""
        if paused_s > SILENCE_MS / 2000:
            return f"this process was paused for {paused_s:.1f} s; check for overload, swapping and hanging disks"
        return (
            f"disconnecting {self.peer.name}: no heartbeat for {SILENCE_MS} ms; "
            f"check whether it hangs, or its network is cut"
        )

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    async def _handle_opened(self) -> None:
        try:
            await self._handler.opened(self)
        except (InvalidInput, Rejected) as error:
            log.warning("disconnecting %s: %s; check its cluster.json", self.peer.name, error)
            self.close()

    def _handshake_timeout(self) -> None:
        if not self.ready.done():
            self._warn_of_bad_peer(f"no handshake within {HANDSHAKE_TIMEOUT_MS} ms")
            self.close()

    def _warn_of_bad_peer(self, reason: str) -> None:
        throttled_log.warn(
            f"disconnecting a peer at {self._address}: {reason}; "
            f"read its log if it belongs to this cluster, and otherwise block it with a firewall"
        )

    def _read(self, payload: bytes) -> None:
        """Decode and dispatch one frame. A message of an unknown type fails its request, or is dropped with a
        warning."""
        try:
            envelope = decode_envelope(payload)
        except UnknownMessage as unknown:
            message = (
                f"{self._session.me.name} runs release {RELEASE}, which doesn't know the message "
                f"{unknown.kind!r} of release {self.release}; finish the upgrade"
            )
            failure = to_failure(Unavailable(message))
            if unknown.id == NOTICE:
                throttled_log.warn(message)
            elif unknown.id & 1:
                self._send(Envelope(unknown.id + 1, failure))
            else:
                self._receive(Envelope(unknown.id, failure))
        else:
            self._receive(envelope)

    def _receive(self, envelope: Envelope) -> None:
        if isinstance(envelope.message, Withdraw):
            withdrawn = self._answers.get(envelope.message.request_id)
            if withdrawn is not None:
                withdrawn.cancel()
        elif isinstance(envelope.message, Beat):
            return
        elif envelope.id == NOTICE:
            self._handler.notice(self, envelope.message)
        elif envelope.id & 1:
            if len(self._answers) >= CONNECTION_REQUESTS_MAX:
                raise InvalidInput("the peer has too many requests in flight")
            if envelope.id in self._answers:
                raise InvalidInput("the peer used a request id twice")
            # No request overtakes an earlier one.
            if not self._answers and (answer := self._answer_at_once(envelope.message)):
                self._send(Envelope(envelope.id + 1, answer), is_alone=self._was_single_message)
            else:
                self._spawn(envelope.id, self._handle(envelope))
        else:
            self._requests.answer(envelope.id - 1, envelope.message)

    def _answer_at_once(self, message: Message) -> Message | None:
        """Return the fast path's answer to `message`, or None if the request needs a task."""
        try:
            return None if self._at_once is None else self._at_once(self, message)
        except Exception:  # noqa: BLE001 the handler gets the same error, and handles it
            return None

    async def _handle(self, envelope: Envelope) -> None:
        answer: Message = _BUG
        try:
            answer = await self._handler.handle(self, envelope.message)
        except QuarkparsecError as error:
            answer = to_failure(error)
        finally:
            self._send(Envelope(envelope.id + 1, answer), is_alone=len(self._answers) == 1)

    def _spawn(self, request_id: int, work: Coroutine[Any, Any, None]) -> None:
        task = self._loop.create_task(work)
        self._answers[request_id] = task
        task.add_done_callback(partial(self._done, request_id))

    def _done(self, request_id: int, task: asyncio.Task[None]) -> None:
        del self._answers[request_id]
        if not task.cancelled() and task.exception() is not None:
            self._loop.call_exception_handler(
                {"message": "a bus handler failed", "exception": task.exception(), "task": task}
            )

    def _send(self, envelope: Envelope, *, is_alone: bool = False) -> None:
        """Queue `envelope`, so that small frames are written together and a slave wakes once for all its shards.

        With `is_alone` (the only open request, or its answer), it is written at once, which saves an iteration of the
        event loop.
        """
        frame = self._session.send(encode_envelope(envelope))
        if not self._outgoing:
            if is_alone:
                self._write(frame)
                return
            self._loop.call_soon(self._flush)
        self._outgoing.append(frame)
        self._outgoing_bytes += len(frame)
        if self._outgoing_bytes > GATHERED_BYTES_MAX:
            self._flush()

    def _flush(self) -> None:
        frames = b"".join(self._outgoing)
        self._outgoing.clear()
        self._outgoing_bytes = 0
        self._write(frames)

    def _write(self, outgoing: bytes) -> None:
        transport = self._transport
        if transport is None or transport.is_closing():
            return
        if self._tunnel is not None:
            outgoing = self._tunnel.encrypt(outgoing)
        if not outgoing:
            return
        transport.write(outgoing)
        if transport.get_write_buffer_size() > CONNECTION_BUFFER_BYTES_MAX:
            log.warning(
                "disconnecting a peer that doesn't read its messages; check the hosts for overload"
            )
            transport.abort()


class Listener:
    """Accepts connections on one port, and limits the number of unauthenticated ones."""

    def __init__(
        self, credentials: Credentials, handler: PeerHandler, at_once: AnswerAtOnce | None = None
    ) -> None:
        self.at_once: Final = at_once
        self._credentials: Final = credentials
        self._handler: Final = handler
        self._unauthenticated: Final[ConnectionLimiter[Connection]] = ConnectionLimiter(
            HANDSHAKES_MAX
        )
        self._accepted: Final[set[Connection]] = set()
        self._server: asyncio.Server | None = None
        self._is_closed = False

    async def start(self, host: str, port: int) -> None:
        """Accept peers from now on. Raises OSError if the port isn't available."""
        loop = asyncio.get_running_loop()
        self._server = await loop.create_server(partial(self._accept, host), host, port)

    @property
    def port(self) -> int:
        """The port, once it is open."""
        port: int = self._server.sockets[0].getsockname()[1] if self._server else 0
        return port

    def close(self) -> None:
        """Close the port and its connections, so that peers don't wait for a handler that has stopped."""
        self._is_closed = True
        if self._server is not None:
            self._server.close()
        for connection in list(self._accepted):
            connection.close()

    def made(self, connection: Connection) -> None:
        """Register an accepted `connection`, and close it if the listener is already closed."""
        self._accepted.add(connection)
        if self._is_closed:
            connection.close()

    def lost(self, connection: Connection) -> None:
        """Unregister a closed `connection`."""
        self._accepted.discard(connection)

    def _accept(self, host: str) -> asyncio.Protocol:
        return _Accepted(self._credentials, host, self._handler, self._unauthenticated, self)


class _Accepted(Connection):
    """A connection that a peer opened. Until the peer is authenticated, a newer one may displace it."""

    def __init__(
        self,
        credentials: Credentials,
        host: str,
        handler: PeerHandler,
        unauthenticated: ConnectionLimiter[Connection],
        listener: Listener,
    ) -> None:
        self._backpressure: Final = _BackpressureHandler(handler)
        super().__init__(credentials, host, self._backpressure, initiator=False)
        self._unauthenticated: Final = unauthenticated
        self._listener: Final = listener
        self._at_once = listener.at_once
        self.ready.add_done_callback(lambda _: unauthenticated.leave(self))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        cast("asyncio.Transport", transport).set_write_buffer_limits(UNREAD_BYTES_MAX)
        super().connection_made(transport)
        leaving = self._unauthenticated.admit(self, network_of(self._address), now_ms())
        if leaving is not None:
            leaving.close()
        self._listener.made(self)

    def connection_lost(self, exc: Exception | None) -> None:
        self._listener.lost(self)
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        if not self.ready.done() and self._session.phase is Phase.PROOF:
            self._unauthenticated.begin_work(self, now_ms())  # silent peers are displaced first

    def pause_writing(self) -> None:
        self._backpressure.has_read.clear()
        self._at_once = None

    def resume_writing(self) -> None:
        self._backpressure.has_read.set()
        self._at_once = self._listener.at_once


class _BackpressureHandler:
    """Backpressure: answers one peer only as fast as it reads, so that no request can overflow the buffer.

    While the peer is behind, no new request is handled, and finished answers are sent one by one.
    """

    def __init__(self, handler: PeerHandler) -> None:
        self.has_read: Final = asyncio.Event()
        """Set while the peer has read nearly everything that was sent."""
        self.has_read.set()
        self._lock: Final = asyncio.Lock()
        self._handler: Final = handler

    async def opened(self, connection: Connection) -> None:
        await self._handler.opened(connection)

    async def handle(self, connection: Connection, message: Message) -> Message:
        await self._until_read()
        answer = await self._handler.handle(connection, message)
        await self._until_read()
        return answer

    def notice(self, connection: Connection, message: Message) -> None:
        self._handler.notice(connection, message)

    def closed(self, connection: Connection) -> None:
        self._handler.closed(connection)

    async def _until_read(self) -> None:
        if self.has_read.is_set() and not self._lock.locked():
            return
        async with self._lock:
            await self.has_read.wait()


async def listen(
    host: str,
    port: int,
    credentials: Credentials,
    handler: PeerHandler,
    at_once: AnswerAtOnce | None = None,
) -> Listener:
    """Accept peers on host:port. Raises Unavailable if the port isn't available."""
    listener = Listener(credentials, handler, at_once)
    try:
        await listener.start(host, port)
    except OSError as error:
        raise Unavailable(f"can't listen on {host}:{port}: {error.strerror}") from error
    return listener


async def connect(
    host: str, port: int, credentials: Credentials, handler: PeerHandler
) -> Connection:
    """Connect to a peer. Raises Unavailable, or Rejected or InvalidInput if the handshake fails."""
    connection = Connection(credentials, host, handler, initiator=True)
    is_reached = False
    try:
        async with asyncio.timeout(HANDSHAKE_TIMEOUT_MS / 1000):
            loop = asyncio.get_running_loop()
            await loop.create_connection(lambda: connection, host, port)
            await connection.ready
        is_reached = True
    except (OSError, TimeoutError, UnicodeError) as error:  # the last for impossible host names
        raise Unavailable(
            f"can't connect to {host}:{port}; check that the process is running there"
        ) from error
    finally:
        if not is_reached:
            connection.close()
    return connection


async def stay_connected(
    host: str, port: int, credentials: Credentials, handler: PeerHandler
) -> None:
    """Connect to a peer, and reconnect whenever the connection is lost, until the task is cancelled."""
    while True:
        with contextlib.suppress(InvalidInput, Rejected, Unavailable):
            connection = await connect(host, port, credentials, handler)
            try:
                await connection.lost.wait()
            finally:
                connection.close()
        await asyncio.sleep(RECONNECT_DELAY_MS / 1000)


class OpenRequests:
    """The requests of one connection that wait for their answers, with their ids and deadlines.

    Nearly all are answered long before their deadline, and a timer for each would cost as much as encoding the
    request. So they share one timer, which is only moved if it would be late.
    """

    def __init__(self, on_timeout: Callable[[int, int], None]) -> None:
        """`on_timeout` is called with the id and the timeout of each request that times out."""
        self.waiting: Final[dict[int, tuple[asyncio.Future[Message], float, int]]] = {}
        """By id: the answer's future, the deadline by the loop's clock, and the timeout. Each requester removes its
        own entry."""
        self._loop: Final = asyncio.get_running_loop()
        self._on_timeout: Callable[[int, int], None] | None = on_timeout
        self._next_id = 1
        self._timer: asyncio.TimerHandle | None = None
        self._timer_s = math.inf
        """When the shared timer fires; infinity if it isn't set."""

    def add(self, timeout_ms: int) -> tuple[int, asyncio.Future[Message]]:
        """Register a new request, and return its id and the future for its answer. Raises Unavailable."""
        if len(self.waiting) >= CONNECTION_REQUESTS_MAX:
            raise Unavailable("too many requests in flight, try again in a moment")
        request_id, self._next_id = self._next_id, self._next_id + 2
        answer, end_s = self._loop.create_future(), self._loop.time() + timeout_ms / 1000
        self.waiting[request_id] = answer, end_s, timeout_ms
        if end_s < self._timer_s:
            self._wake_at(end_s)
        return request_id, answer

    def answer(self, request_id: int, message: Message) -> None:
        """Resolve the request `request_id` with `message`, unless it is no longer waiting."""
        found = self.waiting.get(request_id)
        if found is not None and not found[0].done():
            found[0].set_result(message)

    def close(self, peer: str) -> None:
        """Fail all requests: the connection to `peer` was lost."""
        self._wake_at(math.inf)
        self._on_timeout = None  # or a cycle keeps the connection and its buffers
        for answer, _, _ in self.waiting.values():
            if not answer.done():
                answer.set_exception(Unavailable(f"the connection to {peer} was lost"))

    def _wake_at(self, time_s: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer_s = time_s
        self._timer = None if time_s == math.inf else self._loop.call_at(time_s, self._expire)

    def _expire(self) -> None:
        """Time out the overdue requests, and set the timer for the next deadline."""
        now_s, next_s = max(self._timer_s, self._loop.time()), math.inf
        for request_id, (answer, end_s, timeout_ms) in self.waiting.items():
            if end_s > now_s:
                next_s = min(next_s, end_s)
            elif self._on_timeout is not None and not answer.done():
                self._on_timeout(request_id, timeout_ms)
        self._wake_at(max(next_s, now_s + _SCAN_INTERVAL_S * len(self.waiting)))
