"""The virtual time, and the scheduler: the process with the earliest clock runs next, in the one real thread.

Work is done in pieces. A piece begins at its process's clock, and lasts as long as the CPU time that it really takes.
"""

from __future__ import annotations

import asyncio
import gc
import itertools
import math
import signal
import socket
import traceback
from collections import Counter, deque
from collections.abc import Callable, Coroutine, Iterable, Iterator
from concurrent.futures import Executor, Future
from contextvars import Context, copy_context
from functools import partial
from heapq import heappop, heappush
from time import thread_time
from types import FrameType, SimpleNamespace
from typing import Any, Final, TypeVar, cast

from benchmarks.scale.virtual import speed
from benchmarks.scale.virtual.speed import SpeedMeter

CALIBRATION_S: Final = 0.012
"""The CPU time between two measurements of the machine's speed."""

YOUNG_OBJECTS_MAX: Final = 50_000
"""The node's threshold for collecting garbage. The node can't be imported before its clocks are replaced."""

_Result = TypeVar("_Result")

STEP_S_MIN: Final = 1e-6
"""Even a step that is free takes this long, so that time passes while a process waits in a loop."""


READ_BYTES: Final = 2**18
"""The most that asyncio reads at once."""
_ADDRESS: Final = ("127.0.0.1", 1)


class World:
    """Virtual processes, and the network between them."""

    def __init__(self, one_way_s: float, cpu_time: Callable[[], float] = thread_time) -> None:
        self.one_way_s: Final = one_way_s
        self.is_timed = False
        """Until it is set, work takes no time."""
        self.process: VirtualProcess | None = None
        self.job: Job | None = None
        """The thread's work that is running, if it isn't the event loop's."""
        self.listeners: Final[dict[int, tuple[VirtualProcess, Callable[[], Any]]]] = {}
        """By port: the listening process, and its protocol factory."""
        self.order: Final = itertools.count()
        """Breaks ties between equal times."""
        self.errors: Final[list[str]] = []
        """The exceptions that no callback or task has caught. The first one ends the run."""
        self._cpu_time: Final = cpu_time
        self._queue: Final[list[tuple[float, int, VirtualProcess]]] = []
        self._speed_meter: Final = SpeedMeter()
        self._speed = 1.0
        self._base_s = 1_000.0
        """The virtual time when the CPU time was `_began_s`, and what has been charged since."""
        self._began_s = 0.0
        self._is_running = False
        """Whether the clock runs."""
        self._young_objects: Final[Counter[VirtualProcess]] = Counter()
        """By how many objects each process has grown since its last collection of garbage."""
        self._objects_before = 0

    @property
    def running(self) -> VirtualProcess:
        """The process whose work this is."""
        if self.process is None:
            raise RuntimeError("no virtual process is running")
        return self.process

    def now(self) -> float:
        """Return the virtual time of the running piece of work."""
        if not self._is_running:
            return self._base_s
        return self._base_s + (self._cpu_time() - self._began_s) * self._speed

    def charge(self, seconds: float) -> None:
        """Count CPU time for an operation that the model skips."""
        if self._is_running:
            self._base_s += seconds

    def sync(self) -> None:
        """Count a sync of a file."""
        self.charge(speed.SYNC_S)
        self.wait(speed.SYNC_WAIT_S)

    def wait(self, seconds: float) -> None:
        """Count a call that blocks. A thread waits for it without the core, but the event loop stands still."""
        if self.job is not None and self._is_running:
            self.job.wait_s += seconds
        else:
            self.charge(seconds)

    def begin_piece(self, at_s: float) -> None:
        self._is_running = self.is_timed and not self.running.is_free
        self._objects_before = gc.get_count()[0]
        self._base_s, self._began_s = at_s, self._cpu_time()

    def end_piece(self) -> float:
        """Stop the clock, and return its time."""
        if self._is_running:
            self._charge_collection()
        self._base_s, self._is_running = self.now(), False
        return self._base_s

    def _charge_collection(self) -> None:
        """Count a collection of garbage when the running process's own collector would begin one.

        The real collector counts the objects of all processes together, so it would pause them far too often.
        """
        count = self._young_objects[self.running] + gc.get_count()[0] - self._objects_before
        collections, self._young_objects[self.running] = divmod(max(0, count), YOUNG_OBJECTS_MAX)
        self.charge(collections * speed.COLLECTION_S)

    def schedule(self, process: VirtualProcess, at_s: float) -> None:
        heappush(self._queue, (at_s, next(self.order), process))

    def run(self, until: asyncio.Future[_Result]) -> _Result:
        """Run all processes until a future is done. Raises its error, or RuntimeError after another one."""
        while not until.done():
            at_s, _, process = heappop(self._queue)
            if at_s == process.due_s:
                process.step(at_s)
            if self.errors:
                raise RuntimeError(self.errors[0])
        return until.result()

    def scale_to_reference_core(self) -> None:
        """Convert CPU times into those of the reference core from now on. This uses the signal SIGPROF."""
        signal.signal(signal.SIGPROF, self._calibrate)
        signal.setitimer(signal.ITIMER_PROF, CALIBRATION_S, CALIBRATION_S)

    def _calibrate(self, _signal: int, frame: FrameType | None) -> None:
        """Measure the speed off the clock. It may interrupt any work, except this module's arithmetic."""
        if self.is_timed and frame is not None and frame.f_globals is not globals():
            self._base_s = self.now()
            self._speed = self._speed_meter.measure()
            self._began_s = self._cpu_time()


