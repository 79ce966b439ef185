"""The `quarkparsec` command works where there is no checkout: it is built into an sdist, then a wheel, and installed.

The new environment borrows the dependencies of this one, so nothing is downloaded.
"""

import json
import re
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path
from typing import Final

import pytest
import requests
from click.testing import CliRunner

from cluster import ROOT
from cluster.commands.entry import SUBCOMMANDS, main
from quarkparsec.codec.quantities import data
from quarkparsec.runners.lua import deployable
from quarkparsec.versions import RELEASE
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.running_cluster import RunningCluster
from tests.wheel import build_wheel

pytestmark = pytest.mark.slow

PACKAGES: Final = ("cluster", "quarkparsec")
EXAMPLES: Final = sorted((ROOT / "scripts" / "examples").glob("*.lua"))
FOR_READERS: Final = re.compile(r"__pycache__|\.egg-info/|^cluster/deploy/")
"""The files that a package may leave out."""


def run(folder: Path, *command: str | Path, status: int = 0) -> str:
    """What a command prints, in one line."""
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == status, done.stdout + done.stderr
    return " ".join((done.stdout + done.stderr).split())


@pytest.fixture(scope="module")
def command(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The installed command. It is built only from the files that the Dockerfile gets."""
    home = tmp_path_factory.mktemp("installed")
    wheel = build_wheel(home)
    pip, offline = (sys.executable, "-m", "pip"), ("--no-deps", "--no-index", "--no-cache-dir")
    venv.create(home, symlinks=True)
    run(home, *pip, "--python", home, "install", *offline, "--no-compile", wheel)
    (library(home) / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    return home / "bin" / "quarkparsec"


def library(home: Path) -> Path:
    return next(home.glob("lib/*/site-packages"))


def files(folder: Path) -> set[str]:
    paths = (path for name in PACKAGES for path in (folder / name).rglob("*") if path.is_file())
    names = (str(path.relative_to(folder)) for path in paths)
    return {name for name in names if not FOR_READERS.search(name)}


def test_the_package_has_every_file_of_the_node(command: Path) -> None:
    chains = {f"cluster/genesis/{path.name}" for path in (ROOT / "genesis").glob("*.json")}
    examples = {f"cluster/examples/{path.name}" for path in EXAMPLES}
    assert files(library(command.parent.parent)) == files(ROOT) | chains | examples


def test_the_command_and_the_package_have_one_version(command: Path, tmp_path: Path) -> None:
    assert run(tmp_path, command, "--version") == f"quarkparsec {RELEASE}"
    assert (library(command.parent.parent) / f"quarkparsec-{RELEASE}.dist-info").exists()


def test_help_and_errors_name_commands_that_are_installed(command: Path, tmp_path: Path) -> None:
    program = "from cluster.commands.entry import *\n"
    program += "for name in SUBCOMMANDS: main([name, '--help'], standalone_mode=False)"
    said = run(tmp_path, command.with_name("python"), "-c", program)
    assert "quarkparsec rebalance" in said
    assert not re.findall(r"\S+\.py\b", said)
    said = run(tmp_path, command, "status", "--url", "http://127.0.0.1:1", status=2)
    assert said.endswith(
        "start it with quarkparsec run, or with quarkparsec run-host on each of several hosts"
    )


def test_the_examples_can_be_listed_and_compiled(command: Path, tmp_path: Path) -> None:
    listed = run(tmp_path, command, "compile-lua", "--list-examples").split()
    places = dict(zip(listed[::2], map(Path, listed[1::2]), strict=True))
    assert list(places) == [path.stem for path in EXAMPLES]
    assert places["token"].is_relative_to(command.parent.parent)
    compiled = json.loads(run(tmp_path, command, "compile-lua", "--example", "token"))
    assert compiled["bytecode"] == data(
        deployable((ROOT / "scripts/examples/token.lua").read_bytes())
    )


@pytest.mark.processes
def test_the_load_test_deploys_its_token_and_pays_with_it(command: Path, tmp_path: Path) -> None:
    flags = "--kind erc20 --transactions 40 --senders 8 --probes 0 --cross-shard 50 --json"
    with RunningCluster(tmp_path / "data", installed=command) as cluster:
        said = run(tmp_path, command, "loadtest", "--url", cluster.url, *flags.split())
    report = json.loads(said)
    assert (report["committed"], report["flawless"]) == (40, True)
    assert "excepthook" not in run(tmp_path, command, "audit", "--all", "--data-dir", "data")


@pytest.mark.processes
def test_a_chain_runs_beside_other_packages_of_our_names_and_its_advice_works(
    command: Path, tmp_path: Path
) -> None:
    for name in PACKAGES:
        (tmp_path / name).mkdir()
        (tmp_path / name / "__init__.py").write_text("raise SystemExit('the wrong package')")
    with RunningCluster(tmp_path / "data", "--genesis", "testnet", installed=command) as cluster:
        assert int(cluster.rpc("eth_chainId"), 16) == 20804
        settings = requests.get(f"{cluster.url}/page/settings.json", timeout=PATIENCE_S).json()
        assert settings["reshardCommand"] == "quarkparsec reshard"
        returns_seven = {"data": "0x60075f5360015ff3"}  # runs in a sandbox, which is a process
        assert cluster.rpc("eth_call", returns_seven, "latest") == "0x07"
        (cluster.data_dir / "slave-0" / "shard-0002").rename(tmp_path / "lost")
        console = tmp_path / "launcher.log"
        advice = wait_for(
            lambda: re.search(r"repair it with (.+ --data-dir .+)\n", console.read_text()),
            "there is no advice",
        )
        program, *arguments = advice[1].split()
        assert program == "quarkparsec"
        run(tmp_path / "cluster", command, *arguments)
        wait_for(lambda: "shard 2: working again" in console.read_text(), "it isn't repaired")


def test_every_script_of_the_node_is_a_subcommand() -> None:
    rpc_ports = {
        path.stem.replace("run_cluster", "run").replace("_", "-"): f"{module}:main"
        for path in (ROOT / "scripts").glob("*.py")
        for module in re.findall(r"from (cluster\S+) import main", path.read_text())
    }
    without_script = "log", "pause", "rewind", "confirm-clock"  # scripts/quarkparsec runs these
    without_script += "new-token", "withdraw-token", "replace-secrets", "add-key", "autopilot"
    without_script += "completion", "settings", "spread", "change-replicas"
    assert rpc_ports == {
        name: it for name, it in SUBCOMMANDS.items() if name not in without_script
    }


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ([], "is not empty and not the data directory"),
        (["--dev", "--replicas", "3"], "a development chain has one replica"),
        (["staus"], "No such command"),
        (["--data-dir", "other", "status"], "the command comes first"),
        (["-h"], "new-genesis"),
    ],
)
def test_only_a_command_line_without_a_command_reaches_the_launcher(
    arguments: list[str], words: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "data" / "photos").mkdir(parents=True)
    assert words in CliRunner().invoke(main, arguments).output


def test_a_run_of_pytest_without_the_fixtures_loads_nothing_of_the_node(
    command: Path, tmp_path: Path
) -> None:
    (tmp_path / "test_it.py").write_text(
        "import sys\n"
        "def test_it():\n"
        "    ours = {each for each in sys.modules if each.startswith(('cluster', 'quarkparsec'))}\n"
        "    assert ours == {'quarkparsec_entry', 'quarkparsec_entry.pytest_plugin'}\n"
    )
    assert "1 passed" in run(
        tmp_path, command.with_name("python"), "-m", "pytest", "--assert=plain"
    )


@pytest.mark.parametrize(
    "start", [("-m", "pytest"), ("-P", "-m", "pytest")], ids=["cwd", "rootdir"]
)
def test_a_users_own_module_named_cluster_breaks_only_our_fixtures_which_say_why(
    command: Path, tmp_path: Path, start: tuple[str, ...]
) -> None:
    (tmp_path / "cluster.py").write_text("OWN = True")
    (tmp_path / "test_it.py").write_text(
        "import cluster\ndef test_own(): assert cluster.OWN\ndef test_ours(quarkparsec_chain): ..."
    )
    said = run(tmp_path, command.with_name("python"), *start, "--assert=plain", status=1)
    assert "1 passed, 1 error" in said
    assert f"but {tmp_path / 'cluster.py'} has that name and comes first" in said


@pytest.mark.parametrize("is_removed", [False, True])
def test_the_command_names_a_package_that_has_overwritten_ours(
    command: Path, tmp_path: Path, is_removed: bool
) -> None:
    """pip merges two packages of one name, and later removes the file that they share."""
    ours = library(command.parent.parent) / "cluster" / "__init__.py"
    kept = ours.rename(tmp_path / "kept")
    try:
        if not is_removed:
            ours.write_text("OWN = True")
        said = run(tmp_path, command, "--version", status=2)
    finally:
        kept.replace(ours)
    assert said.startswith("Error: another package named `cluster` has overwritten")
