"""The slave's side of its sandboxes (cluster/slave/sandbox_process.py).

Rows for a sandbox are read on the event loop, which costs a tenth of what a thread would. But LevelDB releases the
interpreter lock, and threads that execute transactions may take it, so a read can block the loop. The time for which
that happens is measured and limited.

A call can need accounts of other shards, or old block hashes of the master. The slave passes such a query on, and
its answer or error back. It never waits longer than a call may take, so an unreachable shard can't keep a sandbox.

Ordinary calls take milliseconds. A call that takes much longer may have to stop so that others get a turn, unless it
has only waited for a core. If it has computed for long, its process gets the lowest priority on the machine, unless
it is the one call that keeps its priority (`shard.calls.fair_queue`). A process can't raise its priority again, so
this sandbox isn't reused, and a call that starves in it has to start over in another to get its priority back.
"""

import asyncio
import atexit
import contextlib
import itertools
import os
import socket
import subprocess
import sys
import time
from collections import deque
from collections.abc import Awaitable, Callable
from enum import Enum, auto
from functools import cache
from typing import Any, Final, cast

import msgspec
import psutil

from cluster import ROOT
from cluster.disk.threads import run_in_thread
from cluster.limits import (
    FORK_ORDER_BYTES,
    LONG_CALL_MS,
    LONG_COMPUTING_MS,
    QUICK_CALL_MS,
    QUICK_READS_MAX,
    SANDBOX_READ_TIMEOUT_MS,
    SCANNED_BYTES_MAX,
    START_TIMEOUT_MS,
    STARVING_MS,
)
from cluster.runtime.engine import start_engine
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable
from quarkparsec.limits import FRAME_BYTES_MAX, READING_SHARE_PERCENT, SCANNED_ROWS_MIN
from quarkparsec.primitives.duty_cycle import DutyCycle
from quarkparsec.primitives.store import Reader
from quarkparsec.shard.calls.messages import (
    WAITED_TOO_LONG,
    ChainParameters,
    ForwardedQuery,
    FromSandbox,
    Get,
    SandboxDone,
    SandboxQuery,
    SandboxRead,
    SandboxReady,
    SandboxTask,
    Scan,
    Scanned,
    Value,
)
from quarkparsec.shard.calls.remote_reader import forwarding_cost_ms
from quarkparsec.state.tables import (
    EPOCH_BYTES,
    HEAD_KEY,
    JOINED_KEY,
    KEPT_KEY,
    OLDEST_KEY,
    PLACE_KEY,
    decode_epoch,
)
from quarkparsec.wire.envelope import Message, to_failure
from quarkparsec.wire.frames import FrameBuffer, frame
from quarkparsec.wire.queries import QueryRequest

OUT_OF_MEMORY: Final = "execution aborted (out of memory)"

_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final[msgspec.msgpack.Decoder[FromSandbox]] = msgspec.msgpack.Decoder(FromSandbox)


AskCluster = Callable[[ForwardedQuery], Awaitable[Message]]
"""Sends a query to any shard of the cluster, or to the master. Raises Elsewhere, Unavailable."""


class Stopped(Enum):
    """Why a call has to start over."""

    FOR_OTHERS = auto()
    STARVING = auto()
    """The call is entitled to a priority that its process can't get back."""


class _CpuUse:
    """The CPU time of a process, counted from the first check. So quick calls don't pay for measuring."""

    def __init__(self, process: psutil.Process) -> None:
        self.computed_ms = 0.0
        self.is_starving = False
        self._process: Final = process
        self._first_ms: float | None = None
        self._last_ms = 0.0

    def check(self) -> None:
        with contextlib.suppress(psutil.Error):  # it has died, which its socket reports
            times = self._process.cpu_times()
            used_ms = (times.user + times.system) * 1000
            if self._first_ms is None:
                self._first_ms = used_ms
            else:
                self.computed_ms = used_ms - self._first_ms
                is_ready = self._process.status() == psutil.STATUS_RUNNING
                self.is_starving = is_ready and used_ms - self._last_ms < STARVING_MS
            self._last_ms = used_ms


