"""A virtual process: an event loop with a core. The loop has priority, and its threads share the rest evenly."""

from __future__ import annotations

import asyncio
import math
import socket
import traceback
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import Executor
from contextvars import Context, copy_context
from heapq import heappop, heappush
from types import SimpleNamespace
from typing import Any, Final, TypeVar, cast

from benchmarks.scale.virtual import costs, sockets
from benchmarks.scale.virtual.threads import Job, VirtualPool
from benchmarks.scale.virtual.world import World

STEP_S_MIN: Final = 1e-6
"""Even a step that is free takes this long, so that time passes while a process waits in a loop."""

_Result = TypeVar("_Result")


class Callback:
    """Stands in for asyncio's handles."""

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
    """As much of an event loop as the node and aiohttp use."""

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
        """Something comes from the network."""
        heappush(self._arrivals, (at_s, next(self.world.order), on_arrival))
        self._wake_at(at_s)

    def look_at(self, pool: VirtualPool) -> None:
        """Start the jobs of a pool after this step."""
        self._pools[pool] = None

    def step(self, at_s: float) -> None:
        """One pass of the event loop."""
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
        world.charge(costs.WAKE_S * was_asleep)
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
        self.look_at(job.pool)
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
        """aiohttp makes its sockets itself. They are never connected."""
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
        return sockets.connect(self, protocol, port), protocol
