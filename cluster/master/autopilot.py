"""The autopilot in the master's process: begins its steps, logs them, and tells it how they have ended."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.bus.identity import Identity
from cluster.master.moves import MasterMoves
from cluster.master.splits import MasterSplits
from cluster.master.spreading import MasterSpreading
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.revisions import allows_sums
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.placement.autopilot import Autopilot, Situation, Split
from quarkparsec.placement.planner import Step
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.machine import RootMachine
from quarkparsec.wire.autopilot import AutopilotView
from quarkparsec.wire.health import ClusterHealth
from quarkparsec.wire.operations import (
    AutopilotOrder,
    MoveShard,
    RemoveSlave,
    Reshard,
    SetAutopilot,
)

POLL_MS: Final = 20
"""How often the master looks whether a move has ended, or new settings are durable."""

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
        before: AutopilotView | None,
    ) -> None:
        """`before`: what the last leading master has told."""
        defaults = identity.config.autopilot_defaults
        self._autopilot: Final = Autopilot(now_ms(), defaults, machine.minute, before)
        self.hear: Final = self._autopilot.hear
        self.lacking_room: Final = self._autopilot.lacking_room
        self._genesis: Final = identity.genesis
        self._machine: Final = machine
        self._driver: Final = driver
        self._moves: Final = moves
        self._splits: Final = splits
        told = before.spreading if before else None
        self._spreading: Final = MasterSpreading(machine, driver, told, self._until)
        self._changing: Final = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None
        """Carries out the last step."""

    @property
    def view(self) -> AutopilotView:
        """What operators and the standbys are told."""
        return replace(
            self._autopilot.view(self._machine.topology), spreading=self._spreading.view
        )

    def committed(self, block: RootBlock) -> None:
        """Count the transactions of a new root block."""
        counts = {each: block.summaries[each].transaction_count for each in block.participants}
        self._autopilot.committed(counts)
        self._spreading.committed(block)

    def tick(self, status: ClusterHealth, eligibility: Eligibility) -> None:
        """Begin a step if one is due."""
        machine, is_moving = self._machine, bool(self._moves.mover.under_way)
        if is_moving and not self._autopilot.step:
            self._autopilot.give_way(now_ms())
        situation = Situation(
            machine.topology,
            status,
            eligibility.preferred(now_ms(), machine.topology.groups),
            is_moving or machine.is_rearranging,
            self._why_no_split(),
            allows_sums(machine.head.revision, any_key=self._genesis.contract_calls == "any_key"),
        )
        if step := self._autopilot.look(now_ms(), int(time.time()), situation):
            self._task = asyncio.create_task(self._take(step))
        self._spreading.tick(status.full_slaves, has_backlog=self._autopilot.has_backlog)

    async def give_way(self, order: MoveShard | RemoveSlave | Reshard) -> None:
        """Make way for an operator's order. Raises Rejected instead of cancelling a copy for one that must fail."""
        if isinstance(order, Reshard):
            self._splits.check(order.shard_count)
        elif self._autopilot.step:
            self._moves.check(order)
        self._autopilot.give_way(now_ms())
        await self._end_step("an operator's request goes first")

    async def change(self, order: AutopilotOrder) -> None:
        """Change the settings, and wait until they are durable. A pause also ends the move that is under way."""
        if not isinstance(order, SetAutopilot):
            await self._spreading.obey(order)
            return
        async with self._changing:
            machine, settings = self._machine, order.applied_to(self.view.settings)
            self._driver.run(lambda: machine.set_autopilot(now_ms(), settings))
            await self._until(lambda: machine.topology.autopilot == settings)
        log.info("the autopilot is %s", settings.text)
        if not settings.is_on:
            await self._end_step("the autopilot was paused")

    def close(self) -> None:
        """Stop waiting for the step."""
        if self._task is not None:
            self._task.cancel()

    async def _end_step(self, reason: str) -> None:
        """Cancel a move, or wait for a step that can't be cancelled any more."""
        while self._task is not None and not self._task.done():
            if isinstance(self._autopilot.step, Step):
                self._moves.cancel(reason)
            await asyncio.wait([self._task], timeout=POLL_MS / 1000)

    async def _take(self, step: Step | Split) -> None:
        log.info("the autopilot will %s, because %s", step.action, step.reason)
        try:
            await (
                self._move(step)
                if isinstance(step, Step)
                else self._splits.split(step.shard_count)
            )
        except QuarkparsecError as error:
            log.warning(
                "the autopilot could not %s: %s; if this repeats, read the slaves' logs",
                step.action,
                error,
            )
            self._autopilot.ended(now_ms(), str(error))
        else:
            self._autopilot.ended(now_ms())

    async def _move(self, step: Step) -> None:
        """Raises Rejected if the move fails. A replica that only has to lead does so later."""
        mover = self._moves.mover
        self._moves.begin(step.move)
        if mover.under_way:
            await self._until(lambda: not mover.under_way)
            if reason := mover.statuses[-1].reason:
                raise Rejected(reason)

    async def _until(self, is_done: Callable[[], bool]) -> None:
        """Raises Unavailable if this master stops first."""
        while not is_done():
            if self._driver.failed.done():
                raise Unavailable("this master doesn't lead any more")
            await asyncio.sleep(POLL_MS / 1000)

    def _why_no_split(self) -> str:
        try:
            self._splits.check(2 * self._machine.head.shard_count)
        except Rejected as refusal:
            return str(refusal)
        return ""
