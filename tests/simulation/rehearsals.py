"""The driver's part of a dry run (`quarkparsec.shard.candidate`): run a transaction on the committed state.

The other shards are asked over the network, so the answer is late, and sometimes there is none.
"""

from __future__ import annotations

from functools import partial
from random import Random
from typing import TYPE_CHECKING, Final

from quarkparsec.calls.dry_run import dry_run
from quarkparsec.calls.messages import environment_in, parameters_of
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.queries.accounts import Lend
from quarkparsec.shard.events import StartDryRun
from quarkparsec.state.stored import read_head
from quarkparsec.state.view import StateView
from quarkparsec.types import shard_of
from quarkparsec.wire.borrowing import EntryCopy, Need
from quarkparsec.wire.queries import DryRunTransaction
from tests.simulation.process import Process

if TYPE_CHECKING:
    from tests.simulation.world import World

LOST: Final = 0.1
"""The share of dry runs that fail for no reason in sight."""


class DryRuns:
    """All dry runs of one run."""

    def __init__(self, world: World, random: Random) -> None:
        self._world: Final = world
        self._random: Final = random

    def begin(self, process: Process, effect: StartDryRun) -> None:
        """Begin one. It reports to the machine that asked for it, if that still runs."""
        machine, world = process.machine, self._world

        def end() -> None:
            if machine is not None and process.machine is machine:
                transaction = effect.candidate.transaction.hash
                needs = self._needs(process, effect)
                process.do(lambda running: running.dry_run_ended(world.now_ms, transaction, needs))

        world.at(world.now_ms + self._random.randint(1, 100), end)

    def _needs(self, process: Process, effect: StartDryRun) -> tuple[Need, ...]:
        if self._random.random() < LOST:
            return ()
        transaction, frame_key = effect.candidate.transaction, effect.candidate.frame_key
        place = StateView(process.disk, None).place
        environment = environment_in(effect.block, place.shard_count)
        query = DryRunTransaction(
            place.shard_id,
            place.shard_count,
            transaction.raw,
            transaction.sender,
            frame_key,
            environment,
            "",
        )
        chain = parameters_of(self._world.genesis)
        try:
            lend = partial(self._lend, place.shard_count)
            return dry_run(chain, process.disk, lend, query, lambda: False).needs
        except QuarkparsecError:
            return ()

    def _lend(self, shard_count: int, query: Lend) -> EntryCopy:
        """Ask another shard, if it has applied the epoch."""
        disk = self._world.shards[shard_of(query.shard_key, shard_count)].disk
        if read_head(disk).epoch < query.epoch:
            raise Unavailable("a shard is behind")
        return query.lent_by(StateView(disk, query.epoch))
