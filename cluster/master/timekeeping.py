"""Reads the leading master's clocks. quarkparsec/root/clock.py decides which time to trust."""

import logging
from collections.abc import Callable, Iterator
from typing import Final

from cluster.metrics.catalogue import Metric
from cluster.runtime.driver import Driver, boot_time_ms, clock_ahead_ms, now_ms
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import ClockRead
from quarkparsec.wire.health import Measurement
from quarkparsec.wire.operations import ClockOrder, ClockStatus, ConfirmClock

LOG_MS: Final = 60_000
"""A warning whose text changes is logged again at most this often."""

log = logging.getLogger("master")


class Timekeeping:
    """Reads the clocks for the root machine, and logs a warning when they disagree."""

    def __init__(self, machine: RootMachine, driver: Driver, changed: Callable[[], None]) -> None:
        """`changed` is called whenever `warning` changes."""
        self.inherited: int | None = None
        """The time of the master that led before, minus `boot_time_ms`."""
        self.warning = ""
        self._machine: Final = machine
        self._driver: Final = driver
        self._changed: Final = changed
        self._logged_ms: int | None = None
        """When the present warning was logged."""

    def tick(self) -> None:
        """Pass the clocks' readings to the root machine, and update `warning`. Call this a few times a second."""
        asleep_ms = boot_time_ms() - now_ms()
        self._driver.step(ClockRead(clock_ahead_ms(), asleep_ms, self.inherited))
        before, self.warning = self.warning, self._status().warning
        if self.warning == before:
            return
        self._changed()
        if not self.warning:
            self._logged_ms = None
            log.info("the clock is trusted again")
        elif self._logged_ms is None or now_ms() >= self._logged_ms + LOG_MS:
            self._logged_ms = now_ms()
            log.warning("%s", self.warning)

    def obey(self, order: ClockOrder) -> ClockStatus:
        """Return the clock's status, after confirming the clock if `order` says so. Raises Rejected."""
        self.tick()
        if isinstance(order, ConfirmClock):
            machine, at_ms = self._machine, now_ms()
            self._driver.run(
                lambda: machine.request(at_ms, machine.clock.confirm, at_ms, order.seen_ms)
            )
            log.info("an operator has confirmed the clock")
            self.tick()
        return self._status()

    def measure(self) -> Iterator[Measurement]:
        """Yield the metrics of the clock."""
        status = self._status()
        yield Metric.CLOCK_WARNING.at(bool(status.warning))
        yield Metric.CLOCK_AHEAD_SECONDS.at(round((status.clock_ms - status.chain_ms) / 1000))

    def _status(self) -> ClockStatus:
        return self._machine.clock.status(now_ms())
