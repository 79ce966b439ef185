"""A cache of the master's report on the load. All clients share one query, so no number of them loads the master."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from quarkparsec.errors import QuarkparsecError, answer_of
from quarkparsec.root.load.advice import unknown
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.load import Limit, LoadReport, ReadLoad

KEPT_S: Final = 1.0
"""Clients get the same answer for this long, even if it says that the master gave none."""

PATIENCE_S: Final = 1.5
"""The time for the master to answer. `status` waits a little longer than this."""


class LoadCache:
    """The last report that one gateway process has got."""

    def __init__(self, request: Callable[[Message], Awaitable[Message]]) -> None:
        """`request` asks the leading master."""
        self._request: Final = request
        self._asking: asyncio.Task[LoadReport] | None = None
        self._kept_until_s = 0.0

    async def report(self) -> LoadReport:
        """A recent report, or one that says why there is none."""
        is_old = asyncio.get_running_loop().time() >= self._kept_until_s
        if self._asking is None or (self._asking.done() and is_old):
            self._asking = asyncio.create_task(self._ask())
        return await asyncio.shield(self._asking)  # a client that leaves doesn't end it

    async def _ask(self) -> LoadReport:
        try:
            async with asyncio.timeout(PATIENCE_S):
                return answer_of("the master", await self._request(ReadLoad()), LoadReport)
        except TimeoutError:
            return LoadReport(Limit.UNKNOWN, unknown("the master doesn't answer"))
        except QuarkparsecError as error:  # that of an earlier release says to finish the upgrade
            return LoadReport(Limit.UNKNOWN, unknown(str(error)))
        finally:
            self._kept_until_s = asyncio.get_running_loop().time() + KEPT_S
