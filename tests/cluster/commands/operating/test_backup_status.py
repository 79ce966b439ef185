"""What `status` says of a continuous backup."""

import pytest

from cluster.commands.operating.backup_status import (
    backup_rows,
    backup_warnings,
    restores_the_head,
)
from quarkparsec.jsonrpc.answers.cluster import Backup

WELL = {
    "timeline": "0x2",
    "block": "0x4d2",
    "lagSeconds": "0xa",
    "fullBlock": "0x0",
    "gapEnd": None,
    "encrypted": False,
    "trouble": None,
}


@pytest.mark.parametrize(
    ("changes", "row"),
    [
        ({}, "block 1,234, 10 s behind, timeline 2; full backup of block 0; not encrypted"),
        (
            {"fullBlock": None, "encrypted": True},
            "block 1,234, 10 s behind, timeline 2; no full backup yet; new files encrypted",
        ),
        ({"timeline": None, "block": None}, "not writing to its folder or bucket yet"),
    ],
)
def test_the_row_has_the_lag_and_the_full_backup(changes, row):
    assert list(backup_rows(Backup.read(WELL | changes))) == [("backup", row)]


@pytest.mark.parametrize(
    ("changes", "warning"),
    [
        ({"lagSeconds": "0xb"}, "The continuous backup is 11 s behind. Check"),
        ({"trouble": "the disk is full"}, "The continuous backup fails: the disk is full."),
        (
            {"lagSeconds": "0xb", "trouble": "no"},
            "The continuous backup is 11 s behind, and fails: no.",
        ),
        ({"gapEnd": "0x7"}, "Blocks up to 7 were pruned"),
    ],
)
def test_lag_failures_and_gaps_are_warned_of(changes, warning):
    (said,) = backup_warnings(Backup.read(WELL | changes))
    assert said.startswith(warning)


@pytest.mark.parametrize("backup", [None, Backup.read(WELL)])
def test_nothing_else_is_warned_of(backup):
    assert list(backup_warnings(backup)) == []


@pytest.mark.parametrize(
    "flaw",
    [{}, {"lagSeconds": "0xb"}, {"trouble": "full"}, {"gapEnd": "0x7"}, {"fullBlock": None}],
)
def test_only_a_whole_and_current_backup_excuses_an_old_full_one(flaw):
    assert restores_the_head(Backup.read(WELL | flaw)) == (not flaw)
