"""Runs light calls on a gateway's event loop (quarkparsec/shard/calls/light_calls.py), and fetches their rows.

Each call is attempted, gets the rows that it lacks, and is attempted again. A call is left to a sandbox if it is
heavy, if it needs too many rows or rounds, or if a row doesn't come: a sandbox can wait for shards, and names the
fault. Attempts take turns, and only a slice of each iteration of the loop (`jsonrpc.gateway.call_scheduling`).

The EVM is loaded in the background. Until then, and without the native interpreter, all calls go to sandboxes.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Callable, Sequence
from time import monotonic, thread_time
from typing import TYPE_CHECKING, Any, Final

from cluster.gateway.state_rows import StateRows
from cluster.runtime.engine import load_machine, start_engine
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.gateway.call_scheduling import CallTurns, HeavyCalls
from quarkparsec.limits import SMALL_OUTPUT_BYTES_MAX
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.calls.block_rows import BlockRows, Row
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

SLICE_S: Final = 0.002
"""After attempts have taken so long, the event loop handles other requests first."""

ROUNDS_MAX: Final = 24
"""The attempts at one call. A swap at a cold gateway takes about 12, and later ones 2 or 3."""

ROWS_MAX: Final = 512
"""The rows that one light call may fetch. Calls that run together may fetch four times as many in one round."""

FREE_ROWS: Final = 32
"""The rows that a call's price covers. Each further one costs its client a unit of the budget."""

_ROWS_PER_CODE: Final = 8
"""What a code counts as, because it may have many kilobytes."""

LOAD_DELAY_S: Final = 3
"""How long after its start a gateway loads the EVM, unless a call comes first. The start needs the cores."""


class _Job:
    """A call, and what its attempts have taken so far."""

    __slots__ = ("call", "function", "outcome", "rows", "used_s")

    def __init__(self, call: CallMessage | Simulate) -> None:
        self.call: Final = call
        is_one = isinstance(call, CallMessage)
        self.function: Final = (call.to or b"") + call.data[:SELECTOR_BYTES] if is_one else b""  # type: ignore[union-attr]
        self.outcome: SandboxResponse | list[Row] | None = None
        """The result of the last attempt; None if the call is heavy."""
        self.rows, self.used_s = 0, 0.0


