"""Which runs the options ask for, and when the command refuses their figures."""

import shutil

import orjson
import pytest
from benchmarks.command import main
from benchmarks.growth import command, running
from benchmarks.growth.counting import Counted
from benchmarks.growth.running import Run
from benchmarks.growth.setting import FREE_PACE_MS, ONE_SHARD
from click.testing import CliRunner

from quarkparsec.errors import Rejected
from tests.scripts.benchmarks.small_run import results_of, short_runs

USUAL = Counted(4, 4, 1_000, 2, 100, 1, 1, 100, 0, 0.5, 0.1, "")


@pytest.fixture
def bench(monkeypatch, tmp_path):
    """Runs the command with made-up runs on `cores`. Returns its status, its words, its tables, and the settings."""

    def bench(options, cores=2, change=lambda _: {}):
        settings, path = [], tmp_path / "results.json"

        def run_once(setting):
            settings.append(setting)
            counted = USUAL._replace(**{"per_s": 1_000 * setting.shape.slaves} | change(setting))
            return Run(setting, counted, True, [counted])

        for module in (command, running):
            monkeypatch.setattr(module, "run_once", run_once)
        monkeypatch.setattr(running, "usable_cores", lambda: cores)
        done = CliRunner().invoke(main, f"growth {options} --json '{path}'")
        tables = orjson.loads(path.read_bytes())["tables"] if path.exists() else []
        rows = [
            [dict(zip(own["headings"], row, strict=True)) for row in own["rows"]] for own in tables
        ]
        return done.exit_code, " ".join(done.output.split()), rows, settings

    return bench


def test_the_base_is_one_unspread_shard_that_runs_once_for_each_load_and_style(bench):
    status, _, (rows, check), settings = bench(
        "--slaves 4 --slaves 16 --style wallets --style batches"
    )
    assert status == 0
    columns = "load", "slaves", "gateways", "× one shard", "per core", "slowdown"
    assert [tuple(map(row.get, columns)) for row in rows[3:]] == [
        ("coin", "1", "1", "1.00", "500", "2"),
        ("coin-spread", "4", "2", "4.00", "2,000", "5"),
        ("coin-spread", "16", "8", "16.00", "8,000", "16"),
    ]
    assert [row["error"] for row in check] == ["", "+0%"]
    assert len(settings) == len(set(settings)) == 7


@pytest.mark.parametrize(("cores", "factors"), [(8, [1, 1]), (7, [1, 2, 2, 1])])
def test_time_is_true_with_a_core_for_each_process_and_the_client(bench, cores, factors):
    status, said, _, settings = bench("--slaves 4", cores)
    assert (status, [setting.factor for setting in settings]) == (0, factors)
    assert ("slowed" in said, "the check" in said) == (cores < 8, cores < 8)


def test_the_default_chain_is_compared_with_a_base_that_nothing_holds_back(bench):
    *_, (base, own) = bench("--load coin --slaves 1 --default-chain --no-check")
    assert (base.min_epoch_ms, base.gas_limit) == (FREE_PACE_MS, 2**26)
    assert (own.shape, own.min_epoch_ms, own.gas_limit) == (ONE_SHARD, None, None)


def test_few_cores_are_shared_by_what_the_launcher_chooses(bench):
    *_, settings = bench("--cores 1 --cores 6 --no-check", cores=64)
    assert [(*setting.shape[:4], setting.factor) for setting in settings] == [
        (1, 1, 1, 1, 2),
        (2, 4, 1, 1, 2),
        (1, 1, 1, None, 1),
        (4, 4, 3, 6, 2),
    ]


def test_a_baseline_has_a_base_of_its_own(bench, monkeypatch):
    def change(setting):
        return {"per_s": 500} if setting.commit and setting.shape == ONE_SHARD else {}

    monkeypatch.setattr(command, "archive_of", len)
    _, _, (rows,), _ = bench("--baseline abc --no-check", change=change)
    assert [(row["commit"], row["× one shard"]) for row in rows] == [
        ("", "1.00"),
        ("", "4.00"),
        ("abc", "1.00"),
        ("abc", "8.00"),
    ]


