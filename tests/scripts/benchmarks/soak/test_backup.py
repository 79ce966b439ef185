"""The monitor knows the backup's worst lag, and from when on a block can be restored."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from benchmarks.soak import backup
from benchmarks.soak.backup import BackupMonitor

from quarkparsec.errors import Rejected, Unavailable
from tests.scripts.benchmarks.soak.backup_view import view


def monitor_of(*views):
    send = AsyncMock(side_effect=[[answer] for answer in views])
    return BackupMonitor(send), send


def test_a_lag_is_excused_if_it_has_built_up_during_a_fault(monkeypatch):
    monitor, _ = monitor_of(view(lag_s=3), view(lag_s=40), view(lag_s=12))
    monkeypatch.setattr(backup, "time", SimpleNamespace(monotonic=iter([50, 140, 200]).__next__))
    for _ in range(3):
        asyncio.run(monitor.poll())
    assert (monitor.worst_lag_s(), monitor.worst_lag_s([(100, 130)])) == (40, 12)


def test_a_block_can_be_restored_once_it_and_a_full_backup_are_stored(monkeypatch):
    monkeypatch.setattr(backup, "POLL_S", 0)
    early = Rejected("no master"), {"backup": None}, view(9, None), view(8, 0)
    monitor, send = monitor_of(*early, view(9, 7))
    asyncio.run(monitor.wait_until_restorable(9))
    assert (send.call_count, monitor.full_blocks) == (5, {0, 7})


def test_a_backup_that_stays_behind_ends_the_run_with_its_error(monkeypatch):
    monkeypatch.setattr(backup, "TIMEOUT_S", -1)
    monitor, _ = monitor_of(view(3, trouble="the folder is missing"))
    asyncio.run(monitor.poll())
    with pytest.raises(Unavailable, match=r"block 4 .* the folder is missing"):
        asyncio.run(monitor.wait_until_restorable(4))
