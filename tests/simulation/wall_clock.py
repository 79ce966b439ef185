"""The master's wall clock. Half of the runs set it forwards and backwards, which may affect only timestamps.

These are steps, which a master follows. tests/simulation/clocks has jumps.
"""

from random import Random
from typing import TYPE_CHECKING, Final

from quarkparsec.root.states import ClockRead

if TYPE_CHECKING:
    from tests.simulation.world import World

ERRORS_MS: Final = (-14_000, -7_000, 0, 7_000, 14_000)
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
        self._world.master.step(ClockRead(self._random.choice(ERRORS_MS)))
        self.load()