class Sandbox(asyncio.Protocol):
    """One sandbox. It answers one query at a time."""

    def __init__(self, chain: ChainParameters, ask: AskCluster) -> None:
        self.is_free = True
        """Whether it can take a query. It can't while it is answering one, or after one that took long."""
        self.is_lost = False
        """Whether its process has ended."""
        self._is_lowered = False
        self._awaits_slave = False
        """Whether its call is waiting for rows, or for another process of the cluster."""
        self._chain: Final = chain
        self._ask_cluster: Final = ask
        self._number = 0
        self._process: psutil.Process
        self._transport: asyncio.Transport | None = None
        self._frames: Final = FrameBuffer(FRAME_BYTES_MAX)
        self._next_message: asyncio.Future[FromSandbox] = (
            asyncio.get_running_loop().create_future()
        )
        """The next message from the sandbox."""
        self._duty: Final = DutyCycle(_now_ms(), READING_SHARE_PERCENT)

    async def handle(
        self,
        query: SandboxQuery,
        snapshot: Reader,
        time_ms: float,
        may_continue: Callable[[], bool],
        has_priority: Callable[[], bool],
    ) -> SandboxDone | Stopped:
        """Answer a query from a snapshot.

        While that takes long, `may_continue` is asked at intervals. Once it has computed for long, so is
        `has_priority`. Raises Rejected if the sandbox dies, Unavailable if it isn't done in time.
        """
        self.is_free = False
        if self._transport is None:
            await self._begin()
        work = asyncio.create_task(self._work(query, snapshot))
        end_ms, use = _now_ms() + time_ms, _CpuUse(self._process)
        try:
            if not await _is_done(work, min(QUICK_CALL_MS, time_ms)):
                use.check()
            while not (work.done() or await _is_done(work, min(LONG_CALL_MS, end_ms - _now_ms()))):
                if _now_ms() >= end_ms:
                    raise Unavailable(WAITED_TOO_LONG)
                use.check()
                record_cpu_time = use.computed_ms >= LONG_COMPUTING_MS
                if (record_cpu_time or self._awaits_slave) and not may_continue():
                    return Stopped.FOR_OTHERS
                if not record_cpu_time:
                    continue
                if not has_priority():
                    self._lower()
                elif self._is_lowered and use.is_starving:
                    return Stopped.STARVING
            answer = work.result()
        finally:
            if not work.cancel() and not work.cancelled():
                work.exception()  # it may have failed just when its caller was cancelled
        self.is_free = not self._is_lowered
        return answer

    def end(self) -> None:
        """Kill the process, even if it is busy."""
        if self._transport is not None:
            self._transport.abort()
        fork_server().end(self._number)

    # --- what asyncio calls

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        self._frames.feed(data)
        payload = self._frames.next_frame()
        if payload is not None and not self._next_message.done():
            self._next_message.set_result(_decoder.decode(payload))

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail the current call. The process has ended, and it only ends by itself if it runs out of memory."""
        self.is_free, self.is_lost = False, True
        if not self._next_message.done():
            self._next_message.set_exception(Rejected(OUT_OF_MEMORY))
            self._next_message.exception()  # otherwise asyncio complains if nothing awaits it

    # --- within

    async def _begin(self) -> None:
        """Start the process. This takes milliseconds, unless the EVM is still being loaded."""
        ours, theirs = socket.socketpair()
        ours.setblocking(False)
        self._number = fork_server().begin(theirs)
        await asyncio.get_running_loop().create_connection(lambda: self, sock=ours)
        try:
            async with asyncio.timeout(START_TIMEOUT_MS / 1000):
                ready = cast("SandboxReady", await self._exchange(self._chain))
            self._process = psutil.Process(ready.pid)
        except psutil.NoSuchProcess as error:
            raise Rejected(OUT_OF_MEMORY) from error
        except TimeoutError as error:
            raise Unavailable(
                "no call can run: its process didn't start in time; the slave's log may say why"
            ) from error

    def _lower(self) -> None:
        if not self._is_lowered:
            self._is_lowered = True
            fork_server().lower(self._number)

    async def _work(self, query: SandboxQuery, snapshot: Reader) -> SandboxDone:
        """Send `query` to the sandbox, and serve its reads from `snapshot` until it is done."""
        message, reads = await self._exchange(_task(query, snapshot)), 0
        while isinstance(message, SandboxRead):
            self._awaits_slave = True
            reply, worked_ms = await self._reply(snapshot, message)
            pause_ms = self._duty.rest_ms(worked_ms, _now_ms())
            reads += 1
            if pause_ms:
                # A few single rows only cause a pause if the slave has lost its core while it read them.
                self._awaits_slave = reads > QUICK_READS_MAX or not isinstance(message, Get)
                await asyncio.sleep(pause_ms / 1000)
            self._awaits_slave = False
            message = await self._exchange(reply)
        if isinstance(message, SandboxReady):
            raise InvalidInput("a sandbox has sent SandboxReady twice")
        return message

    async def _reply(
        self, snapshot: Reader, query: SandboxRead
    ) -> tuple[Value | Scanned | Message, float]:
        """Return the answer to a sandbox's read, and the milliseconds that it has cost this slave or other shards."""
        if isinstance(query, ForwardedQuery):
            answer = await pass_on(self._ask_cluster, query)
            return answer, forwarding_cost_ms(query, answer)
        return await _read(snapshot, query)

    async def _exchange(self, sent: Any) -> FromSandbox:
        """Send the message `sent` to the sandbox, and return its next message."""
        if self._transport is not None and not self._next_message.done():
            self._transport.write(frame(_encoder.encode(sent)))
        message = await self._next_message
        self._next_message = asyncio.get_running_loop().create_future()
        return message


