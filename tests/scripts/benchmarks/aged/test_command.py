"""The benchmark of an aged chain asks for every read, and its chains are ordinary ones."""

import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest
from benchmarks.aged import command
from benchmarks.aged.building import RARE_CALLS, aged_chain
from benchmarks.aged.command import grows
from benchmarks.aged.measuring import Timing
from benchmarks.aged.requests import NOT_READS, Sample, method_of, requests

from cluster import ROOT
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.methods.table import METHODS
from tests.scripts.benchmarks.small_run import results_of
from tests.system.clients.toolbox import CHROMIUM


@pytest.mark.quick
def test_every_read_method_is_timed() -> None:
    sample = Sample(0, "0x1", "0x", "0x", {"fingerprint": {}, "shardId": "0x0"}, "0x1")
    timed = set(map(method_of, requests(sample)))
    reads = METHODS.keys() - NOT_READS | {"page_getHistory", "page_getSources"}
    assert timed == reads, "see `requests` and NOT_READS in scripts/benchmarks/aged/requests.py"


def test_growth_is_more_than_noise_or_a_refusal() -> None:
    assert grows(Timing(1, 3), Timing(1, 6))
    assert grows(Timing(1, 3), Timing(1, 1, refusal="too wide"))
    assert not grows(Timing(1, 0.1), Timing(1, 1))
    assert not grows(Timing(1, 30), Timing(500, 50))


def test_an_unfinished_chain_is_neither_used_nor_overwritten(tmp_path: Path) -> None:
    (tmp_path / "500").mkdir()
    with pytest.raises(InvalidInput, match="unfinished"):
        aged_chain(tmp_path, 500)


@pytest.mark.processes
def test_a_small_run_gets_every_answer_and_keeps_a_chain_that_passes_an_audit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # One chain stands for both, which saves three starts of a cluster.
    monkeypatch.setattr(command, "SHORTER_BY", 1)
    monkeypatch.setattr(command, "measure", cache(command.measure))
    page = "--page" if CHROMIUM else "--no-page"
    long = results_of(f"aged --blocks 1250 --keep '{tmp_path}' {page}", tmp_path)["long"]
    timings = long["reads"] | long["others"]
    assert {name: each["refusal"] for name, each in timings.items() if each["refusal"]} == {}
    rare = [name for name in long["searches"] if "rare" in name or "internal" in name]
    assert {timings[name]["results"] for name in rare} == {RARE_CALLS}
    chain = aged_chain(tmp_path, 1_250)
    assert chain.logs >= 5 * chain.blocks
    audit = [
        sys.executable,
        ROOT / "scripts" / "audit.py",
        "--all",
        "--data-dir",
        chain.data_dir,
    ]
    subprocess.run(audit, check=True)
