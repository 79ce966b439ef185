"""The model runs the node's own processes. Its rates depend on CPU times, so only its counts are judged."""

from __future__ import annotations

import os
import shutil

import pytest
from benchmarks.command import main
from benchmarks.ordinary.loads import LOADS
from benchmarks.scale import chart, command
from benchmarks.scale.check import Checked
from benchmarks.scale.running import run_all
from benchmarks.scale.setting import Modelled, Setting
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
    monkeypatch.setattr(command, "CASES", [("ether", 1), ("ether", 2)])
    cores = os.sched_getaffinity(0)
    saved = results_of(f"scale --load ether --slaves 1 {SMALL} --min-epoch-ms 20", tmp_path)
    one, two = saved["check"]
    (shown,) = saved["scale"]
    assert shown["is_scaled"]
    assert one["model_per_s"] == shown["per_s"], "what is checked is what is charted"
    assert two["setting"]["slaves"] == 2, "a case that isn't shown is modelled for the check"
    assert all(each["real_per_s"] > 0 and each["real_cpu_us"] > 0 for each in (one, two))
    assert os.sched_getaffinity(0) == cores


@pytest.mark.processes
def test_a_run_that_fails_says_why():
    with pytest.raises(Unavailable, match=r"(?s)of gold on 1 slaves failed.*KeyError"):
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


def test_the_table_compares_with_one_shard_and_with_linear_growth(asked, tmp_path):
    saved = results_of(
        "scale --load pairs --slaves 4 --slaves 1 --backlog 50 --no-check", tmp_path
    )
    assert [row[1:10] for row in saved["tables"][0]["rows"]] == [
        ["1", "1,000", "1.00", "0.20", "100%", "0", "1.00", "40%", "60%"],
        ["4", "1,300", "1.30", "0.26", "32%", "0", "1.00", "40%", "60%"],
    ]
    assert [each.backlog for each in asked] == [50, 200]


def test_a_spread_variant_is_compared_with_one_shard_that_spreads_nothing(tmp_path, monkeypatch):
    rates = {("coin", 1): 1_000, ("coin-spread", 1): 800, ("coin-spread", 4): 3_000}
    found = Modelled(0, 5, 1, {"master": [0.1], "slave": [0.5]}, [], False, {})
    monkeypatch.setattr(
        command, "run_all", lambda some, *_: [found._replace(per_s=rates[one[:2]]) for one in some]
    )
    options = f"--load coin-spread --slaves 1 --slaves 4 --no-check --chart '{tmp_path}/a.svg'"
    _, spread = results_of(f"scale {options}", tmp_path)["tables"]
    assert [row[3:5] for row in spread["rows"]] == [["0.80", "0.40"], ["3.00", "1.50"]]


def test_the_backlog_suits_spreading_the_pace_and_a_single_txpool():
    assert LOADS["coin-spread"].backlog_for(16) == 2 * 14 * 1_100
    assert LOADS["coin-spread"].backlog_for(16, min_epoch_ms=250) == 14 * 1_100
    assert LOADS["payroll-spread"].backlog_for(64) < 16_384


def test_replicas_need_as_many_slaves_but_one_slave_alone_has_none(asked, tmp_path):
    results_of("scale --load coin --slaves 1 --slaves 4 --replicas 3 --no-check", tmp_path)
    assert [each.replicas for each in asked] == [1, 3]
    done = CliRunner().invoke(main, "scale --slaves 2 --replicas 3")
    assert (done.exit_code, "need as many slaves" in done.output) == (2, True)


@pytest.mark.processes
def test_three_replicas_make_a_payment_wait_for_further_round_trips():
    single = Setting("ether", 4, 20, 20, 2, 4, round_trip_ms=50, min_epoch_ms=0)
    one, three = run_all([single, single._replace(replicas=3)], jobs=1)
    assert three.wait_ms > one.wait_ms + 100


def test_without_one_shard_alone_nothing_is_compared_with_it(asked, tmp_path):
    saved = results_of("scale --load pairs --slaves 4 --no-check", tmp_path)
    assert [row[1:5] for row in saved["tables"][0]["rows"]] == [["4", "1,300", "", ""]]


def test_dapps_come_first_and_best_cases_are_called_so(asked, tmp_path):
    options = f"--load pairs --load mint --no-check --chart '{tmp_path}/a.svg'"
    dapps, best = results_of(f"scale {options}", tmp_path)["tables"]
    mint, pairs = LOADS["mint"].title, LOADS["pairs"].title
    assert [{row[0] for row in each["rows"]} for each in (dapps, best)] == [{mint}, {pairs}]
    assert ["best case" in each["title"] for each in (dapps, best)] == [False, True]
    picture = (tmp_path / "a.svg").read_text()
    assert picture.index(f">{mint}<") < picture.index(f">{pairs} (best case)<")


def test_the_chart_divides_each_load_by_its_own_rate_on_one_shard(tmp_path, monkeypatch):
    figures = []
    monkeypatch.setattr(chart, "save_chart", lambda figure, _: figures.append(figure))
    chart.draw({"coin": {1: 2_000, 4: 3_000}, "mint": {1: 500, 4: 400}}, tmp_path / "a.svg")
    lines = figures[0].axes[0].lines[:3]
    assert [list(each.get_ydata()) for each in lines] == [[1, 1.5], [1, 0.8], [1, 4]]


def test_a_small_cluster_has_two_blocks_of_a_dapp_waiting_for_each_shard(asked, tmp_path):
    results_of("scale --load coin --load token --no-check", tmp_path)
    assert [each.backlog for each in asked] == [
        *(3_300, 5_500, 8_800, 30_800),
        *(2_700, 1_800, 3_600, 14_400),
    ]


def test_the_errors_are_those_of_the_charted_rates_and_of_their_multiples(
    asked, tmp_path, monkeypatch
):
    def check(setting, modelled):
        real_per_s, model_us, real_us = {1: (500, 400, 800), 2: (440, 600, 1_600)}[setting.slaves]
        return Checked(setting, modelled.per_s, real_per_s, model_us, real_us)

    monkeypatch.setattr(command, "CASES", [("coin", 1), ("coin", 2)])
    monkeypatch.setattr(command, "check", check)
    _, rates, multiples = results_of("scale --load coin", tmp_path)["tables"]
    assert [row[1:] for row in rates["rows"]] == [
        ["1", "1,000", "500", "+100%"],
        ["2", "1,100", "440", "+150%"],
    ]
    assert [row[3:] for row in multiples["rows"]] == [
        ["1.10", "0.88", "+25%"],
        ["1.50", "2.00", "-25%"],
    ]
    assert len(asked) == 4, "the check has needed no further run of the model"


def test_users_who_send_twice_are_a_miss(asked):
    done = CliRunner().invoke(main, "scale --load pay --slaves 1 --users 1 --no-check")
    assert (done.exit_code, "have sent twice" in done.output) == (1, True)


def test_the_users_of_a_dapp_may_come_back(asked):
    done = CliRunner().invoke(main, "scale --load coin --slaves 1 --users 1 --no-check")
    assert done.exit_code == 0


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