class Callback:
    """Replaces asyncio's handles."""

    __slots__ = ("_at_s", "arguments", "context", "function")

    def __init__(
        self,
        function: Callable[..., object],
        arguments: tuple[Any, ...],
        context: Context | None,
        at_s: float = 0,
    ) -> None:
        self.function: Callable[..., object] | None = function
        self.arguments = arguments
        self.context = copy_context() if context is None else context
        self._at_s = at_s

    def cancel(self) -> None:
        self.function, self.arguments = None, ()

    def cancelled(self) -> bool:
        return self.function is None

    def when(self) -> float:
        return self._at_s


class VirtualProcess:
    """An event loop with a core, with as much of asyncio's interface as the node and aiohttp use.

    The loop has priority on the core, and the process's threads share the rest evenly.
    """

    def __init__(self, world: World, name: str, *, is_free: bool = False) -> None:
        self.world: Final = world
        self.name: Final = name
        self.is_free: Final = is_free
        """Whether its work takes no time, as that of clients."""
        self.due_s = math.inf
        """When it takes its next step."""
        self.busy_s = 0.0
        self.sending_until_s = 0.0
        self._clock_s = world.now()
        self._loop: Final = cast("asyncio.AbstractEventLoop", self)
        self._ready: Final = deque[Callback]()
        self._timers: Final[list[tuple[float, int, Callback]]] = []
        self._arrivals: Final[list[tuple[float, int, Callable[[], None]]]] = []
        self._jobs: Final[list[Job]] = []
        self._pools: Final[dict[VirtualPool, None]] = {}
        """The pools that may have a job to start, in a fixed order."""
        self._default_pool: Final = VirtualPool(world)
        self._dialled: Final[dict[socket.socket, int]] = {}

    # --- for the world, the pools and the sockets

    def start(self, work: Coroutine[Any, Any, _Result]) -> asyncio.Task[_Result]:
        task = self.create_task(work)
        self._wake_at(self.world.now())
        return task

    def deliver(self, at_s: float, on_arrival: Callable[[], None]) -> None:
        """Schedule `on_arrival` for data that arrives from the network at `at_s`."""
        heappush(self._arrivals, (at_s, next(self.world.order), on_arrival))
        self._wake_at(at_s)

    def schedule_pool(self, pool: VirtualPool) -> None:
        """Start the jobs of a pool after this step."""
        self._pools[pool] = None

    def step(self, at_s: float) -> None:
        """Run one pass of the event loop."""
        world, was_asleep = self.world, at_s > self._clock_s and not self._jobs
        world.process, self.due_s = self, math.inf
        asyncio._set_running_loop(self._loop)
        self._advance_jobs(at_s)
        world.begin_piece(at_s)
        while self._arrivals and self._arrivals[0][0] <= at_s:
            heappop(self._arrivals)[2]()
        while self._timers and self._timers[0][0] <= at_s:
            self._ready.append(heappop(self._timers)[2])
        world.begin_piece(at_s)  # the above is the work of the kernel and of uvloop
        world.charge(speed.WAKE_S * was_asleep)
        self._run_ready()
        self._clock_s = max(world.end_piece(), at_s + STEP_S_MIN)
        self.busy_s += self._clock_s - at_s
        self._start_jobs()
        asyncio._set_running_loop(None)
        world.process = None
        self._wake_at(self._next_event_s())

    def _run_ready(self) -> None:
        for _ in range(len(self._ready)):
            callback = self._ready.popleft()
            if callback.function is not None:
                callback.context.run(callback.function, *callback.arguments)

    def _advance_jobs(self, until_s: float) -> None:
        """Give the threads the time since the last step."""
        if not self._jobs:
            return
        self.busy_s += until_s - self._clock_s
        share_s = (until_s - self._clock_s) / len(self._jobs)
        for job in list(self._jobs):
            job.left_s -= share_s
            if job.left_s < 1e-9:
                self._jobs.remove(job)
                self.call_at(until_s + job.wait_s, self._end_job, job)

    def _start_jobs(self) -> None:
        world = self.world
        while self._pools:
            for job in self._pools.popitem()[0].take_jobs():
                world.job = job
                world.begin_piece(self._clock_s)
                job.run()
                job.left_s, world.job = world.end_piece() - self._clock_s, None
                self._jobs.append(job)

    def _end_job(self, job: Job) -> None:
        self._ready.extend(job.posted)
        self.schedule_pool(job.pool)
        job.end()

    def _next_event_s(self) -> float:
        if self._ready:
            return self._clock_s
        while self._timers and self._timers[0][2].cancelled():
            heappop(self._timers)
        times = [queue[0][0] for queue in (self._timers, self._arrivals) if queue]
        if self._jobs:
            times.append(self._clock_s + len(self._jobs) * min(job.left_s for job in self._jobs))
        return min(times, default=math.inf)

    def _wake_at(self, at_s: float) -> None:
        at_s = max(at_s, self._clock_s)
        if at_s < self.due_s and self.world.process is not self:
            self.due_s = at_s
            self.world.schedule(self, at_s)

    # --- asyncio's interface

    def time(self) -> float:
        return self.world.now()

    def call_soon(
        self, function: Callable[..., object], *arguments: Any, context: Context | None = None
    ) -> Callback:
        callback, job = Callback(function, arguments, context), self.world.job
        (self._ready if job is None else job.posted).append(callback)
        return callback

    call_soon_threadsafe = call_soon

    def call_later(
        self, delay_s: float, function: Callable[..., object], *arguments: Any, **named: Any
    ) -> Callback:
        return self.call_at(self.world.now() + delay_s, function, *arguments, **named)

    def call_at(
        self,
        at_s: float,
        function: Callable[..., object],
        *arguments: Any,
        context: Context | None = None,
    ) -> Callback:
        callback = Callback(function, arguments, context, at_s)
        heappush(self._timers, (at_s, next(self.world.order), callback))
        return callback

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self._loop)

    def create_task(
        self, work: Coroutine[Any, Any, _Result], **named: Any
    ) -> asyncio.Task[_Result]:
        return asyncio.Task(work, loop=self._loop, **named)

    def run_in_executor(
        self, pool: Executor | None, work: Callable[..., _Result], *arguments: Any
    ) -> asyncio.Future[_Result]:
        future = (pool or self._default_pool).submit(work, *arguments)
        return asyncio.wrap_future(future, loop=self._loop)

    def get_debug(self) -> bool:
        return False

    def is_closed(self) -> bool:
        return False

    def is_running(self) -> bool:
        return True

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        error = context.get("exception")
        trace = "".join(traceback.format_exception(error)) if error else ""
        self.world.errors.append(f"{self.name}: {context['message']}\n{trace}")

    async def create_server(
        self, make_protocol: Callable[[], Any], host: str, port: int, **_: Any
    ) -> SimpleNamespace:
        listeners = self.world.listeners
        listeners[port] = self, make_protocol
        bound = SimpleNamespace(getsockname=lambda: (host, port))
        return SimpleNamespace(sockets=[bound], close=lambda: listeners.pop(port, None))

    async def sock_connect(self, unused: socket.socket, address: tuple[str, int]) -> None:
        """Remember the port for aiohttp's own socket, which is never really connected."""
        self._dialled[unused] = address[1]

    async def create_connection(
        self,
        make_protocol: Callable[[], Any],
        host: str = "",
        port: int = 0,
        *,
        sock: socket.socket | None = None,
        **_: Any,
    ) -> tuple[asyncio.Transport, Any]:
        if sock is not None:
            port = self._dialled.pop(sock)
            sock.close()
        await asyncio.sleep(0 if self.is_free else 2 * self.world.one_way_s)
        protocol = make_protocol()
        return connect(self, protocol, port), protocol


