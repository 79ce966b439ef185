"""The sustained rates say how long they have lasted, and stand beside those of one shard and of anvil."""

from __future__ import annotations

import shutil
from contextlib import nullcontext
from types import SimpleNamespace

import orjson
import pytest
from benchmarks import sustained
from benchmarks.anvil.program import find_anvil, install_anvil
from benchmarks.command import main
from benchmarks.ordinary.deployed import traffic_of
from benchmarks.ordinary.flood import SeenBlock
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS
from benchmarks.ordinary.real_run import SignedLoad
from benchmarks.sustained import Sustained, slowest_rate
from click.testing import CliRunner

from tests.scripts.benchmarks.small_run import results_of


def test_the_slowest_sixth_shows_a_stall():
    counts = [99, 10, 10, 10, 10, 4, 10]
    blocks = [
        SeenBlock(at_s, [0] * each)
        for at_s, each in zip((0, 1, 3, 5, 7, 9, 12), counts, strict=True)
    ]
    assert slowest_rate(blocks) == 2


@pytest.mark.processes
def test_a_load_whose_users_are_used_up_early_is_a_miss(tmp_path):
    options = "--load plain-token --shards 1 --slaves 1 --users 1000 --seconds 600 --alone"
    done = CliRunner().invoke(main, f"sustained {options} --json '{tmp_path}/saved.json'")
    assert (done.exit_code, "used up early" in done.output) == (1, True)
    found = orjson.loads((tmp_path / "saved.json").read_bytes())["sustained"]["plain-token"]
    assert 0 < found["seconds"] < 600
    assert 0 < found["per_s"] * found["seconds"] < 1_000


def test_each_rate_stands_beside_those_of_one_shard_and_of_anvil(tmp_path, monkeypatch):
    signed = SimpleNamespace(
        on_cluster=lambda shards, slaves: nullcontext(100 * shards + slaves),
        on_anvil=lambda _: nullcontext(7),
    )
    monkeypatch.setattr(sustained, "find_anvil", lambda: "anvil")
    monkeypatch.setattr(sustained, "_sign", lambda *_: signed)
    # anvil has used up the transactions early, which is no miss.
    monkeypatch.setattr(
        sustained, "measure", lambda rate, _: Sustained(min(rate, 60), rate, 1, 2, 3)
    )
    (table,) = results_of("sustained --load coin --load pay", tmp_path)["tables"]
    assert table["headings"][2:5] == ["committed/s", "one shard/s", "anvil/s"]
    assert table["rows"] == [
        [title, "60", "402", "101", "7", "1", "2", "3"]
        for title in ("transfers of a stablecoin", "payments (best case)")
    ]


@pytest.mark.processes
@pytest.mark.skipif(shutil.which("npm") is None, reason="anvil and the contracts come from npm")
@pytest.mark.parametrize("name", ["coin", "plain-token"])
def test_anvil_takes_the_same_load_whether_it_is_deployed_or_in_the_genesis_file(name):
    """The flood raises unless the transfers whose receipts it reads have left logs."""
    signed = SignedLoad(traffic_of(LOADS[name], 4, addresses(40)), count=40, backlog=10)
    with signed.on_anvil(find_anvil() or install_anvil()) as run:
        run.send(lambda: len(run.flood.blocks) == 2)
        assert sum(len(each.waits_s) for each in run.flood.blocks) >= 10
        assert run.node.call("web3_clientVersion").startswith("anvil")
