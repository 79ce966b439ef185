"""What the running transaction needs of other shards, and this shard doesn't have.

The first missing entry could stop the run. But then a transaction that uses ten accounts of other shards would run
ten times. So the EVM *scouts*: it runs on with a stand-in for whatever is missing (`stale_copies`), and only records
it. The run counts for nothing, but it finds nearly everything at once. Only what depends on entries that the shard
has never seen, or that have changed since, is left for the next run.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from quarkparsec.errors import QuarkparsecError
from quarkparsec.types import LockType
from quarkparsec.wire.borrowing import Need

MISSING_MAX: Final = 256
"""Entries of other shards that one run of a transaction finds missing. Then it stops."""


class KeysNeeded(QuarkparsecError):
    """The running transaction touches something that this shard doesn't have."""

    def __init__(self, *needs: Need) -> None:
        super().__init__("the transaction needs entries of other shards")
        self.needs: Final = needs
        self.gas_left: int | None = None
        """The gas that was left in all frames; None if none had begun."""


class Missing:
    """What one transaction has missed."""

    def __init__(self) -> None:
        self.is_scouting = False
        self._needs: Final[dict[bytes, Need]] = {}

    def __bool__(self) -> bool:
        return bool(self._needs)

    def begin(self, *, is_scouting: bool) -> None:
        """Forget everything. Without scouting, the first missing entry stops the transaction."""
        self.is_scouting = is_scouting
        if self._needs:
            self._needs.clear()

    def note(self, *needs: Need) -> None:
        """Something is missing. Raises KeysNeeded unless the transaction can run on."""
        if not self.is_scouting or len(self._needs) >= MISSING_MAX:
            raise KeysNeeded(*needs)
        self._needs.update({need.key: need for need in needs})

    def needs(self, touches: Mapping[bytes, LockType]) -> tuple[Need, ...]:
        """Everything that is missing, with a lock for writing where the transaction has written."""
        return tuple(
            [
                replace(need, lock_type=touches.get(key, need.lock_type))
                for key, need in sorted(self._needs.items())
            ]
        )