class ForkServerLink:
    """The connection to the fork server, which starts and kills sandboxes. It is started on demand, and again if it
    dies.
    """

    def __init__(self) -> None:
        self._numbers: Final = itertools.count(1)
        self._process: psutil.Process | None = None
        self._control: socket.socket | None = None
        self._in_transit: Final[deque[socket.socket]] = deque()
        """The sockets that were passed on, and not acknowledged yet. The oldest is first."""
        self._listening: asyncio.AbstractEventLoop | None = None
        """The loop that waits for acknowledgements, while any is due."""

    def fork(self) -> None:
        """Load the EVM, and start the process as a copy of this one. That takes less time and memory than `start`.

        Call it before this process has threads, an event loop or locked files, which the copy would inherit.
        Except on Linux, it does nothing: there a thread runs from the start (cluster/runtime/signals.py).
        """
        from cluster.slave import sandbox_process

        if sys.platform == "linux":
            start_engine()
            self._control, theirs = socket.socketpair()
            self._control.setblocking(False)
            with theirs:
                if pid := os.fork():
                    self._process = psutil.Process(pid)
                else:
                    self._control.close()
                    sandbox_process.main_of_copy(theirs.detach())

    def start(self) -> socket.socket:
        """Start the process, which loads the EVM, unless it is running. Returns the socket for orders to it."""
        if self._control is not None and self._process is not None:
            try:
                self._process.wait(0)
            except psutil.TimeoutExpired:
                return self._control
        self.close()
        self._control, theirs = socket.socketpair()
        self._control.setblocking(False)
        control = theirs.fileno()
        with theirs:
            self._process = psutil.Popen(
                [sys.executable, "-P", "-m", "cluster.slave.sandbox_process", str(control)],
                stdin=subprocess.DEVNULL,
                pass_fds=[control],
                env={**os.environ, "PYTHONPATH": str(ROOT)},
            )
        return self._control

    def begin(self, end: socket.socket) -> int:
        """Start a sandbox with this end of a socket pair, which is closed afterwards. Returns the sandbox's number.

        On macOS, a socket that its sender closes before it is received may arrive broken. So it stays open until the
        fork server acknowledges it, as in `multiprocessing.reduction`, but without blocking the loop.
        """
        number = next(self._numbers)
        with contextlib.ExitStack() as unsent:
            unsent.enter_context(end)
            control = self.start()
            try:
                socket.send_fds(control, [_padded(f"begin {number}")], [end.fileno()])
            except OSError:  # the other end of the pair reports a lost connection
                return number
            unsent.pop_all()
        self._in_transit.append(end)
        self._listening = asyncio.get_running_loop()
        self._listening.add_reader(control.fileno(), self._read_acknowledgements, control)
        return number

    def lower(self, number: int) -> None:
        """Give a sandbox the lowest priority."""
        self._order(f"lower {number}")

    def end(self, number: int) -> None:
        """Kill a sandbox."""
        self._order(f"end {number}")

    def close(self) -> None:
        """End the process, and all sandboxes with it."""
        if self._process is not None:
            with contextlib.suppress(psutil.NoSuchProcess):
                self._process.kill()
            self._process.wait()
            self._process = None
        if self._control is not None:
            self._close_passed(len(self._in_transit), self._control)
            self._control.close()
            self._control = None

    def _read_acknowledgements(self, control: socket.socket) -> None:
        """Close the sockets that the fork server has acknowledged, with one byte each.

        If the server has died, close all of them, so that their `Sandbox`es notice.
        """
        try:
            count = len(control.recv(len(self._in_transit)))
        except BlockingIOError:
            return
        except OSError:
            count = 0
        self._close_passed(count or len(self._in_transit), control)

    def _close_passed(self, count: int, control: socket.socket) -> None:
        for _ in range(count):
            self._in_transit.popleft().close()
        if self._listening is not None and not self._in_transit:
            self._listening.remove_reader(control.fileno())
            self._listening = None

    def _order(self, order: str) -> None:
        if self._control is not None:
            with contextlib.suppress(OSError):  # the server has died, and every sandbox with it
                self._control.send(_padded(order))


