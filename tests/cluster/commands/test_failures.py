"""A command that fails changes nothing: neither when it refuses, early or late, nor when the disk is full."""

import errno
import json
import os
import shutil
import socket
from functools import cache
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cluster.commands.entry import SUBCOMMANDS, main
from cluster.configuration.cluster_file import load_config, save_config
from cluster.disk import data_lock
from cluster.disk.checkpoint import is_database
from cluster.local import launcher
from cluster.local.directory.layout import DataDirectory
from quarkparsec.errors import Unavailable
from tests.cluster.devnet import DEVNET, ORDINARY
from tests.cluster.free_port import free_cluster_port, free_port
from tests.patience import wait_for
from tests.releases.stored import files_of, rows_of, unpack
from tests.system.processes.failover import leader
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.slow

BOB = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
NEW_GENESIS = f"new-genesis --chain-id 5000 --faucet --fund {BOB}=1"
NEW_CLUSTER = "new-cluster --genesis devnet --data-dir new/data 127.0.0.1 127.0.0.2 127.0.0.3"
RUN, RUN_NEW = "run --port {free} --admin-port 0", "run --data-dir new/data --admin-port 0"

REFUSALS = {
    f"{RUN_NEW} --port {{taken}}": "already in use",
    f"{RUN_NEW} --port 0 --slaves 5": "4 shards over 5 slaves",
    f"{RUN_NEW} --port 0 --genesis broken.json": "isn't JSON",
    f"{RUN_NEW} --port 0 --genesis keyed.json": "must be a private key",
    f"{RUN_NEW} --port {{below_taken}} --clusters 2": "already in use",
    f"{RUN_NEW} --port 65530 --clusters 2": "above 65535",
    f"{RUN_NEW} --port 0 --follow {{nobody}} --genesis nameless.json": "--trust",
    "run --data-dir empty --port {taken}": "already in use",
    "run --data-dir old --port {taken}": "already in use",
    "run --port {taken} --keep-blocks 1h --gateways 2 --no-page": "already in use",
    "run --port {taken} --genesis slower.json": "already in use",
    "run --port {taken} --replicas 3": "already in use|etcd",
    "run --port {taken} --follow {nobody}": "already in use",
    "run --port {inner} --admin-port 0": "both have port",
    "run --port {free} --admin-port {taken}": "already in use",
    f"{RUN} --genesis slower.json --slaves 7": "start it without --slaves",
    f"{RUN} --genesis nameless.json": "holds another chain",
    f"{RUN} --dev": "start it without --dev",
    f"{RUN} --anchor 0x{'11' * 32}": "--anchor needs --follow",
    f"{RUN} --keep-blocks soon": "soon",
    "run --port {below_taken} --admin-port 0 --clusters 2 --no-page": "already in use",
    "run --clean --port {taken}": "already in use",
    "run --clean --port {below_taken} --admin-port 0 --clusters 2": "already in use",
    f"{RUN} --clean --genesis broken.json": "isn't JSON",
    f"{RUN} --clean --genesis missing.json": "missing.json",
    f"{RUN} --clean --genesis keyed.json": "must be a private key",
    f"{RUN} --clean --shards 3": "power of two",
    f"{RUN} --clean --slaves 5": "4 shards over 5 slaves",
    f"{RUN} --clean --sync snap": "--sync need --follow",
    "run --data-dir three --port {taken} --replicas 1": "already in use",
    "run-slave --name slave-9 --port {inner}": "both have port",
    "run-slave --name slave-9 --port {taken}": "can't listen",
    "run-slave --name master-0": "its own name",
    "run-slave --name a/b": "a slave's name",
    "run-slave --name slave-9 --data-dir empty": "not the data directory",
    "run-host --data-dir empty": "not the data directory",
    f"{NEW_CLUSTER} --admin-port 18545 --replicas 1": "both have port",
    f"{NEW_CLUSTER} --replicas 5": "at least 5 hosts",
    f"{NEW_CLUSTER} --keep-blocks soon": "soon",
    f"{NEW_CLUSTER} --genesis keyed.json": "must be a private key",
    f"{NEW_CLUSTER} --data-dir data": "already exists",
    "new-cluster --genesis devnet --data-dir new/data a,b c d": "nor a host's name",
    f"{NEW_CLUSTER} --bundle whole": "already exists",
    f"{NEW_CLUSTER} --bundle nowhere/cluster.tgz": "nowhere",
    "run-host --data-dir new/data --bundle missing.tgz": "missing.tgz",
    "run-host --data-dir new/data --bundle slower.json": "chmod 600|not a cluster's bundle",
    "run-host --host 127.0.0.1": "requires --replace",
    "run-host --join --replace 127.0.0.2": "either --join or --replace",
    "run-host --slaves 2": "requires --join",
    "run-host --join --zone a=b": "not a valid zone name",
    "retire-host 127.0.0.1": "cannot connect",
    "change-replicas 5": "on one machine",
    "run-host --replace 127.0.0.2": "no replicas",
    f"{NEW_GENESIS} --output slower.json": "exists",
    f"{NEW_GENESIS} --output new/chain.json": "new",
    f"{NEW_GENESIS} --output chain.json --shards 3": "power of two",
    "export-genesis --output slower.json": "already exists",
    "export-genesis --output chain.json --block 99999": "99",
    "backup slower.json": "already exists",
    "backup data/backup": "would be lost with it",
    "backup --verify torn": "torn",
    "restore torn --data-dir new/data": "torn",
    "restore torn --data-dir empty": "torn",
    "restore whole --data-dir new/data --slaves 60": "over 60 slaves",
    "restore whole": "replaces nothing",
    "repair --shard 99": "no shard 99",
    "repair --shard 0 --backup torn": "torn",
    "rewind 99999 --data-dir follower": "99",
    "rewind 1": "two histories",
    "handover {nobody}": "which chain",
    "handover --resume": "cannot connect",
    "change-rules --producer new": "cannot connect",
    "add-key member --new": "while its cluster runs",
    "add-key producer --file keyed.producer.key": "must be a private key",
    f"add-key producer --external-signer.url {{nobody}} --external-signer.address {BOB}": "gives no signature",
    "confirm-clock": "cannot connect",
    "pause": "cannot connect",
    "reshard --shards 16": "cannot connect",
    "rebalance --yes --remove slave-1": "cannot connect",
    f"spread 0x{'70' * 20}": "needs a running cluster",
    "spread --exempt": "name the contract",
    "autopilot on": "cannot connect",
    "autopilot --max-shards 6": "power of two",
    "autopilot --replace-after 5": "write it as",
    f"{RUN} --rpc-http-authentication-jwt-public-key-file broken.json": "no public key",
    "new-token ann --expires-in soon": "must be a time",
    "withdraw-token a.b.c": "nothing was withdrawn",
    "replace-secrets add broken.json": "is damaged",
    "compile-lua broken.json": "broken.json",
}
"""Command lines beside a stopped cluster in `data`, with words of their errors."""

