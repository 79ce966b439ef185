"""Runs light calls on a gateway's event loop (quarkparsec/shard/calls/light_calls.py), and fetches their rows.

Each call is attempted, gets the rows that it lacks, and is attempted again. A call is left to a sandbox if it is
heavy, if it needs too many rows or rounds, or if a row doesn't come: a sandbox can wait for shards, and names the
fault. Attempts take turns, and only a share of the time (`jsonrpc.gateway.call_scheduling`).

The EVM is loaded in the background. Until then, and without the native interpreter, all calls go to sandboxes.
"""

from __future__ import (
    annotations,  # or `inspect.signature` would fail on the names that only mypy imports
)

import asyncio
import logging
import os
from collections.abc import Callable, Sequence
from functools import partial
from time import monotonic, thread_time
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from cluster.gateway.state_rows import StateRows
from cluster.runtime.engine import load_machine, start_engine
from quarkparsec.jsonrpc.gateway.call_scheduling import SLICE_MS, CallTurns, HeavyCalls
from quarkparsec.limits import SMALL_OUTPUT_BYTES_MAX
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.calls.block_rows import Row
from quarkparsec.shard.calls.messages import ChainParameters, SandboxResponse, TooHeavy
from quarkparsec.state.tables import CODE
from quarkparsec.types import SELECTOR_BYTES, Epoch
from quarkparsec.wire.queries import BlockEnvironment, CallResponse
from quarkparsec.wire.simulation import Simulate

if TYPE_CHECKING:
    from quarkparsec.shard.calls.light_calls import Kind, LightCalls, Setting

log = logging.getLogger("calls")

ATTEMPT_S_MAX: Final = 0.003
"""The CPU time of one attempt at a light call. Other requests of the gateway wait for so long."""

_UNMEASURED_S: Final = 0.000_3
"""Reading the CPU time takes a system call, so it is counted only after an attempt has lasted so long."""

_PAUSE_S_MIN: Final = 0.001
"""The event loop rounds timers to milliseconds."""

ROUNDS_MAX: Final = 24
"""The attempts at one call. A swap at a cold gateway takes about 12, and later ones 2 or 3."""

ROWS_MAX: Final = 512
"""The rows that one light call may fetch."""

FREE_ROWS: Final = 32
"""The rows that a call's price covers. Each further one costs its client a unit of the budget."""

_ROWS_PER_CODE: Final = 8
"""What a code counts as in addition, because it may have many kilobytes. An attempt ends at a missing one."""

LOAD_DELAY_S: Final = 3
"""How long after its start a gateway loads the EVM, unless a call comes first. The start needs the cores."""


Outcomes = list[SandboxResponse | None]


class _Group(Struct):
    """Calls of one client that wait together."""

    client: str
    kind: Kind
    light: LightCalls
    setting: Setting
    is_batch: bool
    outcomes: Outcomes
    open: int
    """How many have no outcome yet."""
    done: asyncio.Future[Outcomes]


class _Job(Struct):
    """A call, and what its attempts have taken so far."""

    group: _Group
    index: int
    call: CallMessage | Simulate
    rounds: int = 0
    rows: int = 0
    used_ms: float = 0.0

    @property
    def function(self) -> bytes:
        call = self.call
        return (
            (call.to or b"") + call.data[:SELECTOR_BYTES] if isinstance(call, CallMessage) else b""
        )


