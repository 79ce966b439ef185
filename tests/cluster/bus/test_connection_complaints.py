"""Strangers can't fill the log."""

import logging
import time

import pytest

from cluster.bus.connection import WarningThrottle


def test_only_one_of_many_warnings_is_written_and_the_next_one_counts_them(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(time, "monotonic", lambda: 1e11)
    said = WarningThrottle(logging.getLogger("bus"))
    for _ in range(1_000):
        said.warn("disconnecting a peer: wrong secret")
    monkeypatch.setattr(time, "monotonic", lambda: 1e12)
    said.warn("disconnecting a peer: wrong secret")
    first, second = caplog.messages
    assert first == "disconnecting a peer: wrong secret"
    assert second == f"{first} (999 similar warnings were left out)"