WHILE_IT_RUNS = {
    "run-slave --name slave-9 --port {inner}": "both have port",
    "run-slave --name slave-9 --port {taken}": "can't listen",
    "run-slave --name secret --start-timeout-s 1": "can't connect",
    "change-rules --producer new --at-block 1": "too soon",
    "reshard --shards 6": "power of two",
    "rebalance --yes --remove slave-0": "slave",
    "repair --shard 0": "needs no repair",
    "rewind 0": "in use",
    "run --clean --port 0": "in use",
    "run-host": "in use",
}

WRITERS = (
    f"{RUN_NEW} --port {{free}} --clusters 2",
    f"{RUN} --genesis slower.json --keep-blocks 1h --follow {{nobody}}",
    f"{NEW_GENESIS} --output chain.json",
    f"{NEW_CLUSTER} --bundle cluster.tgz",
    "export-genesis --output chain.json",
    "rewind 15 --data-dir follower",
    f"{NEW_CLUSTER} --rpc-http-authentication-enabled",
    "new-token ann",
    "withdraw-token --user ann",
)

READERS = {"status", "send", "loadtest", "verify", "audit", "log", "completion", "settings"}
"""Commands that write no file of their own. `log` works on etcd (tests/cluster/master/test_standby.py)."""


@cache
def rows(files):
    with TemporaryDirectory() as copy:
        for name, each in files:
            Path(copy, name).write_bytes(each)
        return dict(rows_of(Path(copy)).scan(b"", b"\xff"))