async def pass_on(ask: AskCluster, query: ForwardedQuery) -> Message:
    """Forward `query` with a timeout. Return the answer of the shard or the master, or its error as a message."""
    try:
        async with asyncio.timeout(SANDBOX_READ_TIMEOUT_MS / 1000):
            return await ask(query)
    except TimeoutError:
        who = f"shard {query.shard_id}" if isinstance(query, QueryRequest) else "the master"
        return to_failure(Unavailable(f"{who} didn't answer in time, try again in a moment"))
    except QuarkparsecError as error:
        return to_failure(error)


def _task(query: SandboxQuery, snapshot: Reader) -> SandboxTask:
    head, place = snapshot.get(HEAD_KEY) or b"", snapshot.get(PLACE_KEY) or b""
    # On a busy chain, the next block often overtakes a call. A view of an earlier state needs these rows.
    is_behind = query.environment.epoch < decode_epoch(head[:EPOCH_BYTES])
    keys = (OLDEST_KEY, KEPT_KEY, JOINED_KEY) if is_behind else ()
    return SandboxTask(query, head, place, {key: snapshot.get(key) for key in keys})


def _padded(order: str) -> bytes:
    return order.encode().ljust(FORK_ORDER_BYTES)


@cache
def fork_server() -> ForkServerLink:
    """Return this process's only link to the fork server."""
    link = ForkServerLink()
    atexit.register(link.close)
    return link


async def _is_done(work: asyncio.Task[Any], wait_ms: float) -> bool:
    """Wait up to `wait_ms` for `work`, without cancelling it. Returns whether it is done."""
    done, _ = await asyncio.wait((work,), timeout=wait_ms / 1000)
    return bool(done)


async def _read(snapshot: Reader, query: Get | Scan) -> tuple[Value | Scanned, float]:
    """Read the rows for `query`. Returns them, and the milliseconds for which that has blocked other work."""
    if isinstance(query, Scan) and query.rows_max > SCANNED_ROWS_MIN:
        return await run_in_thread(lambda: _scan_in_thread(snapshot, query))
    began_ms = _now_ms()
    if isinstance(query, Get):
        return Value(snapshot.get(query.key)), _now_ms() - began_ms
    return _scan(snapshot, query), _now_ms() - began_ms


def _scan_in_thread(snapshot: Reader, query: Scan) -> tuple[Scanned, float]:
    """Scan in a thread. While the thread itself waits, it doesn't block others, so only its CPU time counts."""
    began_s = time.thread_time()
    return _scan(snapshot, query), (time.thread_time() - began_s) * 1000


def _scan(snapshot: Reader, query: Scan) -> Scanned:
    rows: list[tuple[bytes, bytes]] = []
    size_bytes = 0
    for row in snapshot.scan(query.start, query.stop):
        rows.append(row)
        size_bytes += len(row[0]) + len(row[1])
        if len(rows) == query.rows_max or size_bytes >= SCANNED_BYTES_MAX:
            return Scanned(rows, are_all=False)
    return Scanned(rows, are_all=True)


def _now_ms() -> float:
    return time.monotonic() * 1000
