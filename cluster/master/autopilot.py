"""The autopilot's driver in the leading master: starts its steps, logs them, and reports their results to it."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.bus.identity import Identity
from cluster.limits import HOST_CHANGE_MS, REPORT_MS
from cluster.master.control_plane import MasterControlPlane, PortBlocked
from cluster.master.health import HealthMonitor
from cluster.master.moves import MasterMoves
from cluster.master.splits import MasterSplits
from cluster.master.spreading import MasterSpreading
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.revisions import allows_sums
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.replication.placement.autopilot import (
    AnyStep,
    Autopilot,
    Situation,
    Split,
)
from quarkparsec.replication.placement.control_pilot import Description, outcome_text
from quarkparsec.replication.placement.control_plane import ControlChange, DismissSlave
from quarkparsec.replication.placement.planner import Shrink, Step
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.machine import RootMachine
from quarkparsec.wire.autopilot import AutopilotView, CopyView
from quarkparsec.wire.health import ClusterHealth, SlaveReport
from quarkparsec.wire.operations import (
    AutopilotOrder,
    MoveShard,
    RemoveSlave,
    Reshard,
    SetAutopilot,
)

POLL_MS: Final = 20
"""How often the master polls whether a move has ended, or new settings are durable."""

CHANGE_PAUSE_MS: Final = 100
"""The pause after a change of the control plane. The next one is usually due at once."""

log = logging.getLogger("autopilot")


class MasterAutopilot:
    """The autopilot of one leading master."""

    def __init__(
        self,
        identity: Identity,
        machine: RootMachine,
        driver: Driver,
        moves: MasterMoves,
        splits: MasterSplits,
        health: HealthMonitor,
        left_ms: Callable[[], int],
    ) -> None:
        """`health` has the previous leading master's last status. `left_ms` returns how long this master's lease
        lasts.
        """
        defaults, before = identity.config.autopilot_defaults, health.latest.autopilot
        self._autopilot: Final = Autopilot(now_ms(), defaults, machine.minute, before)
        self.lacking_room: Final = self._autopilot.lacking_room
        self._genesis: Final = identity.genesis
        self._machine: Final = machine
        self._driver: Final = driver
        self._moves: Final = moves
        self._splits: Final = splits
        inherited = before.spreading if before else None
        self._spreading: Final = MasterSpreading(machine, driver, inherited, self._until)
        self._changing: Final = asyncio.Lock()
        self._health: Final = health
        self._control_plane: Final = MasterControlPlane(identity, health, left_ms)
        self._reconciler: asyncio.Task[None] | None = None
        """The task that reconciles the control plane. It starts once there are several hosts."""
        self._situation: Situation | None = None
        self._tasks: Final[dict[AnyStep, asyncio.Task[None]]] = {}
        """The task that carries out each step that is under way."""
        self._resume(before.copies if before else ())

    @property
    def view(self) -> AutopilotView:
        """The autopilot's status for operators and standbys."""
        view = self._autopilot.view(self._machine.topology, self._moves.movers.copies)
        return replace(view, spreading=self._spreading.view)

    def record_report(self, slave: str, report: SlaveReport) -> None:
        """Record what `slave` reports about its shards."""
        self._autopilot.record_report(slave, report)
        self._spreading.record_report(slave, report)

    def committed(self, block: RootBlock) -> None:
        """Count the transactions of a new root block."""
        counts = {
            shard_id: block.summaries[shard_id].transaction_count
            for shard_id in block.participants
        }
        self._autopilot.committed(counts)
        self._spreading.committed(block)

    def tick(self, status: ClusterHealth, eligibility: Eligibility) -> None:
        """Begin a step if one is due."""
        machine, movers = self._machine, self._moves.movers
        if movers.moves and not self._tasks:  # then they are an operator's
            self._autopilot.give_way(now_ms())
        self._situation = situation = Situation(
            machine.topology,
            status,
            eligibility.preferred(now_ms(), machine.topology.groups),
            self._health.config.replicas,
            any(not (shard.joined or shard.is_held) for shard in machine.shards),
            bool(movers.under_way) or machine.is_rearranging,
            self._why_no_split(),
            allows_sums(machine.head.revision, any_key=self._genesis.contract_calls == "any_key"),
            () if movers.is_draining else [move.change for move in movers.moves.values()],
            movers.delay(now_ms()) or self._splits.delay or self._spreading.delay,
        )
        if step := self._autopilot.poll(now_ms(), int(time.time()), situation):
            log.info("the autopilot will %s, because %s", step.action, step.reason)
            self._start(step, self._carry_out(step))
        self._keep_reconciling()
        self._splits.tick()
        self._spreading.tick(status.full_slaves, has_backlog=self._autopilot.has_backlog)

    async def give_way(self, order: MoveShard | RemoveSlave | Reshard) -> None:
        """Cancel the autopilot's moves, so that an operator's `order` can run.

        Raises Rejected, and cancels nothing, if `order` would be refused anyway.
        """
        if isinstance(order, Reshard):
            self._splits.check(order.shard_count)
        elif self._tasks:
            self._moves.check(order)
        self._autopilot.give_way(now_ms())
        await self._end_steps([*self._tasks], "an operator's request goes first")

    async def change(self, order: AutopilotOrder) -> None:
        """Apply `order`, and wait until it is durable. Pausing also cancels all moves that no operator has
        requested."""
        if not isinstance(order, SetAutopilot):
            await self._spreading.obey(order)
            return
        async with self._changing:
            machine, settings = self._machine, order.applied_to(self.view.settings)
            self._driver.run(lambda: machine.set_autopilot(now_ms(), settings))
            await self._until(lambda: machine.topology.autopilot == settings)
        log.info("the autopilot is %s", settings.text)
        if not settings.is_on:
            topology = self._machine.topology
            own = [
                step for step in self._tasks if not self._autopilot.is_requested(step, topology)
            ]
            await self._end_steps(own, "the autopilot was paused")

    def close(self) -> None:
        """Stop waiting for the steps, and change nothing more."""
        for task in (*self._tasks.values(), *filter(None, [self._reconciler])):
            task.cancel()
        self._control_plane.close()

    # --- replicas

    def _resume(self, copies: Sequence[CopyView]) -> None:
        self._moves.resume(copies)
        for copy in copies:
            if copy.reason and copy.shard_id in self._moves.movers.moves:
                step = self._autopilot.resume(copy)
                self._start(step, self._until_moved(step))

    def _start(self, step: AnyStep, work: Awaitable[None]) -> None:
        self._tasks[step] = asyncio.create_task(self._run_step(step, work))

    async def _run_step(self, step: AnyStep, work: Awaitable[None]) -> None:
        """Wait for `work`, which carries out `step`, and report the result to the autopilot."""
        reason = ""
        try:
            await work
        except QuarkparsecError as error:
            reason = str(error)
            log.warning(
                "the autopilot could not %s: %s; if this repeats, read the slaves' logs",
                step.action,
                error,
            )
        del self._tasks[step]
        self._autopilot.ended(now_ms(), int(time.time()), step, reason)

    async def _end_steps(self, steps: Sequence[AnyStep], reason: str) -> None:
        """Cancel moves, and wait for the `steps` that can't be cancelled any more."""
        while left := [step for step in steps if step in self._tasks]:
            for step in left:
                if isinstance(step, Step):
                    self._moves.cancel(step.move.shard_id, reason)
            await asyncio.wait([self._tasks[step] for step in left], timeout=POLL_MS / 1000)

    async def _carry_out(self, step: AnyStep) -> None:
        """Carry out `step`. A mere leader transfer is only requested, not awaited. Raises QuarkparsecError."""
        if isinstance(step, Split):
            await self._splits.split(step.shard_count)
            return
        if isinstance(step, Shrink):
            machine, shard_id = self._machine, step.shard_id
            self._driver.run(lambda: machine.remove_secondaries(now_ms(), shard_id))
            await self._until(lambda: len(machine.topology.groups[shard_id].replicas) == 1)
            return
        self._moves.begin(step.move, is_alone=False)
        if step.move.shard_id in self._moves.movers.moves:
            await self._until_moved(step)

    async def _until_moved(self, step: Step) -> None:
        """Wait until the move of `step` has ended. Raises Rejected if it has failed."""
        movers, shard_id = self._moves.movers, step.move.shard_id
        await self._until(lambda: shard_id not in movers.moves)
        reasons = [status.reason for status in movers.statuses if status.move.shard_id == shard_id]
        if any(reasons[-1:]):
            raise Rejected(reasons[-1])

    # --- masters and etcd members

    def _has_several_hosts(self) -> bool:
        """Return whether the cluster has several hosts, or its hosts have ever changed."""
        config = self._health.config
        hosts = {*config.hosts, *(place.host for place in self._machine.topology.slaves)}
        return len(hosts) > 1 or bool(config.host_changes)

    def _keep_reconciling(self) -> None:
        """Start the task that reconciles the control plane, or log its error and restart it.

        A bug in the planner must neither stop the chain nor end the repairs unnoticed.
        """
        if self._reconciler is None and self._has_several_hosts():
            self._reconciler = asyncio.create_task(self._reconcile_control_plane(0))
        elif self._reconciler is not None and self._reconciler.done():
            log.error(
                "the planner has failed; please report this", exc_info=self._reconciler.exception()
            )
            self._reconciler = asyncio.create_task(self._reconcile_control_plane(HOST_CHANGE_MS))

    async def _reconcile_control_plane(self, after_ms: int) -> None:
        """Reconcile the control plane for ever, one change at a time, starting after `after_ms`.

        After an error, the next change is planned from a fresh read, because the failed one may have taken effect.
        """
        await asyncio.sleep(after_ms / 1000)
        logged_error = ""
        while True:
            pause_ms, due = REPORT_MS, None
            try:
                control = await self._control_plane.read()
                situation = self._situation and self._situation._replace(
                    topology=self._machine.topology
                )
                if situation and (
                    due := self._autopilot.poll_control_plane(now_ms(), situation, control)
                ):
                    await self._change_control_plane(*due)
                    pause_ms, logged_error = CHANGE_PAUSE_MS, ""
            except (QuarkparsecError, OSError) as error:
                if due:
                    self._autopilot.refused_control_plane(now_ms(), due[0])
                else:
                    self._autopilot.lost_control_plane()
                if logged_error != (logged_error := str(error)):
                    log.info("can't update the masters and etcd members, will retry: %s", error)
            await asyncio.sleep(pause_ms / 1000)

    async def _change_control_plane(
        self, change: ControlChange, description: Description | None
    ) -> None:
        """Make and log `change`, and report it to the autopilot. Raises QuarkparsecError, OSError."""
        error = ""
        try:
            if isinstance(change, DismissSlave):
                await self._dismiss(change.name)
            else:
                await self._control_plane.make(change)
        except PortBlocked as refusal:
            error = str(refusal)
        if description is None:
            log.info("%s", outcome_text(change))
        elif error:
            log.warning("the autopilot could not %s: %s", description.action, error)
        else:
            log.info("the autopilot will %s, because %s", *description)
        self._autopilot.changed_control_plane(
            now_ms(), int(time.time()), change, description, error
        )

    async def _dismiss(self, slave: str) -> None:
        """Drain and remove `slave`, and wait for that. Raises Rejected if it fails."""
        movers = self._moves.movers
        self._moves.dismiss(slave, host_leaves=True)
        await self._until(lambda: not movers.is_draining)
        if (drain := movers.view().drain) and drain.reason:
            raise Rejected(f"{slave} can't be removed: {drain.reason}")

    # --- within

    async def _until(self, is_done: Callable[[], bool]) -> None:
        """Poll until `is_done` returns True. Raises Unavailable if this master stops first."""
        while not is_done():
            if self._driver.failed.done():
                raise Unavailable("this master doesn't lead any more")
            await asyncio.sleep(POLL_MS / 1000)

    def _why_no_split(self) -> str | None:
        try:
            self._splits.check(2 * self._machine.head.shard_count)
        except Rejected as refusal:
            return str(refusal)
        return None