class LocalCalls:
    """The light calls of one gateway."""

    def __init__(self, chain: ChainParameters, state: StateRows) -> None:
        self.charge: Callable[[str, int], bool] = lambda _client, _units: True
        """Takes units from a client's budget, and returns whether it has had enough."""
        self._chain: Final = chain
        self._state: Final = state
        self._loop: Final = asyncio.get_running_loop()
        self._light: LightCalls | None = None
        self._loading: asyncio.Future[None] | None = None
        self._load_timer: Final = self._loop.call_later(LOAD_DELAY_S, self.load)
        self._heavy: Final = HeavyCalls()
        self._turns: Final[CallTurns[tuple[asyncio.Future[None], Any]]] = CallTurns()
        self._slice_used_s = 0.0
        self._began_s = self._cpu_end_s = 0.0
        """When the current attempt began, and the CPU time at which it must end; 0 until that is measured."""

    def load(self) -> asyncio.Future[None]:
        """Load the EVM in a thread, unless that has begun. Return the future of its end."""
        self._loading = self._loading or self._loop.run_in_executor(None, self._load)
        return self._loading

    def close(self) -> None:
        self._load_timer.cancel()

    async def run(
        self,
        client: str,
        kind: Kind,
        calls: Sequence[CallMessage | Simulate],
        environment: BlockEnvironment,
        *,
        is_batch: bool = False,
    ) -> list[SandboxResponse | None]:
        """Run the `calls` of `client` together, as queries of this `kind`. Return the response or the failure of
        each; None if it needs a sandbox, or if it `is_batch` and must run alone."""
        light, rows = self._light, self._state.after(Epoch(environment.epoch))
        if light is None or rows is None:
            _ = self.load()
            return [None] * len(calls)
        setting, jobs = light.setting(rows, environment), list(map(_Job, calls))
        now_ms, is_heavy = monotonic() * 1000, self._heavy.is_expected
        pending = [job for job in jobs if not is_heavy(client, job.function, now_ms)]
        for _ in range(ROUNDS_MAX):
            for job in pending:
                if self._turns or self._slice_used_s >= SLICE_S:
                    turn = self._loop.create_future()
                    self._turns.add(client, (turn, (light, setting, kind, job)))
                    await turn
                else:
                    self._attempt(light, setting, kind, job)
                if job.outcome is None:
                    self._note_heavy(client, job)
                elif is_batch and _is_long(job.outcome):
                    job.outcome = None
            pending = [job for job in pending if type(job.outcome) is list]
            if not pending or not (pending := await self._fetch(client, rows, pending)):
                break
        for job in pending:
            self._note_heavy(client, job)
        return [None if isinstance(job.outcome, list) else job.outcome for job in jobs]

    async def _fetch(self, client: str, rows: BlockRows, jobs: list[_Job]) -> list[_Job]:
        """Fetch the rows that `jobs` lack, and let `client` pay for them. Return the jobs that can go on."""
        wanted, served, units = dict[Row, None](), [], 0
        for job in jobs:
            missing: Any = job.outcome
            paid = max(job.rows, FREE_ROWS)
            job.rows += sum([_ROWS_PER_CODE if key[:1] == CODE else 1 for _, key in missing])
            if job.rows > ROWS_MAX:
                self._note_heavy(client, job)
            elif len(wanted) + len(missing) <= 4 * ROWS_MAX:
                wanted.update(dict.fromkeys(missing))
                served.append(job)
                units += max(job.rows - paid, 0)
        try:
            is_paid = not units or self.charge(client, units)
            return served if is_paid and await self._state.fetch(rows, wanted) else []
        except QuarkparsecError:
            return []

    def _attempt(self, light: LightCalls, setting: Setting, kind: Kind, job: _Job) -> float:
        """Run `job` once within the current slice, and return how long that has taken."""
        if not self._slice_used_s:
            self._loop.call_soon(self._begin_slice)
        self._began_s, self._cpu_end_s = monotonic(), 0.0
        try:
            job.outcome = light.attempt(setting, kind, job.call)
        except TooHeavy:
            job.outcome = None
        finally:
            used_s = max(monotonic() - self._began_s, 1e-6)
            self._slice_used_s += used_s
        # On a busy machine, the process may have waited for a core meanwhile.
        job.used_s += min(used_s, 2 * ATTEMPT_S_MAX)
        return used_s

    def _begin_slice(self) -> None:
        """Begin the slice of this iteration of the event loop, with the attempts that wait."""
        self._slice_used_s = 0.0
        while self._turns and self._slice_used_s < SLICE_S:
            client, (turn, attempt) = self._turns.pop()
            if turn.done():  # its client has left
                continue
            try:
                self._turns.charge(client, 1000 * self._attempt(*attempt))
            except Exception as error:  # noqa: BLE001 its request reports the bug
                turn.set_exception(error)
            else:
                turn.set_result(None)

    def _check_time(self) -> bool:
        """Raise TooHeavy if the current attempt has taken too long, and otherwise return False."""
        if monotonic() > self._began_s + _UNMEASURED_S:
            cpu_s = thread_time()
            self._cpu_end_s = self._cpu_end_s or cpu_s + ATTEMPT_S_MAX - _UNMEASURED_S
            if cpu_s > self._cpu_end_s:
                raise TooHeavy
        return False

    def _note_heavy(self, client: str, job: _Job) -> None:
        self._heavy.note(client, job.function, job.used_s * 1000, monotonic() * 1000)

    def _load(self) -> None:
        try:
            if (engine := start_engine()).name == "native":
                from quarkparsec.runners.evm.native.table import SEED_BYTES
                from quarkparsec.shard.calls.light_calls import LightCalls

                secret = os.urandom(SEED_BYTES)
                self._light = LightCalls(self._chain, load_machine(), secret, self._check_time)
                return
            reason = engine.obstacle or "the plain interpreter is chosen"
        except (OSError, QuarkparsecError) as error:
            reason = str(error)
        log.warning("all calls run in the slaves' sandboxes, which is slower: %s", reason)


def _is_long(outcome: SandboxResponse | list[Row]) -> bool:
    """Return whether `outcome` has an output that must reserve memory by itself."""
    return type(outcome) is CallResponse and len(outcome.output) > SMALL_OUTPUT_BYTES_MAX
