"""The benchmark of the public port, in a small run."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scripts.benchmarks.small_run import results_of

pytestmark = pytest.mark.processes


def test_a_thousand_subscribers_hear_of_every_block(tmp_path: Path) -> None:
    saved = results_of("rpc --questions 100 --blocks 200 --heads 3", tmp_path)
    assert saved["subscribers"]["samples"] == 3_000
    assert list(saved["answers"]) == [
        "eth_blockNumber",
        "eth_getBalance",
        "eth_call",
        "eth_getLogs",
    ]
