"""The results of an audit: each finding names a block, a shard, the check, and what is wrong.

Where possible, a check continues after a finding, so that one audit reports everything. Stored bytes that can't be
decoded (Corrupt, InvalidInput) are a finding like any other: the audit reports what would stop a shard.
"""

from types import TracebackType
from typing import Final, Literal, NamedTuple

from quarkparsec.errors import Corrupt, InvalidInput, PrunedHistory, ReportFinding
from quarkparsec.types import Epoch, ShardId

AUDIT_FINDINGS_MAX: Final = 1_000
"""The most findings that an audit lists. One flipped byte early in a chain can contradict every later block."""

Check = Literal["root chain", "block", "legs", "state", "supply", "replay"]


class Finding(NamedTuple):
    """One inconsistency that an audit has found."""

    epoch: Epoch
    shard_id: ShardId | None
    """The shard that the finding is about; None if it doesn't concern a single shard."""
    check: Check
    reason: str
    slave: str = ""
    """The slave with the wrong replica; "" if it doesn't concern a single replica."""


class Findings:
    """All findings of an audit. Invariant: `noted` holds the first min(`count`, AUDIT_FINDINGS_MAX) of them."""

    def __init__(self) -> None:
        self.noted: Final[list[Finding]] = []
        self.count = 0

    def at(
        self, epoch: Epoch, shard_id: ShardId | None, check: Check, slave: str = ""
    ) -> CheckScope:
        """Return a context manager that yields a `ReportFinding`, which files findings under these arguments."""
        return CheckScope(self, Finding(epoch, shard_id, check, "", slave))

    def add(self, finding: Finding) -> None:
        self.count += 1
        if len(self.noted) < AUDIT_FINDINGS_MAX:
            self.noted.append(finding)

    def first(self) -> str:
        """Describe the first finding, and how many more there are. There must be at least one."""
        first, more = self.noted[0], self.count - 1
        shard = "" if first.shard_id is None else f" of shard {first.shard_id}"
        others = f" (and {more:,} more)" if more else ""
        return f"at block {first.epoch}{shard}: {first.reason}{others}"


class CheckScope:
    """The scope of one check. An error from unreadable or pruned data ends the scope, and becomes a finding."""

    def __init__(self, findings: Findings, where: Finding) -> None:
        """`where` is the template of this scope's findings, with an empty reason."""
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