@pytest.mark.parametrize("rates", [(500, 2_000), (2_000, 500)])
def test_a_repeated_base_counts_with_its_faster_run(bench, rates):
    left = iter(rates)
    _, _, (rows,), settings = bench(
        "--repeat-base --no-check",
        change=lambda setting: {"per_s": next(left)} if setting.shape == ONE_SHARD else {},
    )
    assert [setting.shape.slaves for setting in settings] == [1, 4, 1]
    assert [(row["committed/s"], row["× one shard"]) for row in rows] == [
        ("2,000", "1.00"),
        ("4,000", "2.00"),
    ]


@pytest.mark.parametrize("field", ["machine_busy", "client_busy"])
@pytest.mark.parametrize(("busy", "status"), [(0.85, 0), (0.86, 1)])
def test_a_run_on_cores_that_were_too_busy_has_no_figure(bench, field, busy, status):
    def change(setting):
        return {field: busy} if setting.shape.slaves > 1 else {}

    found, said, (rows,), _ = bench("--slowdown 3 --no-check", change=change)
    assert (found, len(rows), "no figure, because" in said) == (status, 2 - status, bool(status))


def test_a_run_that_the_machine_could_not_carry_is_repeated_in_slower_time(bench):
    def change(setting):
        return {"machine_busy": 1.0 if setting.factor == 5 else 0.5}

    status, _, (rows,), _ = bench("--no-check", change=change)
    assert (status, rows[1]["slowdown"]) == (0, "8")


@pytest.mark.parametrize(("per_s", "status"), [(750, 0), (749, 1), (1_250, 0), (1_251, 1)])
def test_slowed_time_must_agree_with_true_time(bench, per_s, status):
    found, said, *_ = bench(
        "", change=lambda setting: {"per_s": per_s} if setting.factor == 2 else {}
    )
    assert (found, "slowed time is off" in said) == (status, bool(status))


@pytest.mark.parametrize(("busiest", "status"), [(0.85, 0), (0.84, 1)])
def test_a_base_that_is_partly_idle_is_no_fair_one(bench, busiest, status):
    found, said, *_ = bench("", change=lambda _: {"busiest": busiest})
    assert (found, "no fair base" in said) == (status, bool(status))


def test_a_failed_run_is_named_and_the_others_go_on(bench):
    def change(setting):
        if setting.shape.slaves == 2:
            raise Rejected("the txpool is full")
        return {}

    status, said, (rows,), _ = bench("--slaves 2 --slaves 4 --no-check", change=change)
    assert (status, [row["slaves"] for row in rows]) == (1, ["1", "4"])
    assert "coin-spread from batches on 2 slaves: the txpool is full" in said


@pytest.mark.parametrize(
    "options",
    ["--cores 4 --slowdown 1", "--slaves 2 --replicas 3", "--round-trip-ms 5 --followers 1"],
)
def test_options_that_contradict_each_other_are_refused_at_once(bench, options):
    status, said, _, settings = bench(options)
    assert (status, settings, options.split()[-2] in said) == (2, [], True)


@pytest.mark.processes
@pytest.mark.parametrize(
    "options", ["--style wallets --followers 1", "--style single", "--slaves 3 --replicas 3"]
)
def test_real_processes_commit_a_load_in_slowed_time(tmp_path, options):
    if "replicas" in options and shutil.which("etcd") is None:
        pytest.skip("needs etcd")
    slaves = "" if "--slaves" in options else "--slaves 2"
    with short_runs():
        words = f"growth --load ether {slaves} {options} --slowdown 3 --backlog 20 --seconds 1 --no-check"
        _, run = results_of(words, tmp_path)["runs"]
    assert run["counted"]["per_s"] > 0
    assert run["counted"]["seconds"] >= 1
    assert (run["counted"]["followers_per_s"] > 0) == ("followers" in options)


def test_an_unknown_baseline_is_refused_before_any_run(bench):
    status, said, _, settings = bench("--baseline no-such-commit")
    assert (status != 0, settings, "no-such-commit" in said or "needs git" in said) == (
        True,
        [],
        True,
    )


def test_a_base_whose_processes_fill_their_only_core_is_fair(bench):
    status, *_ = bench("--cores 1 --no-check", change=lambda _: {"busiest": 0.6, "cores": 1})
    assert status == 0


@pytest.mark.parametrize("name", ["", "missing/results.json"])
def test_results_that_could_not_be_saved_are_not_measured(tmp_path, name):
    done = CliRunner().invoke(main, ["growth", "--json", str(tmp_path / name)])
    assert (done.exit_code, "--json" in done.output) == (2, True)
