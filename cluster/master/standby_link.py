"""A standby's connection to the leading master. It shows that the standby is there, and how much of the chain it has.

In return, the standby hears who else is there. If it leads next, it continues from that, and with the
leading master's time. It can also read what its own chain lacks.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from cluster.bus.connection import Connection
from cluster.bus.masters import LeadingMaster
from cluster.driver import awake_or_asleep_ms
from cluster.identity import Identity
from cluster.limits import REPORT_MS
from cluster.metrics.master_meter import MasterMeter
from quarkparsec.errors import InvalidInput, Rejected, Unavailable, answer_of
from quarkparsec.root.health import NOBODY
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.member_status import (
    Measurements,
    MemberStatus,
    ReadMeasurements,
    StandbyReport,
)
from quarkparsec.wire.root_queries import ReadRootChain, RootChain
from quarkparsec.wire.session import Role


class StandbyLink:
    """The link of one standby; a `MasterHandler`."""

    def __init__(
        self, identity: Identity, name: str, head: Callable[[], int], meter: MasterMeter
    ) -> None:
        """`head` is the number of the last root block here."""
        self.heard = NOBODY
        """What the leading master said last about everybody."""
        self.time_offset: int | None = None
        """Its time minus `awake_or_asleep_ms`, if it has told that."""
        self._asked_ms: int | None = None
        """When the first report without an answer was sent."""
        self._masters: Final = [one for one in identity.config.masters if one.name != name]
        self._credentials: Final = identity.credentials(Role.MASTER, name)
        self._head: Final = head
        self._meter: Final = meter
        self._master: Connection | None = None

    async def run(self) -> None:
        """Report to whichever master leads, until the task is cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(LeadingMaster(self).follow(self._masters, self._credentials))
            while True:
                await asyncio.sleep(REPORT_MS / 1000)
                self._report()

    async def read_chain(self) -> RootChain:
        """The next part of the root chain that is missing here. Raises Unavailable."""
        if self._master is None:
            raise Unavailable("a part of the root chain is missing here, and no master leads")
        try:
            answer = await self._master.request(ReadRootChain(self._head()))
        except Rejected as refusal:
            raise Unavailable(f"the root chain can't be copied: {refusal}") from refusal
        return answer_of("the leading master", answer, RootChain, Unavailable)

    # --- what the bus calls

    def met(self, master: Connection) -> None:
        self._master = master
        self._report()

    async def handle(self, connection: Connection, message: Message) -> Message:
        if isinstance(message, ReadMeasurements):
            return Measurements(list(self._meter.measure()))
        raise InvalidInput(f"a standby doesn't answer {type(message).__name__}")

    def notice(self, connection: Connection, message: Message) -> None:
        if isinstance(message, MemberStatus):
            self.heard = message
            asked_ms, self._asked_ms, here_ms = self._asked_ms, None, awake_or_asleep_ms()
            # An answer that has waited, perhaps for this process, tells a time that is past.
            if asked_ms is not None and here_ms - asked_ms <= REPORT_MS:
                self.time_offset = message.time_ms - here_ms if message.time_ms else None

    def lost(self, master: Connection) -> None:
        self._master = self._asked_ms = None

    # --- within

    def _report(self) -> None:
        if self._master is not None:
            self._asked_ms = self._asked_ms or awake_or_asleep_ms()
            self._master.notify(StandbyReport(self._head()))
