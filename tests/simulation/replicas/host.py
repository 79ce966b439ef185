"""A process of a replicated cluster, which does several things side by side."""

from collections.abc import Generator

from tests.simulation.process import Process

Activity = Generator[int]
"""Something that a process does. It yields the milliseconds until it goes on, and ends with the process."""


class BusyProcess(Process):
    """A process with activities besides its machine. A pause holds up all of them."""

    def live(self, activity: Activity) -> None:
        """Begin an activity."""
        self.at(self._world.now_ms, self._go_on, activity)

    def _go_on(self, activity: Activity) -> None:
        world, life = self._world, self._life
        if self.paused_until_ms > world.now_ms:
            self.at(self.paused_until_ms, self._go_on, activity)
            return
        pause_ms = next(activity, None)
        if pause_ms is not None and self._life == life:
            self.at(world.now_ms + pause_ms, self._go_on, activity)