class LocalCalls:
    """The light calls of one gateway."""

    def __init__(self, chain: ChainParameters, state: StateRows) -> None:
        self.charge: Callable[[str, int], bool] = lambda _client, _units: True
        """Takes units from a client's budget, and returns whether it has had enough."""
        self._chain: Final = chain
        self.state: Final = state
        self._loop: Final = asyncio.get_running_loop()
        self._light: LightCalls | None = None
        self._loading: asyncio.Future[None] | None = None
        self._load_timer: Final = self._loop.call_later(LOAD_DELAY_S, self.load)
        self._heavy: Final = HeavyCalls()
        self._turns: Final[CallTurns[_Job]] = CallTurns()
        self._began_s = self._cpu_end_s = 0.0
        """When the current attempt began, and the CPU time at which it must end; 0 until that is measured."""

    def load(self) -> asyncio.Future[None]:
        """Load the EVM in a thread, unless that has begun. Return the future of its end."""
        self._loading = self._loading or self._loop.run_in_executor(None, self._load)
        return self._loading

    def close(self) -> None:
        self._load_timer.cancel()

    def run(
        self,
        client: str,
        kind: Kind,
        calls: Sequence[CallMessage | Simulate],
        environment: BlockEnvironment,
        *,
        is_batch: bool = False,
    ) -> asyncio.Future[Outcomes]:
        """Run the `calls` of `client`, as queries of this `kind`. The future has the response or the failure of each;
        None if it needs a sandbox, or if it `is_batch` and must run alone. Cancelling the future ends the calls."""
        light, rows = self._light, self.state.after(Epoch(environment.epoch))
        done: asyncio.Future[Outcomes] = self._loop.create_future()
        if light is None or rows is None:
            _ = self.load()
            done.set_result([None] * len(calls))
            return done
        setting, count = light.setting(rows, environment), len(calls)
        group = _Group(client, kind, light, setting, is_batch, [None] * count, count, done)
        is_suspect = self._heavy.knows(client)
        for index, call in enumerate(calls):
            job = _Job(group, index, call)
            if is_suspect and self._heavy.is_expected(client, job.function, monotonic() * 1000):
                _end(job, None)
            else:
                self._schedule(job)
        return done

    def _schedule(self, job: _Job, has_rows: bool = True, _error: str = "") -> None:
        """Attempt `job` now or in its turn, or leave it to a sandbox unless it `has_rows`."""
        if not has_rows:
            _end(job, None)
        elif self._turns.may_run(monotonic() * 1000):
            self._attempt(job)
        else:
            if not self._turns:
                self._loop.call_soon(self._take_turns, monotonic())
            self._turns.add(job.group.client, job)

    def _take_turns(self, since_s: float) -> None:
        """Attempt waiting calls for one time slice. This is scheduled whenever any wait, last at `since_s`."""
        turns, began_s = self._turns, monotonic()
        end_s = began_s + max(SLICE_MS / 1000, began_s - since_s)
        while turns and (now_s := monotonic()) < end_s and turns.pause_ms(now_s * 1000) <= 0:
            self._attempt(turns.pop()[1])
        if turns:
            pause_s = turns.pause_ms((now_s := monotonic()) * 1000) / 1000
            pause_s = max(pause_s, _PAUSE_S_MIN) if pause_s > 0 else 0
            self._loop.call_later(pause_s, self._take_turns, now_s + pause_s)

    def _attempt(self, job: _Job) -> None:
        """Run `job` once. Then end it, or fetch the rows that it lacks."""
        group, outcome = job.group, None
        if group.done.done():  # its client has left
            return
        self._began_s, self._cpu_end_s = monotonic(), 0.0
        try:
            outcome = group.light.attempt(group.setting, group.kind, job.call)
        except TooHeavy:
            pass
        except Exception as error:  # noqa: BLE001 its request reports the bug
            group.done.set_exception(error)
        # On a busy machine, the process may have waited for a core meanwhile.
        used_ms = 1000 * min(monotonic() - self._began_s, 2 * ATTEMPT_S_MAX)
        self._turns.charge(group.client, used_ms, self._began_s * 1000)
        job.used_ms += used_ms
        if isinstance(outcome, list):
            self._fetch(job, outcome)
        elif outcome is None:
            self._end_heavy(job)
        else:
            _end(job, None if group.is_batch and _is_long(outcome) else outcome)

    def _fetch(self, job: _Job, missing: list[Row]) -> None:
        """Fetch the `missing` rows of `job`, if they are few enough and its client can pay for them."""
        paid = max(job.rows, FREE_ROWS)
        job.rounds += 1
        job.rows += len(missing) + _ROWS_PER_CODE * (missing[-1][1][:1] == CODE)
        if job.rows > ROWS_MAX or job.rounds >= ROUNDS_MAX:
            self._end_heavy(job)
        elif job.rows > paid and not self.charge(job.group.client, job.rows - paid):
            _end(job, None)
        else:
            self.state.fetch(job.group.setting.state.rows, missing, partial(self._schedule, job))

    def _end_heavy(self, job: _Job) -> None:
        self._heavy.note(job.group.client, job.function, job.used_ms, monotonic() * 1000)
        _end(job, None)

    def _check_time(self) -> bool:
        """Raise TooHeavy if the current attempt has taken too long, and otherwise return False."""
        if monotonic() > self._began_s + _UNMEASURED_S:
            cpu_s = thread_time()
            self._cpu_end_s = self._cpu_end_s or cpu_s + ATTEMPT_S_MAX - _UNMEASURED_S
            if cpu_s > self._cpu_end_s:
                raise TooHeavy
        return False

    def _load(self) -> None:
        try:
            if (engine := start_engine()).name == "native":
                from quarkparsec.runners.evm.native.table import SEED_BYTES
                from quarkparsec.shard.calls.light_calls import LightCalls

                secret = os.urandom(SEED_BYTES)
                self._light = LightCalls(self._chain, load_machine(), secret, self._check_time)
                return
            reason = engine.obstacle or "the plain interpreter is chosen"
        except Exception as error:  # noqa: BLE001 the sandboxes give the same answers
            reason = str(error)
        log.warning("all calls run in the slaves' sandboxes, which is slower: %s", reason)


def _end(job: _Job, outcome: SandboxResponse | None) -> None:
    group = job.group
    group.outcomes[job.index] = outcome
    group.open -= 1
    if not group.open and not group.done.done():
        group.done.set_result(group.outcomes)


def _is_long(outcome: SandboxResponse) -> bool:
    """Return whether `outcome` has an output that must reserve memory by itself."""
    return type(outcome) is CallResponse and len(outcome.output) > SMALL_OUTPUT_BYTES_MAX
