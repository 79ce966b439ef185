"""What `status` says of the continuous backup."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

LAG_S_MAX: Final = 10
"""A backup that is further behind is warned of."""


def backup_rows(view: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """The row of the overview, if the cluster has a continuous backup."""
    if not (backup := view.get("backup")):
        return
    if backup["timeline"] is None:
        yield "backup", "its place hasn't been reached yet"
        return
    timeline, block, lag_s = (
        int(backup[name], 16) for name in ("timeline", "block", "lagSeconds")
    )
    full = backup["fullBlock"] and f"full backup of block {int(backup['fullBlock'], 16):,}"
    yield (
        "backup",
        f"block {block:,}, {lag_s:,} s behind, timeline {timeline}; {full or 'no full backup yet'}",
    )


def backup_warnings(view: Mapping[str, Any]) -> Iterator[str]:
    """What is wrong with the continuous backup. None of it stops the chain."""
    if not (backup := view.get("backup")):
        return
    lag_s = int(backup["lagSeconds"], 16)
    behind = f"is {lag_s:,} s behind" if lag_s > LAG_S_MAX else ""
    if backup["trouble"]:
        yield f"The continuous backup {behind and f'{behind}, and '}fails: {backup['trouble']}."
    elif behind:
        yield f"The continuous backup {behind}. Check the speed of its folder or bucket."
    if backup["gapEnd"]:
        yield (
            f"Blocks up to {int(backup['gapEnd'], 16):,} were pruned before they could be backed up. "
            "Later ones can be restored once the next full backup is verified."
        )
