"""Calls, gas estimates and traces in a slave. All but small calls run in a sandbox when the queue admits them.

Small calls (quarkparsec/shard/calls/small_calls.py) run on the event loop, for no more time than the process has
lately been idle. So a slave that is busy with blocks, or is flooded with calls, leaves them to its sandboxes.

If a call takes too long, or its caller disconnects, its sandbox is killed. So code from clients never has to
cooperate, and a new sandbox takes only milliseconds. Calls only read. If one has to stop, it starts over, and its
caller only notices the delay.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import cached_property, partial
from time import monotonic, process_time
from typing import TYPE_CHECKING, Final

from cluster.bus.links import timeout_ms_of
from cluster.limits import CALL_GRACE_MS, LONG_CALLS_MAX, SANDBOXES_MAX, SILENCE_MS
from cluster.slave.open_shard import OpenShard
from cluster.slave.sandbox import AskCluster, Sandbox, Stopped, fork_server, pass_all_on
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Unavailable
from quarkparsec.limits import OPEN_CALLS_MAX
from quarkparsec.operator_limits import DEFAULT_LIMITS, Limits
from quarkparsec.primitives.store import Reader, Source
from quarkparsec.shard.calls.fair_queue import FairQueue
from quarkparsec.shard.calls.messages import (
    WAITED_TOO_LONG,
    ChainParameters,
    SandboxDone,
    SandboxQuery,
    SandboxResponse,
    parameters_of,
    wait_ms_of,
)
from quarkparsec.wire.envelope import Message, raise_failure
from quarkparsec.wire.queries import QueryRequest, ReadOnlyCall

if TYPE_CHECKING:
    from quarkparsec.shard.calls.small_calls import Lent

QueuePlace = asyncio.Future[None]
"""A call's place in the queue. It is done when the call may run."""

RUN_S: Final = 0.005
"""A small call that blocks the event loop for so long is moved to a sandbox. A cold disk or the plain interpreter can
cause that.
"""

SAVED_S_MAX: Final = 0.005
"""The most idle time that can accumulate as a budget for small calls."""

FETCHES_MAX: Final = OPEN_CALLS_MAX
"""The most small calls that wait for other shards at once: as many as a gateway sends before it uses other slaves."""


class LoopCalls:
    """Runs small calls on the event loop, within a budget that is refilled by the process's idle time."""

    def __init__(self, chain: ChainParameters, ask: AskCluster) -> None:
        from quarkparsec.shard.calls.small_calls import SmallCalls

        self._small: Final = SmallCalls(chain)
        self._ask: Final = ask
        self._fetches = 0
        self._saved_s = SAVED_S_MAX
        """The remaining budget. It can be negative after a slow call, and is at most `SAVED_S_MAX`."""
        self._idle_s = monotonic() - process_time()
        """Wall time minus CPU time, as of the last call. The difference between two readings is the idle time between
        them.
        """
        self._end_s = 0.0

    async def answer(self, store: Source, query: ReadOnlyCall) -> Message | None:
        """Return the answer to `query`, or None if a sandbox must run it. Raises the same errors as a sandbox."""
        lent: Lent = {}
        snapshot = store.snapshot()  # each further one would need an iterator of its own
        while isinstance(answer := self._attempt(snapshot, query, lent), list):
            if self._fetches >= FETCHES_MAX:
                return None
            self._fetches += 1
            try:
                lent.update(zip(answer, await pass_all_on(self._ask, answer), strict=True))
            finally:
                self._fetches -= 1
        return answer

    def _attempt(
        self, snapshot: Reader, query: ReadOnlyCall, lent: Lent
    ) -> Message | list[QueryRequest] | None:
        """Run `query` once. Return its answer, the requests for rows that it lacks, or None if it needs a sandbox."""
        began_s = monotonic()
        before_s, self._idle_s = self._idle_s, began_s - process_time()
        self._saved_s = min(self._saved_s + max(self._idle_s - before_s, 0), SAVED_S_MAX)
        if self._saved_s <= 0:
            return None
        self._end_s = began_s + RUN_S
        try:
            return self._small.answer(snapshot, query, lent, self._is_over)
        finally:
            ended_s = monotonic()
            self._saved_s -= ended_s - began_s
            self._idle_s = ended_s - process_time()  # a call's wait for the disk is no idle time

    def _is_over(self) -> bool:
        return monotonic() > self._end_s


