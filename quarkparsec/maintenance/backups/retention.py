"""The retention policy: when a timeline needs a full backup, and which of its files may be deleted.

Retention counts verified full backups, and never reads a clock. So neither a wrong time nor a series of failed
backups can delete the last good one.
"""

from collections.abc import Sequence
from typing import Final

from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import Manifest
from quarkparsec.maintenance.backups.repository import RECORD_BYTES_MAX, Repository

RETRY_S_MIN: Final = 5
"""The pause after the first failed full backup."""

RETRY_S_MAX: Final = 3_600
"""The pause doubles after each failure, up to this. Each attempt reads all databases."""


class FullBackupRetries:
    """Exponential back-off after failed full backups, on a monotonic clock."""

    def __init__(self) -> None:
        self._pause_s = 0
        self._ended_s = 0.0

    def note(self, now_s: float, *, has_failed: bool) -> None:
        """Record that a full backup has ended at `now_s`: double the pause if it `has_failed`, or else reset it."""
        self._ended_s = now_s
        self._pause_s = min(RETRY_S_MAX, max(RETRY_S_MIN, 2 * self._pause_s)) if has_failed else 0

    def shorten(self) -> None:
        """Cut the pause to the shortest one, because the cause of the failures may be over."""
        self._pause_s = min(self._pause_s, RETRY_S_MIN)

    def allows(self, now_s: float) -> bool:
        """Return whether the pause is over at `now_s`, so that the next full backup may start."""
        return now_s >= self._ended_s + self._pause_s


def is_full_due(
    latest: Manifest | None,
    first_usable: int,
    recipients: Sequence[str],
    every_s: int,
    now_s: int,
) -> bool:
    """Return whether to make a full backup now. `latest` is the timeline's last one, if it has any.

    A full backup from before the block `first_usable` doesn't lead to the last stored block: a gap lies between them,
    or files for other keys. A change of `recipients` makes one due at once, because new keys can't decrypt earlier
    files. A clock that is set back doesn't delay it for long.
    """
    if latest is None or latest.block.number < first_usable:
        return True
    return set(latest.recipients) != set(recipients) or abs(now_s - latest.made_s) >= every_s


def unverified_files(repository: Repository, timeline: int) -> list[str]:
    """Return the names of the files in the full backups' folder of `timeline` that no manifest belongs to.

    Unless a full backup is being made, they have lost their manifests, or failed backups have left them.
    """
    files, folder = repository.files, layout.full_folder(timeline)
    names = files.list(folder)
    stems = {name: found.stem for name in names if (found := layout.parse_full_name(name))}
    return [
        name
        for name, stem in stems.items()
        if f"{stem}.json" not in names
        # Some servers list a new file only after a while.
        and files.read(f"{folder}/{stem}.json", RECORD_BYTES_MAX) is None
    ]


def expire(repository: Repository, timeline: int, keep: int) -> None:
    """Delete the files of `timeline` that its last `keep` full backups don't need. Raises the errors of `Files`.

    Manifests are deleted first and blocks last, so whatever is left after an interruption can be restored.
    """
    fulls = repository.full_backups(timeline)
    if not fulls:
        return
    kept, folder = fulls[-keep:], layout.full_folder(timeline)
    kept_stems, expired_stems = (
        {full.stem for full in backups} for backups in (kept, fulls[:-keep])
    )
    names = []
    for name in repository.files.list(folder):
        _, made_s, stem = layout.parse_full_name(name) or (0, 0, None)
        # A newer file without a manifest may be an upload in progress.
        if stem and stem not in kept_stems and (stem in expired_stems or made_s < kept[-1].made_s):
            names.append(name)
    repository.files.delete(folder, [name for name in names if name.endswith(".json")])
    repository.files.delete(folder, [name for name in names if not name.endswith(".json")])
    _expire_blocks(repository, timeline, kept[0].block.number)


def _expire_blocks(repository: Repository, timeline: int, last: int) -> None:
    """Delete the block files that end before block `last`, including temporary files with such names."""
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