def contents(folder, *, is_running=False):
    """Everything below a folder. A database that is opened gets other files, so its rows count."""
    found = {}
    for path in folder.iterdir():
        is_scratch = path.name in ("logs", "run") or path.name.startswith("lock")
        if is_scratch and (folder / "cluster.json").exists():
            continue
        if is_database(path):
            found[path.name] = is_running or rows(tuple(files_of(path).items()))
        elif path.is_dir():
            found[path.name] = contents(path, is_running=is_running)
        else:
            is_live = is_running and path.name == "topology"
            found[path.name] = is_live or (path.read_bytes(), path.stat().st_mode)
    return found


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    folder, other = tmp_path_factory.mktemp("template"), tmp_path_factory.mktemp("other")
    shutil.move(unpack("edd686b", other), folder / "data")
    shutil.move(unpack("ef427d0", other), folder / "follower")
    config = load_config(folder / "follower/cluster.json")
    save_config(folder / "follower/cluster.json", replace(config, follow=("http://127.0.0.1:1",)))
    (folder / "follower/producer.key").unlink(missing_ok=True)
    shutil.move(unpack("505ee70", other), folder / "old")
    DataDirectory(folder / "three").prepare(ORDINARY._replace(replicas=3, slaves=3))
    made = CliRunner().invoke(main, f"backup {folder}/whole --data-dir {folder}/data".split())
    assert made.exit_code == 0, made.output
    (folder / "torn").write_bytes((folder / "whole").read_bytes()[:-1_000])
    (folder / "empty").mkdir()
    (folder / "broken.json").write_text("{")
    own, devnet = (json.loads(each.read_text()) for each in (folder / "data/genesis.json", DEVNET))
    (folder / "slower.json").write_text(json.dumps(own | {"heartbeat_ms": 77_000}))
    (folder / "keyed.json").write_text(json.dumps(devnet))
    (folder / "keyed.producer.key").write_text("no key")
    del devnet["producer"]
    (folder / "nameless.json").write_text(json.dumps(devnet))
    return folder


