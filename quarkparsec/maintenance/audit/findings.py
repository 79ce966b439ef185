"""What an audit finds: each finding names the place, the check, and what is wrong.

Where possible, a check continues after a finding, so that one audit reports everything. Stored bytes that can't be
read (Corrupt, InvalidInput) are a finding like any other: the audit reports what would stop a shard.
"""

from __future__ import annotations

from types import TracebackType
from typing import Final, Literal, NamedTuple

from quarkparsec.errors import Corrupt, InvalidInput, PrunedHistory, ReportFinding
from quarkparsec.types import Epoch, ShardId

AUDIT_FINDINGS_MAX: Final = 1_000
"""Findings that an audit lists. One flipped byte early in a chain can contradict every later block."""

Check = Literal["root chain", "block", "legs", "state", "supply", "replay"]


class Finding(NamedTuple):
    """One contradiction."""

    epoch: Epoch
    shard_id: ShardId | None
    """The shard that the finding is about; None if it doesn't concern a single shard."""
    check: Check
    reason: str
    slave: str = ""
    """The slave with the wrong replica; "" if it doesn't concern a single replica."""


class Findings:
    """All findings of an audit. Above a limit they are only counted."""

    def __init__(self) -> None:
        self.noted: Final[list[Finding]] = []
        self.count = 0

    def at(
        self, epoch: Epoch, shard_id: ShardId | None, check: Check, slave: str = ""
    ) -> CheckedPlace:
        """A place to check: a context that provides the `ReportFinding` for its findings."""
        return CheckedPlace(self, Finding(epoch, shard_id, check, "", slave))

    def add(self, finding: Finding) -> None:
        self.count += 1
        if len(self.noted) < AUDIT_FINDINGS_MAX:
            self.noted.append(finding)

    def first(self) -> str:
        """The first finding as text, and how many more there are. There must be one."""
        first, more = self.noted[0], self.count - 1
        shard = "" if first.shard_id is None else f" of shard {first.shard_id}"
        others = f" (and {more:,} more)" if more else ""
        return f"at block {first.epoch}{shard}: {first.reason}{others}"


class CheckedPlace:
    """Where something is checked. Data that can't be read there becomes a finding and ends the check."""

    def __init__(self, findings: Findings, where: Finding) -> None:
        """`where` is a finding that has no reason yet."""
        self._findings: Final = findings
        self._where: Final = where

    def __enter__(self) -> ReportFinding:
        return self._report

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> bool:
        if not isinstance(error, Corrupt | InvalidInput | PrunedHistory):
            return False
        self._report(str(error))
        return True

    def _report(self, reason: str) -> None:
        self._findings.add(self._where._replace(reason=reason))
