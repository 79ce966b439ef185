"""`quarkparsec settings` tells the value and the source of each setting, in any data directory, and no secret."""

import asyncio
import json

import pytest
from click.testing import CliRunner

from cluster.commands.entry import main
from cluster.commands.operating import run_slave
from cluster.disk.data_lock import DataLock
from cluster.hosts import running
from cluster.local.directory.layout import DataDirectory
from cluster.local.options.table import SETTINGS
from tests.cluster.free_port import free_cluster_port, free_port
from tests.cluster.local.options.starts import edit, start, written
from tests.patience import wait_for
from tests.releases.stored import files_of, unpack
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.slow


def said(folder, line, status=0, env=None):
    words = [*line.split(), "--data-dir", str(folder)]
    result = CliRunner().invoke(main, words, env=env, catch_exceptions=False)
    assert result.exit_code == status, result.output
    return result.output


def settings(folder, env=None):
    found = json.loads(said(folder, "settings --json", env=env))
    rows = {name: (it["value"], it["source"]) for name, it in found["settings"].items()}
    return rows | {"running": found["running"], "notes": "\n".join(found["notes"])}


def during(folder, flags="", env=None):
    """The settings while a launcher runs, as a shell without its variables sees them."""
    return start(folder, flags, lambda: settings(folder, dict.fromkeys(env or ())), env)


def test_a_flag_is_this_starts_and_then_remembered_or_gone(tmp_path):
    flags = "--keep-blocks 30d --log-level debug --min-epoch-ms 7"
    first = during(
        tmp_path, flags, {"QUARKPARSEC_HOST": "127.0.0.2", "QUARKPARSEC_ENGINE": "plain"}
    )
    later = settings(tmp_path), during(tmp_path), during(tmp_path)
    assert [each["running"] for each in (first, *later)] == [True, False, True, True]
    for name, at_first, afterwards in [
        ("keep-blocks", ("30d", "flag"), ("30d", "remembered")),
        ("log-level", ("debug", "flag"), ("info", "default")),
        ("min-epoch-ms", (7, "flag"), (20, "file")),
        ("host", ("127.0.0.2", "environment"), ("127.0.0.2", "remembered")),
        ("QUARKPARSEC_ENGINE", ("plain", "environment"), ("native", "default")),
        ("rpc.evmtimeout", ("2s", "default"), ("2s", "default")),
        ("rpc-http-authentication-jwt-algorithm", ("RS256", "default"), ("RS256", "default")),
    ]:
        assert [each[name] for each in (first, *later)] == [at_first, *[afterwards] * 3]
    assert SETTINGS.keys() - first.keys() == {"cores"}  # it leaves nothing in force
    assert "edited" not in first["notes"]


def test_a_stopped_cluster_shows_what_its_next_start_has(tmp_path):
    start(tmp_path, "--ws.api eth --trusted-proxies 127.0.0.1 --rpc-http-authentication-enabled")
    env = {"QUARKPARSEC_LOG_FORMAT": "json", "QUARKPARSEC_HOST": "127.0.0.2"}
    stopped, started = settings(tmp_path, env), during(tmp_path, env=env)
    assert {name for name in started if stopped[name] != started[name]} == {
        "running",
        "notes",
        "rpc-port",
        "admin-port",
    }
    assert stopped["rpc-port"] == (8545, "default")
    assert "needs that flag again" in stopped["notes"]
    assert [stopped[name][0] for name in ("http.api", "page", "client-budget")] == [
        ["eth"],
        False,
        100_000,
    ]


@pytest.mark.parametrize(("value", "note"), [("1d", "edited to 1d"), ("soon", "cluster.json")])
def test_an_edit_is_not_in_force_while_the_cluster_runs(tmp_path, value, note):
    found = start(
        tmp_path,
        "--keep-blocks 30d",
        lambda: edit(tmp_path, keep_blocks=value) or settings(tmp_path),
    )
    assert found["keep-blocks"] == ("30d", "flag")
    assert note in found["notes"]
    edit(tmp_path, keep_blocks="2d")
    assert settings(tmp_path)["keep-blocks"] == ("2d", "file")


def test_followers_keep_their_ports_and_show_no_secret(tmp_path):
    source, other = f"127.0.0.1:{free_port()}", tmp_path / "follower-1"
    flags = (
        f"--genesis devnet --follow http://ann:hush@{source}/hush?hush --clusters 2 --gateways 2"
    )

    def all_output():
        return "".join(
            said(it, f"settings {flag}") + (it / "run/start.json").read_text()
            for it in (tmp_path, other)
            for flag in ("", "--json")
        )

    text = start(tmp_path, f"{flags} --rpc-http-authentication-enabled", all_output) + all_output()
    token = written(other)["follow"][0].split("/")[-2]
    for secret in ("hush", token, (tmp_path / "jwt.hex").read_text().strip(), "PRIVATE"):
        assert secret not in text
    found = settings(tmp_path)
    assert found["follow"] == ([f"http://{source}"], "remembered")
    assert found["rpc-port"] == (written(tmp_path)["gateways"][0]["port"], "remembered")
    assert settings(other)["gateways"] == (1, "default")


