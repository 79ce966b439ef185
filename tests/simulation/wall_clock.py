"""The master's wall clock. Half of the runs set it forwards and backwards, which may affect only timestamps.

It is right when a master first reads it. tests/simulation/clocks has those that are not.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING, Final

from quarkparsec.root.states import ClockRead

if TYPE_CHECKING:
    from tests.simulation.world import World

STEP_MS: Final = 20_000
HOUR_MS: Final = 3_600_000
SETTINGS: Final = 20
"""How often it is set in one run."""


class WallClock:
    """The wall clock of one run."""

    def __init__(self, world: World, random: Random) -> None:
        self._world: Final = world
        self._random: Final = random
        self._settings = random.choice((0, SETTINGS))

    def load(self) -> None:
        """Schedule the next change."""
        if self._settings:
            self._world.at(self._world.now_ms + self._random.randint(1, 500), self._set)

    def _set(self) -> None:
        self._settings -= 1
        ahead_ms = self._random.choice((-HOUR_MS, -STEP_MS, 0, STEP_MS, HOUR_MS))
        self._world.master.step(ClockRead(0))
        self._world.master.step(ClockRead(ahead_ms))
        self.load()
