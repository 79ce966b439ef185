"""The comparison with anvil says what it needs, and takes its ratios within rounds."""

import json
import shutil
import sys
from pathlib import Path

import pytest
from benchmarks.anvil.command import ANVIL, BASELINE, OURS, costs, rates
from benchmarks.anvil.libraries import LIBRARIES
from benchmarks.anvil.loads import SENT
from benchmarks.anvil.program import find_anvil, install_anvil
from benchmarks.baseline import checked_out
from benchmarks.local_cluster import running_cluster
from benchmarks.ordinary.dapps import OnePair
from benchmarks.reads import Served

from cluster import ROOT
from cluster.commands.loadtest.report import Latency
from quarkparsec.errors import InvalidInput, Unavailable
from tests.needs import HISTORY
from tests.scripts.benchmarks.small_run import results_of
from tests.system.clients.toolbox import node_needed

needs_git = HISTORY.unless(shutil.which("git") and (ROOT / ".git").exists())


def test_without_anvil_and_npm_it_says_what_to_install(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    assert find_anvil() is None
    with pytest.raises(Unavailable, match="install foundry, or Node"):
        install_anvil()


def test_ratios_are_taken_within_a_round_so_a_slow_minute_does_not_change_them() -> None:
    spent = {OURS: (100, 900, 200), BASELINE: (200, 1_800, 500), ANVIL: (150, 1_350, 100)}
    runs = {node: [Served(1, us, None) for us in own] for node, own in spent.items()}
    assert costs(runs, "v1") == {
        "QuarkParsec": "200 (100 to 900)",
        "v1": "500 (200 to 1,800)",
        "ours ÷ v1's": "0.46 ± 0.03",
        "anvil": "150 (100 to 1,350)",
        "ours ÷ anvil's": "0.96 ± 0.35",
    }


def test_the_rate_is_the_median_but_the_wait_is_the_longest() -> None:
    ours = [Served(rate, 0, Latency(1, 0, 0, ms)) for rate, ms in ((4, 5), (8, 70), (1, 6))]
    assert rates({OURS: ours}) == {"QuarkParsec/s": "4 (1 to 8)", "longest wait, ms": "70"}


@pytest.mark.processes
def test_the_cluster_takes_every_load(tmp_path: Path) -> None:
    sizes = "--rounds 1 --questions 100 --singles 5 --scale 2 --shards 2"
    saved = results_of(f"against-anvil --alone {sizes}", tmp_path)
    assert [list(row) for row in saved["against-anvil"]] == 13 * [["load", "batch", "ours"]]
    lone = [row["ours"][0]["latency"]["samples"] for row in saved["against-anvil"][8:]]
    assert lone == [10, 1, 10, 10, 10]


@pytest.mark.processes
@node_needed
def test_the_cluster_answers_the_reads_of_dapps_and_the_libraries(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("benchmarks.anvil.calls.FLOOD_S", 0.1)
    monkeypatch.setitem(SENT, "swaps", OnePair)
    groups = "--only dapps --only after-blocks --only floods --only viem --only ethers"
    sizes = "--rounds 1 --singles 2 --users 2 --shards 2"
    saved = results_of(f"against-anvil --alone {groups} {sizes}", tmp_path)["against-anvil"]
    assert len(saved) == 32
    counts = [row["ours"][0]["counts"] for row in saved[-4:]]
    assert [each["eth_sendRawTransaction"] for each in counts] == [1, 1, 1, 1]


def test_the_libraries_are_those_of_the_client_tests() -> None:
    pinned = json.loads((ROOT / "tests/system/clients/package.json").read_text())["dependencies"]
    assert LIBRARIES.items() <= pinned.items()


@needs_git
def test_an_unknown_baseline_is_refused() -> None:
    with (
        pytest.raises(InvalidInput, match="cannot check out no-such-commit"),
        checked_out("no-such-commit"),
    ):
        pass


@needs_git
@pytest.mark.processes
def test_a_baseline_runs_the_code_and_the_devnet_of_its_commit() -> None:
    with checked_out("HEAD") as code:
        with (code / "quarkparsec" / "versions.py").open("a") as file:
            file.write('RELEASE = "9.8.7"\n')
        devnet = code / "genesis" / "devnet.json"
        devnet.write_text(json.dumps(json.loads(devnet.read_text()) | {"chain_id": 987}))
        with running_cluster(2, 1, code=code, wait_for_idle=False) as local:
            assert local.call("eth_chainId") == hex(987)
            assert "9.8.7" in local.call("web3_clientVersion")