class Job:
    """Work for a thread. It runs at once, but its results are held back until the core has had time for it."""

    def __init__(self, pool: VirtualPool, work: Callable[[], object]) -> None:
        self.pool: Final = pool
        self.future: Final = Future[Any]()
        self.left_s = 0.0
        """The CPU time that it has yet to get."""
        self.wait_s = 0.0
        """The time that the job then waits for the disk."""
        self.posted: Final[list[Callback]] = []
        """The callbacks that the job has handed to the event loop."""
        self._work: Final = work
        self._complete_future: Callable[[], None] = lambda: None

    def run(self) -> None:
        """Do the work, and keep its outcome."""
        try:
            self._complete_future = partial(self.future.set_result, self._work())
        except Exception as error:  # noqa: BLE001 - whoever has submitted the work gets it
            self._complete_future = partial(self.future.set_exception, error)

    def end(self) -> None:
        """Free the thread, and complete the future."""
        self.pool.idle_threads += 1
        self._complete_future()


class VirtualPool(Executor):
    """Replaces ThreadPoolExecutor."""

    def __init__(self, world: World, max_workers: int = 4, thread_name_prefix: str = "") -> None:
        self.idle_threads = max_workers
        self._world: Final = world
        self._waiting: Final = deque[Job]()

    def submit(self, work: Callable[..., Any], /, *given: Any, **named: Any) -> Future[Any]:
        self._world.charge(speed.JOB_S)
        job = Job(self, partial(work, *given, **named))
        self._waiting.append(job)
        self._world.running.schedule_pool(self)
        return job.future

    def take_jobs(self) -> Iterator[Job]:
        """Yield the queued jobs for which threads are idle, and occupy those threads."""
        while self.idle_threads and self._waiting:
            job = self._waiting.popleft()
            if job.future.set_running_or_notify_cancel():
                self.idle_threads -= 1
                yield job


