"""When a timeline needs a full backup, and which of its files may be deleted.

Retention counts verified full backups, and never asks a clock. So neither a wrong time nor a row of failed backups
can delete the last good one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import Manifest, TimelineHead
from quarkparsec.maintenance.backups.repository import Repository

RETRY_S_MIN: Final = 5
"""The rest after the first failed full backup."""

RETRY_S_MAX: Final = 3_600
"""The rest after a failed full backup doubles up to this. Each attempt reads all databases."""


class FullBackupRetries:
    """Exponential back-off after failed full backups, on a monotonic clock."""

    def __init__(self) -> None:
        self._rest_s = 0
        self._ended_s = 0.0

    def note(self, now_s: float, *, has_failed: bool) -> None:
        """A full backup has ended."""
        self._ended_s = now_s
        self._rest_s = min(RETRY_S_MAX, max(RETRY_S_MIN, 2 * self._rest_s)) if has_failed else 0

    def allows(self, now_s: float) -> bool:
        """Whether the next one may start."""
        return now_s >= self._ended_s + self._rest_s


def reaches_head(fulls: Sequence[Manifest], head: TimelineHead) -> bool:
    """Whether a timeline has a full backup of its own that no gap parts from its head."""
    return bool(fulls) and fulls[-1].block.number >= head.gap_end


def is_full_due(
    fulls: Sequence[Manifest],
    head: TimelineHead,
    recipients: Sequence[str],
    every_s: int,
    now_s: int,
) -> bool:
    """Whether to make a full backup now. `fulls` are the timeline's, oldest first.

    New recipients get one at once, because their keys read no earlier file. A clock that is set back
    delays none for long.
    """
    if not reaches_head(fulls, head) or set(fulls[-1].recipients) != set(recipients):
        return True
    return abs(now_s - fulls[-1].made_s) >= every_s


def expire(repository: Repository, timeline: int, keep: int) -> None:
    """Delete all that the last `keep` full backups of a timeline don't need. Raises the errors of `Files`.

    Manifests go first and blocks last, so whatever is left after an interruption can be restored.
    """
    fulls = repository.full_backups(timeline)
    if not fulls:
        return
    kept, folder = fulls[-keep:], layout.full_folder(timeline)
    kept_stems, expired_stems = ({full.stem for full in some} for some in (kept, fulls[:-keep]))
    names = []
    for name in repository.files.list(folder):
        stem, made_s = layout.parse_full_name(name) or (None, 0)
        # A later file without a manifest may be on its way.
        if stem and stem not in kept_stems and (stem in expired_stems or made_s < kept[-1].made_s):
            names.append(name)
    repository.files.delete(folder, [name for name in names if name.endswith(".json")])
    repository.files.delete(folder, [name for name in names if not name.endswith(".json")])
    _expire_blocks(repository, timeline, kept[0].block.number)


def _expire_blocks(repository: Repository, timeline: int, last: int) -> None:
    """Delete the block files that end before this block, and the drafts of such files."""
    for group in repository.groups(timeline):
        if group > last:
            return
        folder, names = layout.group_folder(timeline, group), []
        for name in repository.files.list(folder):
            stem, suffix, _ = name.partition(".qpblocks")
            found = layout.parse_block_file_name(stem + suffix)
            if found is not None and found.last.number < last:
                names.append(name)
        repository.files.delete(folder, names)
