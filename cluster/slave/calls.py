"""Heavy calls and traces in a slave. Each runs in a sandbox when the queue admits it.

If a call takes too long, or its caller disconnects, its sandbox is killed. So code from clients never has to
cooperate, and a new sandbox takes only milliseconds. Calls only read. If one has to stop, it starts over, and its
caller only notices the delay.
"""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from time import monotonic
from typing import Final

from cluster.bus.links import timeout_ms_of
from cluster.limits import CALL_GRACE_MS, LONG_CALLS_MAX, SANDBOXES_MAX, SILENCE_MS
from cluster.slave.open_shard import OpenShard
from cluster.slave.sandbox import AskCluster, Sandbox, Stopped, fork_server
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Unavailable
from quarkparsec.operator_limits import DEFAULT_LIMITS, Limits
from quarkparsec.shard.calls.fair_queue import FairQueue
from quarkparsec.shard.calls.messages import (
    WAITED_TOO_LONG,
    SandboxDone,
    SandboxQuery,
    SandboxResponse,
    parameters_of,
    wait_ms_of,
)
from quarkparsec.types import Recipient
from quarkparsec.wire.envelope import Message, raise_failure

QueuePlace = asyncio.Future[None]
"""A call's place in the queue. It is done when the call may run."""


class Calls:
    """The sandboxes of one slave, and the queue for them."""

    def __init__(self, genesis: Genesis, ask: AskCluster, limits: Limits = DEFAULT_LIMITS) -> None:
        self._chain: Final = parameters_of(genesis, limits)
        self._ask: Final = ask
        self._queue: Final[FairQueue[QueuePlace]] = FairQueue(SANDBOXES_MAX, LONG_CALLS_MAX)
        self._sandboxes: Final[set[Sandbox]] = set()
        self._walked: Final[set[Recipient]] = set()

    def start(self) -> None:
        """Load the EVM before the first call arrives."""
        fork_server().start()

    async def handle(self, shard: OpenShard, query: SandboxQuery) -> Message:
        """Answer from the state of the requested epoch. Raises the sandbox's errors, and Unavailable."""
        limits = self._chain.limits
        time_ms = wait_ms_of(query, limits) + CALL_GRACE_MS
        # Answer before the gateway times out and blames the slave. On busy cores, messages take seconds.
        last_ms = _now_ms() + timeout_ms_of(limits, query) - SILENCE_MS
        await shard.reached(query.environment.epoch)
        is_long = False
        while True:
            async with self._place(query.client, last_ms, is_long=is_long) as place:
                answer = await self._run(place, shard, query, min(_now_ms() + time_ms, last_ms))
            if not isinstance(answer, Stopped):
                return raise_failure(answer)
            is_long = True

    def take_walked(self) -> tuple[Recipient, ...]:
        """Return the contracts that calls have walked (`quarkparsec.state.walks`) since this was last called."""
        walked = tuple(sorted(self._walked))
        self._walked.clear()
        return walked

    def close(self) -> None:
        """Kill all sandboxes, and the calls in them."""
        for sandbox in list(self._sandboxes):
            self._end(sandbox)

    # --- within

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
                self._walked.update(answer.walked)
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