class Calls:
    """The sandboxes of one slave, and the queue for them."""

    def __init__(self, genesis: Genesis, ask: AskCluster, limits: Limits = DEFAULT_LIMITS) -> None:
        self._chain: Final = parameters_of(genesis, limits)
        self._ask: Final = ask
        self._queue: Final[FairQueue[QueuePlace]] = FairQueue(SANDBOXES_MAX, LONG_CALLS_MAX)
        self._sandboxes: Final[set[Sandbox]] = set()

    def start(self) -> None:
        """Load the EVM before the first call arrives."""
        fork_server().start()
        _ = self._on_loop

    async def handle(self, shard: OpenShard, query: SandboxQuery) -> Message:
        """Answer from the state of the requested epoch. Raises the sandbox's errors, and Unavailable."""
        limits = self._chain.limits
        time_ms = wait_ms_of(query, limits) + CALL_GRACE_MS
        # Answer before the gateway times out and blames the slave. On busy cores, messages take seconds.
        last_ms = _now_ms() + timeout_ms_of(limits, query) - SILENCE_MS
        await shard.reached(query.environment.epoch)
        if isinstance(query, ReadOnlyCall) and (
            small := await self._on_loop.answer(shard.store, query)
        ):
            return small
        is_long = False
        while True:
            async with self._place(query.client, last_ms, is_long=is_long) as place:
                answer = await self._run(place, shard, query, min(_now_ms() + time_ms, last_ms))
            if not isinstance(answer, Stopped):
                return raise_failure(answer)
            is_long = True

    def close(self) -> None:
        """Kill all sandboxes, and the calls in them."""
        for sandbox in list(self._sandboxes):
            self._end(sandbox)

    # --- within

    @cached_property
    def _on_loop(self) -> LoopCalls:
        """The runner of small calls. It is created late, so that it loads the EVM while the fork server does the
        same.
        """
        return LoopCalls(self._chain, self._ask)

    @asynccontextmanager
    async def _place(
        self, client: str, last_ms: float, *, is_long: bool
    ) -> AsyncIterator[QueuePlace]:
        """Wait until `last_ms` for the queue to admit a call, and hold its slot while the context lasts. Raises
        Unavailable.
        """
        loop = asyncio.get_running_loop()
        place: QueuePlace = loop.create_future()
        displaced = self._queue.enter(client, place, is_long=is_long)
        if displaced is not None:
            _refuse(displaced, "too many calls are waiting, try again in a moment")
        self._start_next()
        timer = None
        try:
            if not place.done():
                wait_s = (last_ms - _now_ms()) / 1000
                timer = loop.call_later(wait_s, _refuse, place, WAITED_TOO_LONG)
            await place
            yield place
        finally:
            if timer is not None:
                timer.cancel()
            if place.cancelled() or place.exception() is not None:
                self._queue.withdraw(place)
            else:
                self._queue.ended(place, _now_ms())
                self._start_next()

    async def _run(
        self, place: QueuePlace, shard: OpenShard, query: SandboxQuery, end_ms: float
    ) -> SandboxResponse | Stopped:
        """Run an admitted call in a sandbox. If it starves for CPU time, restart it at once in another sandbox."""
        may_continue = partial(self._may_go_on, place)
        has_priority = partial(self._queue.has_priority, place)
        while True:
            with self._sandbox(is_long=self._queue.is_long(place)) as sandbox:
                snapshot, time_ms = shard.store.snapshot(), end_ms - _now_ms()
                answer = await sandbox.handle(query, snapshot, time_ms, may_continue, has_priority)
            if isinstance(answer, SandboxDone):
                self._queue.record_cpu_time(place, answer.computed_ms, _now_ms())
                return answer.response
            if answer is not Stopped.STARVING:
                return answer

    def _start_next(self) -> None:
        """Start the calls that may run now."""
        while (place := self._queue.next(_now_ms())) is not None:
            if place.done():  # cancelled or refused a moment ago
                self._queue.ended(place, _now_ms())
            else:
                place.set_result(None)

    def _may_go_on(self, place: QueuePlace) -> bool:
        return self._queue.may_continue(place, _now_ms())

    @contextmanager
    def _sandbox(self, *, is_long: bool) -> Iterator[Sandbox]:
        """Provide a sandbox, and kill it afterwards if it can't be reused."""
        sandbox = self._free_sandbox(is_long=is_long)
        try:
            yield sandbox
        finally:
            if not sandbox.is_free:
                self._end(sandbox)

    def _free_sandbox(self, *, is_long: bool) -> Sandbox:
        """Return a free sandbox, or start one.

        A used sandbox is faster. But a long call may lower its priority for good, so that gets a new one if possible.
        """
        for sandbox in [sandbox for sandbox in self._sandboxes if sandbox.is_lost]:
            self._end(sandbox)
        free = [sandbox for sandbox in self._sandboxes if sandbox.is_free]
        if free and not (is_long and len(self._sandboxes) < SANDBOXES_MAX):
            return free[0]
        sandbox = Sandbox(self._chain, self._ask)
        self._sandboxes.add(sandbox)
        return sandbox

    def _end(self, sandbox: Sandbox) -> None:
        self._sandboxes.discard(sandbox)
        sandbox.end()


def _refuse(place: QueuePlace, reason: str) -> None:
    """Fail the call that waits at `place` with `reason`, unless it has started."""
    if not place.done():
        place.set_exception(Unavailable(reason))


def _now_ms() -> float:
    return monotonic() * 1000