def test_processes_without_a_record_have_unknown_flags(tmp_path):
    start(tmp_path, "--log-level debug --min-epoch-ms 7")
    with DataLock(tmp_path) as lock:
        lock.share()
        found = settings(tmp_path)
    assert (found["log-level"], found["min-epoch-ms"]) == ((None, "unknown"), (7, "flag"))


def test_a_damaged_record_stops_nothing_and_a_clean_start_deletes_it(tmp_path):
    start(tmp_path, "--no-page")
    (tmp_path / "run/start.json").write_text("{")
    assert settings(tmp_path)["page"] == during(tmp_path)["page"] == (False, "file")
    DataDirectory(tmp_path).clear()
    assert not (tmp_path / "run").exists()
    assert "not the data directory" in said(tmp_path, "settings", status=2)


def test_a_host_and_a_further_slave_show_their_own_flags(tmp_path, monkeypatch):
    folder, port, found = tmp_path / "data", free_cluster_port(), []

    async def look(*_):
        found.append(await asyncio.to_thread(settings, folder))

    monkeypatch.setattr(running, "run", look)
    monkeypatch.setattr(run_slave, "_run", look)
    ports = f"--rpc-port {port} --admin-port {port + 1}"
    said(folder, f"new-cluster 127.0.0.2=a 127.0.0.3=b --replicas 1 --genesis devnet {ports}")
    before = settings(folder, {"QUARKPARSEC_HOST": "127.0.0.9"})
    said(folder, "run-host --log-level debug")
    said(folder, "run-slave --name extra --host 127.0.0.4 --log-level error")
    host, slave = found
    for each in (before, host, slave, settings(folder)):
        assert (each["host"], each["rpc-port"]) == (("127.0.0.2", "file"), (port, "file"))
        assert (each["gateway-1.host"], each["zone"]) == (("127.0.0.3", "file"), ("a", "file"))
    assert (host["log-level"], slave["extra.log-level"]) == (("debug", "flag"), ("error", "flag"))


@pytest.mark.parametrize("name", ["505ee70", "edd686b", "dcadde9-dev", "0769842-members"])
def test_the_directory_of_an_earlier_release_is_only_read(tmp_path, name):
    def files():
        return {path: it for path, it in files_of(folder).items() if path.suffix != ".summary"}

    folder = unpack(name, tmp_path)
    before, found = files(), settings(folder)
    assert found["rules.gasLimit"][1] == ("file" if name == "505ee70" else "chain")
    assert ("data format 2" in found["notes"]) == (name == "505ee70")
    assert found["dev"] == (name.endswith("dev"), "chain")
    assert ("=0x" in said(folder, "settings")) == name.endswith("members")
    assert files() == before


@pytest.mark.processes
def test_what_commands_have_changed_comes_from_the_chain_also_after_a_stop(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    with (
        RunningCluster(first, "--shards", "1", "--max-shards", "2") as old,
        RunningCluster(second, "--follow", old.url) as new,
    ):
        assert settings(first)["max-shards"] == (2, "flag")
        for line in ("pause", "pause --resume"):
            assert str(second) in said(second, line)
            assert settings(second)["follow"] == ([old.url], "flag")
        for line in (
            "autopilot pause --max-shards 4",
            "change-rules --gas-limit 40000000",
            f"handover {new.url} --yes",
        ):
            said(first, line)
        wait_for(lambda: settings(first)["follow"][0], "the first cluster doesn't follow")
        while_running = settings(first), settings(second)
    assert [each["notes"] for each in while_running] == ["", ""]
    for former, present in (while_running, (settings(first), settings(second))):
        assert (former["follow"], present["follow"]) == (([new.url], "chain"), ([], "chain"))
        assert (former["max-shards"], former["autopilot.on"]) == ((4, "chain"), (False, "chain"))
        assert former["autopilot.replace-after"] == ("5m", "chain")
        assert former["autopilot.copy-rate"] == (64, "chain")
        assert former["rules.gasLimit"] == present["rules.gasLimit"] == (40_000_000, "chain")


def test_a_stopped_development_chain_says_that_it_needs_its_flag(tmp_path):
    start(tmp_path, "--dev")
    assert "`run` needs --dev again" in settings(tmp_path)["notes"]
    assert "A start with only --dev has these settings" in said(tmp_path, "settings")


def test_a_limit_that_was_lifted_says_why_it_is_not_0(tmp_path):
    start(tmp_path, "--rpc.gascap 0")
    (line,) = (
        it for it in said(tmp_path, "settings").splitlines() if "no limit" in it and "gas" in it
    )
    assert line.split(maxsplit=2) == [
        "rpc.gascap",
        "remembered",
        "1000000000000, which is as good as no limit",
    ]


def test_the_sync_is_that_of_the_first_start(tmp_path):
    assert during(tmp_path / "usual")["sync"] == ("full", "default")
    assert during(tmp_path / "named", "--sync full")["sync"] == ("full", "flag")
    assert (
        settings(tmp_path / "named")["sync"]
        == during(tmp_path / "named")["sync"]
        == ("full", "remembered")
    )
    earlier = unpack("edd686b", tmp_path)
    assert settings(earlier)["sync"] == (None, "unknown")
