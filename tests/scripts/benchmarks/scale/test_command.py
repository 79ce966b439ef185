"""The model runs the node's own processes. Its rates depend on CPU times, so only its counts are judged."""

from __future__ import annotations

import os
import shutil

import pytest
from benchmarks.command import main
from benchmarks.scale import command
from benchmarks.scale.model import Modelled, Setting
from benchmarks.scale.running import run_all
from benchmarks.scale.virtual_cluster import totals_of
from click.testing import CliRunner

from quarkparsec.errors import Unavailable
from tests.scripts.benchmarks.small_run import results_of

SMALL = "--backlog 150 --warm 2 --epochs 4"


@pytest.mark.processes
@pytest.mark.skipif(shutil.which("npm") is None, reason="Uniswap's contracts come from npm")
def test_a_mix_is_committed_on_one_slave_and_on_two_distant_ones(tmp_path):
    options = f"--load mix --slaves 1 --slaves 2 --round-trip-ms 50 --chart '{tmp_path}/a.svg'"
    one, two = results_of(f"scale {options} {SMALL} --no-check", tmp_path)["scale"]
    for each in one, two:
        assert len(each["blocks"]) == 6
        assert 0 < max(each["blocks"]) <= each["backlog"]
        assert [len(own) for own in each["busy"].values()] == [1, each["slaves"], each["slaves"]]
        assert all(0 < share < 1 for share in each["busy"]["slave"])
        assert each["wait_ms"] > 100, "an epoch takes several round trips of virtual time"
    assert one["runs"] == pytest.approx(1), "one shard alone repeats nothing"
    tickets = 'quarkparsec_transactions_total lane="tickets"'
    assert [tickets in each["metrics"] for each in (one, two)] == [False, True]
    assert "A model" in (tmp_path / "a.svg").read_text()


@pytest.mark.processes
@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="the check needs two cores")
def test_the_model_is_checked_against_real_processes(tmp_path, monkeypatch):
    monkeypatch.setattr(command, "CASES", [("pay", 1)])
    cores = os.sched_getaffinity(0)
    saved = results_of(f"scale --load pay --slaves 1 {SMALL}", tmp_path)
    (checked,) = saved["check"]
    assert not checked["setting"]["is_scaled"]
    error = checked["model_per_s"] / checked["real_per_s"] - 1
    assert saved["tables"][1]["rows"][0][-1] == f"{error:+.0%}"
    assert os.sched_getaffinity(0) == cores


@pytest.mark.processes
def test_a_run_that_fails_says_why():
    with pytest.raises(Unavailable, match=r"(?s)of gold on 1 slaves has failed.*KeyError"):
        run_all([Setting("gold", 1, 10, 10, 1, 1, 0)], jobs=1)


@pytest.fixture
def asked(monkeypatch):
    """The settings of a model in which each slave adds 100 a second to 900, and only one user is too few."""
    settings = []

    def run_all(some, *_):
        settings.extend(some)
        busy = {"master": [0.1], "slave": [0.2, 0.6]}
        return [
            Modelled(900 + 100 * one.slaves, 5, 1, busy, [], one.users == 1, {}) for one in some
        ]

    monkeypatch.setattr(command, "run_all", run_all)
    return settings


def test_the_table_compares_with_linear_growth(asked, tmp_path):
    saved = results_of(
        "scale --load pairs --slaves 4 --slaves 1 --backlog 50 --no-check", tmp_path
    )
    assert [row[1:7] for row in saved["tables"][0]["rows"]] == [
        ["1", "1,000", "100%", "1.00", "40%", "60%"],
        ["4", "1,300", "32%", "1.00", "40%", "60%"],
    ]
    assert [each.backlog for each in asked] == [50, 200]


def test_without_one_shard_alone_nothing_is_compared_with_linear_growth(asked, tmp_path):
    saved = results_of("scale --load pairs --slaves 4 --no-check", tmp_path)
    assert [row[1:4] for row in saved["tables"][0]["rows"]] == [["4", "1,300", ""]]


def test_users_who_send_twice_are_a_miss(asked):
    done = CliRunner().invoke(main, "scale --load pay --slaves 1 --users 1 --no-check")
    assert (done.exit_code, "have sent twice" in done.output) == (1, True)


@pytest.mark.parametrize(
    ("words", "runs"),
    [
        ("routers --rounds 2 --transactions 1280 --only v2", [("pairs", 1), ("pairs", 8)]),
        ("spread --slaves 4 --transactions 1000", [("plain-token", 4), ("token", 4)]),
    ],
)
def test_the_commands_that_it_has_replaced_still_answer(asked, tmp_path, words, runs):
    saved = results_of(words, tmp_path)
    assert [(each["load"], each["slaves"]) for each in saved["scale"]] == runs


def test_metrics_are_summed_over_processes_and_shards():
    text = """# HELP quarkparsec_a_total Things in total
quarkparsec_a_total{process="slave-0",lane="x"} 2
quarkparsec_a_total{process="slave-1",lane="x"} 3
quarkparsec_b_sum{process="slave-1",shard="1"} 0.5
quarkparsec_gauge 7
"""
    assert totals_of(text) == {'quarkparsec_a_total lane="x"': 5, "quarkparsec_b_sum": 0.5}