@pytest.fixture
def invoke(tmp_path, monkeypatch):
    """Runs a command line in a folder whose `data` is the data directory."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(data_lock, "LOCK_RELEASE_MS", 0)
    with socket.create_server(("127.0.0.1", free_port())) as server:
        taken = server.getsockname()[1]
        ports = {"taken": taken, "below_taken": taken - 10, "free": free_cluster_port()}

        def invoke(line):
            inner = load_config(tmp_path / "data" / "cluster.json").masters[0].port
            filled = line.format(**ports, inner=inner, nobody=f"http://127.0.0.1:{free_port()}")
            return CliRunner().invoke(main, filled.split(), catch_exceptions=False)

        yield invoke


@pytest.fixture
def stopped(template, tmp_path, monkeypatch):
    """A copy of the files. The launcher starts no process, and the cluster's ports are this test's."""

    async def run(*_, **__):
        pass

    shutil.copytree(template, tmp_path, dirs_exist_ok=True)
    path = tmp_path / "data" / "cluster.json"
    config = json.loads(path.read_text())
    gateways = config["gateways"]
    for each in (*config["masters"], *config["slaves"], *gateways, gateways[0]["admin"]):
        each["port"] = free_port()
    path.write_text(json.dumps(config))
    monkeypatch.setattr(launcher, "run", run)
    return tmp_path


def is_refused(result, words):
    return result.exit_code and any(each in result.output for each in words.split("|"))


def test_every_command_that_writes_is_tried():
    assert {line.split()[0] for line in REFUSALS} == set(SUBCOMMANDS) - READERS


@pytest.mark.parametrize(("line", "words"), REFUSALS.items(), ids=list(REFUSALS))
def test_a_refusal_changes_nothing(line, words, stopped, invoke):
    before, result = contents(stopped), invoke(line)
    assert is_refused(result, words), result.output
    assert contents(stopped) == before


@pytest.mark.parametrize("line", WRITERS)
def test_a_disk_that_fills_up_at_any_file_changes_nothing(line, stopped, invoke, monkeypatch):
    before, open_file = contents(stopped), os.open

    def fill_up(path, *arguments, **options):
        if str(path).endswith(".new") and next(files) == failing:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return open_file(path, *arguments, **options)

    for failing in count():
        files = count()
        with monkeypatch.context() as patch:
            patch.setattr(os, "open", fill_up)
            result = invoke(line)
        if not result.exit_code:
            break
        assert next(files) > failing, result.output
        assert contents(stopped) == before, f"file {failing}: {result.output}"
    assert failing
    assert contents(stopped) != before


def test_a_cluster_that_does_not_come_up_gets_its_settings_back(stopped, invoke, monkeypatch):
    async def run(*_, **__):
        assert load_config(stopped / "data" / "cluster.json").retention
        raise Unavailable("no answer")

    monkeypatch.setattr(launcher, "run", run)
    before = contents(stopped)
    assert is_refused(invoke(f"{RUN} --genesis slower.json --keep-blocks 1h"), "no answer")
    assert contents(stopped) == before


def test_a_repair_that_cannot_finish_puts_the_damaged_database_back(stopped, invoke, monkeypatch):
    rename = os.replace

    def across_disks(path, target):
        if os.path.basename(path) == "made":
            raise OSError(errno.EXDEV, os.strerror(errno.EXDEV))
        rename(path, target)

    monkeypatch.setattr(os, "replace", across_disks)
    before = contents(stopped)
    assert is_refused(invoke("repair --shard 0"), os.strerror(errno.EXDEV))
    assert contents(stopped) == before


def test_a_repair_takes_a_free_number_for_the_damaged_database(stopped, invoke):
    (damaged,) = (stopped / "data").glob("*/shard-0000")
    shutil.copytree(damaged, f"{damaged}.damaged-2")
    for number in (1, 3):
        result = invoke("repair --shard 0")
        assert (result.exit_code, f"damaged-{number};" in result.output) == (0, True)


def test_a_migration_keeps_a_users_folder_of_its_name(stopped, invoke):
    (stopped / "old/migration").mkdir()
    (stopped / "old/migration/plan.txt").write_text("dear")
    before = contents(stopped)
    assert is_refused(invoke(f"{RUN} --data-dir old"), "holds plan.txt")
    assert contents(stopped) == before


@pytest.mark.processes
def test_a_running_cluster_outlives_refusals_and_a_spoilt_configuration(tmp_path, invoke):
    def state():
        status = Operator(cluster).request("admin_status")
        slaves = [each["name"] for each in status["slaves"]]
        return contents(cluster.data_dir, is_running=True), slaves, status["rules"]

    with RunningCluster(tmp_path / "data", "--shards", "1") as cluster:
        wait_for(lambda: state()[2]["since"] == "0x1", "block 1 doesn't set the rules")
        before = state()
        for line, words in WHILE_IT_RUNS.items():
            result = invoke(line)
            assert is_refused(result, words), (line, result.output)
            assert state() == before, line
        (cluster.data_dir / "cluster.json").write_text("{")
        for name in ("slave-0", "master-0"):
            cluster.kill(name)
        leader(cluster)
        said = (tmp_path / "launcher.log").read_text
        wait_for(lambda: "gets the last valid contents" in said(), "nobody warns")
    cluster.data_dir.joinpath("cluster.json").write_bytes(before[0]["cluster.json"][0])
    assert is_refused(invoke("run-slave --name slave-9 --start-timeout-s 1"), "cannot connect")
    assert contents(cluster.data_dir, is_running=True).keys() == {*before[0], "last-valid.json"}
    assert (cluster.data_dir / "cluster.json").read_bytes() == before[0]["cluster.json"][0]
