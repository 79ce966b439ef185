"""The row and the warnings that `status` shows for the continuous backup."""

from collections.abc import Iterator
from typing import Final

from quarkparsec.jsonrpc.answers.cluster import Backup

LAG_S_MAX: Final = 10
"""A backup that lags more than this gets a warning."""


def backup_rows(backup: Backup | None) -> Iterator[tuple[str, str]]:
    """Describe the continuous `backup` in a row of the overview, if the cluster has one."""
    if backup is None:
        return
    if backup.timeline is None:
        yield "backup", "not writing to its folder or bucket yet"
        return
    progress = (
        f"block {backup.block:,}, {backup.lag_seconds:,} s behind, timeline {backup.timeline}"
    )
    full = (
        "no full backup yet"
        if backup.full_block is None
        else f"full backup of block {backup.full_block:,}"
    )
    yield (
        "backup",
        f"{progress}; {full}; {'new files encrypted' if backup.encrypted else 'not encrypted'}",
    )


def restores_the_head(backup: Backup | None) -> bool:
    """Return whether the continuous `backup` works and is up to date, however old its last full backup is."""
    if backup is None or backup.full_block is None:
        return False
    return not (backup.gap_end or backup.trouble or backup.lag_seconds > LAG_S_MAX)


def backup_warnings(backup: Backup | None) -> Iterator[str]:
    """Yield a warning if the continuous `backup` lags, fails or has a gap. None of these stops the chain.

    That the backup is ahead of the cluster is no failure of the backup, and is reported by itself.
    """
    if backup is None or backup.ahead:
        return
    lag_s = backup.lag_seconds
    behind = f"is {lag_s:,} s behind" if lag_s > LAG_S_MAX else ""
    if backup.trouble:
        yield f"The continuous backup {behind and f'{behind}, and '}fails: {backup.trouble}."
    elif behind:
        yield f"The continuous backup {behind}. Check the speed of its folder or bucket."
    if backup.gap_end:
        yield (
            f"Blocks up to {backup.gap_end:,} were pruned before they could be backed up. "
            "Later ones can be restored once the next full backup is verified."
        )
