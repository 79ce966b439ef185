"""Carries the orders of the dev API to the root machine, and its responses back."""

from __future__ import annotations

import asyncio
from itertools import count
from typing import Final

from cluster.driver import Driver, now_ms
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import Ordered
from quarkparsec.wire.development import CarriedOut, Order, ReadSettings, Settings


class DevOrders:
    """The orders that aren't done yet."""

    def __init__(self, machine: RootMachine, driver: Driver) -> None:
        self._machine: Final = machine
        self._driver: Final = driver
        self._numbers: Final = count(1)
        self._waiting: Final[dict[int, asyncio.Future[int]]] = {}
        """By number."""

    async def handle(self, message: Order | ReadSettings) -> CarriedOut | Settings:
        """Carry out an order, and wait until it is done. Raises Rejected, also if this isn't a development chain."""
        if isinstance(message, ReadSettings):
            return self._machine.settings
        number = next(self._numbers)
        done: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._waiting[number] = done
        try:
            self._driver.run(lambda: self._machine.take_order(now_ms(), number, message))
            return CarriedOut(await done)
        finally:
            del self._waiting[number]

    def finish(self, ordered: Ordered) -> None:
        """An order is done. Its sender may have given up."""
        done = self._waiting.get(ordered.number)
        if done is not None and not done.done():
            done.set_result(ordered.value)