def connect(client: VirtualProcess, protocol: Any, port: int) -> VirtualTransport:
    """Open a connection to `port`, and return the client's end. Raises ConnectionRefusedError."""
    if port not in client.world.listeners:
        raise ConnectionRefusedError(f"no process listens on port {port}")
    server, make_protocol = client.world.listeners[port]
    here, there = VirtualTransport(client), VirtualTransport(server)
    here.peer, there.peer = there, here
    here.send(0, lambda: there.open(make_protocol()))
    here.open(protocol)
    return here


class VirtualTransport(asyncio.Transport):
    """One end of a connection, which has a delay and the sender's bandwidth, but no window and no loss."""

    peer: VirtualTransport

    def __init__(self, process: VirtualProcess) -> None:
        super().__init__({"peername": _ADDRESS, "sockname": _ADDRESS})
        self.process: Final = process
        self._protocol: Any = None
        self._unread: Final = deque[bytes]()
        self._is_closed = self._is_paused = self._has_ended = False
        self._last_arrival_s = 0.0

    def open(self, protocol: Any) -> None:
        self._protocol = protocol
        protocol.connection_made(self)

    def send(self, size: int, on_arrival: Callable[[], None]) -> None:
        """Send `size` bytes to the peer, after all earlier ones, and call `on_arrival` when they arrive."""
        own, other = self.process, self.peer.process
        left_s = own.world.now()
        if not own.is_free:
            left_s = max(left_s, own.sending_until_s) + size / speed.BYTES_PER_S
            own.sending_until_s = left_s
        delay_s = speed.CLIENT_DELAY_S if own.is_free or other.is_free else own.world.one_way_s
        self._last_arrival_s = max(self._last_arrival_s, left_s + delay_s)
        other.deliver(self._last_arrival_s, on_arrival)

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if data and not self._is_closed:
            self.process.world.charge(speed.WRITE_S + speed.BYTE_S * len(data))
            copy = bytes(data)
            self.send(len(copy), lambda: self.peer.arrive(copy))

    def writelines(self, list_of_data: Iterable[bytes | bytearray | memoryview]) -> None:
        self.write(b"".join(list_of_data))

    def arrive(self, data: bytes) -> None:
        """Take bytes, or b"" for the end. What has arrived while the process was busy is read together."""
        if not self._unread:
            self.process.call_soon(self._read)
        self._unread.append(data)
        self._has_ended = not data

    def _read(self) -> None:
        rest = memoryview(b"".join(self._unread))
        self._unread.clear()
        while rest and not (self._is_paused or self._is_closed):
            rest = rest[self._deliver(rest) :]
        if rest and not self._is_closed:
            self._unread.append(bytes(rest))
        elif self._has_ended:
            self.close()

    def _deliver(self, data: memoryview) -> int:
        """Give the protocol one read's worth, and return how much that was."""
        protocol = self._protocol
        is_buffered = isinstance(protocol, asyncio.BufferedProtocol)
        buffer = protocol.get_buffer(-1) if is_buffered else None
        size = min(len(data), READ_BYTES if buffer is None else len(buffer))
        self.process.world.charge(speed.READ_S + speed.BYTE_S * size)
        if buffer is None:
            protocol.data_received(bytes(data[:size]))
        else:
            buffer[:size] = data[:size]
            protocol.buffer_updated(size)
        return size

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self.send(0, lambda: self.peer.arrive(b""))
            self.process.call_soon(self._protocol.connection_lost, None)

    def abort(self) -> None:
        self.close()

    def is_closing(self) -> bool:
        return self._is_closed

    def pause_reading(self) -> None:
        self._is_paused = True

    def resume_reading(self) -> None:
        if self._is_paused:
            self._is_paused = False
            self.process.call_soon(self._read)

    def get_protocol(self) -> Any:
        return self._protocol

    def set_protocol(self, protocol: Any) -> None:
        self._protocol = protocol

    def get_write_buffer_size(self) -> int:
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Do nothing, because writes never block."""
