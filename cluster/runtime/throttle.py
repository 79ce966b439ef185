"""Throttles the requests that work in a thread: blocks need the same interpreter."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from time import monotonic, process_time
from typing import Final

from quarkparsec.errors import Unavailable
from quarkparsec.primitives.duty_cycle import rest_s


class Throttle:
    """A bounded queue of requests that run one at a time, with a pause after each."""

    def __init__(self, requests_max: int, rest_factor: float, refusal: str) -> None:
        """`rest_factor` scales the pause to a request's duration. `refusal` is the error message for a full queue."""
        self._requests_max: Final = requests_max
        self._rest_factor: Final = rest_factor
        self._refusal: Final = refusal
        self._lock: Final = asyncio.Lock()
        self._requests = 0
        """The number of requests that have the lock, or wait for it."""
        self._next_start_s = 0.0
        """When the next request may begin."""

    @asynccontextmanager
    async def turn(self) -> AsyncIterator[None]:
        """Wait for the earlier requests and their pauses, then run the context's body. Raises Unavailable if there
        are too many."""
        if self._requests >= self._requests_max:
            raise Unavailable(f"{self._refusal}, try again in a moment")
        self._requests += 1
        try:
            async with self._lock:
                await asyncio.sleep(self._next_start_s - monotonic())
                began_s, cpu_before_s = monotonic(), process_time()
                try:
                    yield
                finally:
                    now_s, cpu_s = monotonic(), process_time() - cpu_before_s
                    self._next_start_s = now_s + rest_s(now_s - began_s, self._rest_factor, cpu_s)
        finally:
            self._requests -= 1
