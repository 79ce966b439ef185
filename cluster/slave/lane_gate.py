"""Holds back other shards' calls until the crash guard has them on record. They pass no pool here."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from typing import Final

from cluster.runtime.driver import now_ms
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.candidate import Kind, kind_by_gas
from quarkparsec.types import Hash32
from quarkparsec.waiting.crash_guard import VISITING_SUSPECT_MS, CrashGuard
from quarkparsec.wire.lanes import LaneMessages, Submit

Deliver = Callable[[LaneMessages], None]


class LaneGate:
    """The messages between shards that wait for a write of the record, which has a timeout. They keep their order."""

    def __init__(self, guard: CrashGuard, ask_for_record: Callable[[], None]) -> None:
        self._guard: Final = guard
        self._ask_for_record: Final = ask_for_record
        self._held: Final = deque[tuple[int, LaneMessages, Deliver]]()

    def take(self, message: LaneMessages, deliver: Deliver) -> None:
        """Deliver a message: at once, unless this process keeps crashing."""
        if not (self._guard.is_watching or self._held):
            deliver(message)
            return
        version = self._guard.suspect(now_ms(), _calls_in(message), VISITING_SUSPECT_MS)
        self._held.append((version, message, deliver))
        self._ask_for_record()
        self.release()

    def release(self) -> None:
        """Deliver the messages whose calls are on record by now."""
        while self._held and self._held[0][0] <= self._guard.recorded:
            _, message, deliver = self._held.popleft()
            deliver(message)


def _calls_in(message: LaneMessages) -> Iterator[Hash32]:
    for item in message.items:
        for submitted in item.transactions if isinstance(item, Submit) else ():
            if kind_by_gas(submitted.gas_limit) is not Kind.PAYMENT:
                yield keccak(submitted.raw)
