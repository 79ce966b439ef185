"""A cluster is upgraded while it works, and data of another release is left alone.

The next release is a copy of this code with a higher protocol, a new field, a new notice and a new request.

QUARKPARSEC_UPGRADES sets how many of the nine processes are upgraded. The default is one of each kind.
"""

import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import pytest
from msgspec.structs import replace

from cluster.configuration.cluster_file import save_config
from cluster.disk.binding import plyvel
from cluster.local.directory.layout import DataDirectory
from cluster.runtime.exit_status import INCOMPATIBLE
from quarkparsec.versions import PROTOCOL, RELEASE
from tests.cluster.bus.peers import ELSEWHERE
from tests.cluster.devnet import ORDINARY
from tests.patience import wait_for
from tests.settings import amount
from tests.system.faults.rounds import Rounds
from tests.system.processes.mixed_cluster import MixedCluster, rows
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = pytest.mark.processes

UPGRADES: Final = amount("UPGRADES", 3)
NEXT: Final = "99.0.0"
REFUSAL: Final = f"has data format 99, from a newer release; release {RELEASE} reads only format"

CHANGES: Final = {
    "quarkparsec/versions.py": {
        f'"{RELEASE}"': f'"{NEXT}"',
        f"PROTOCOL: Final = {PROTOCOL}": f"PROTOCOL: Final = {PROTOCOL + 1}",
    },
    "quarkparsec/wire/health.py": {
        "\n\nclass Condition(": '    mood: str = "fine"\n\nclass Condition(',
        "HealthMessage = ": "class Greet(BusMessage, frozen=True): ...\nHealthMessage = Greet | ",
    },
    "cluster/bus/connection.py": {
        "log = ": "from quarkparsec.wire.health import Greet\nlog = ",
        "            await self._handler.opened(self)\n": """\
            await self._handler.opened(self)
            self.notify(Greet())
            await self.request(Greet())
        except Unavailable as error:
            log.info("not greeted: %s", error)
""",
        "        elif envelope.id == NOTICE:\n": """\
        elif isinstance(envelope.message, Greet):
            if envelope.id & 1:
                self._send(Envelope(envelope.id + 1, to_failure(Unavailable("hello"))))
        elif envelope.id == NOTICE:
""",
    },
}


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[MixedCluster]:
    """Three replicas, with TLS."""
    directory, port = DataDirectory(tmp_path / "data"), RunningCluster(tmp_path).port
    config = directory.prepare(
        ORDINARY._replace(replicas=3, slaves=3, rpc_port=port, admin_port=port + 1)
    )
    masters = [replace(one, host=ELSEWHERE) for one in config.masters]
    slaves = [replace(one, host=ELSEWHERE) for one in config.slaves]
    save_config(directory.config, replace(config, masters=masters, slaves=slaves))
    with closing(MixedCluster(directory.path)) as mixed:
        for name in mixed.arguments:
            mixed.start(name)
        yield mixed


def next_release(folder: Path) -> Path:
    for package in ("cluster", "quarkparsec"):
        shutil.copytree(ROOT / package, folder / package)
    for name, changes in CHANGES.items():
        text = (folder / name).read_text()
        for old, new in changes.items():
            assert old in text, f"{name} has changed; adapt CHANGES"
            text = text.replace(old, new, 1)
        (folder / name).write_text(text)
    return folder


def refuse_newer_replicas(cluster: MixedCluster) -> None:
    """A slave finds databases of a newer release: one that it has led, and one that has followed."""

    def refusals() -> int:
        replicas = [one for shard in cluster.view()["shards"] for one in shard["replicas"]]
        return sum(one["state"] == "stopped" and REFUSAL in one["reason"] for one in replicas)

    def contents() -> list[dict[bytes, bytes]]:
        with suppress(plyvel.IOError):  # the slave looks once more for each new leader
            return [rows(folder) for folder in folders]
        return []

    folders = [cluster.directory.path / "slave-0" / f"shard-000{shard}" for shard in (0, 1)]
    cluster.stop("slave-0")
    marked = [rows(folder, b"99") for folder in folders]
    cluster.start("slave-0")
    wait_for(lambda: refusals() == len(folders), "the databases aren't refused")
    assert wait_for(contents, "the databases stay open") == marked
    for folder in folders:  # the operator gives them up, so they are copied anew
        folder.rename(folder.with_suffix(".newer"))


def test_a_cluster_is_upgraded_one_process_at_a_time_under_load(
    cluster: MixedCluster, tmp_path: Path
) -> None:
    code = next_release(tmp_path / "next")
    names = [f"{kind}-{host}" for host in range(3) for kind in ("slave", "master", "gateway")]
    releases = dict.fromkeys(names, RELEASE)
    cluster.until_running(releases)
    rounds = Rounds(cluster, cluster.urls)
    try:
        refuse_newer_replicas(cluster)
        cluster.until_running(releases)
        for name in names[:UPGRADES]:
            cluster.stop(name)
            cluster.start(name, code)
            rounds.measure(f"a {name[:-2]} is upgraded", [name])
            releases[name] = NEXT
            cluster.until_running(releases)
        rounds.go_on()
    finally:
        rounds.crowd.stop()
    rounds.check(cluster.directory.path, cluster.close)
    said = (cluster.directory.logs / "slave-0.log").read_text()
    assert f"not greeted: slave-2 runs release {RELEASE}, which doesn't know the message" in said


def test_the_launcher_refuses_a_newer_root_chain_once_and_changes_nothing(tmp_path: Path) -> None:
    launcher = RunningCluster(tmp_path / "data")
    DataDirectory(launcher.data_dir).prepare(
        ORDINARY._replace(rpc_port=launcher.port, admin_port=launcher.admin_port)
    )
    marked = rows(launcher.data_dir / "master-0", b"99")
    command = [sys.executable, "scripts/run_cluster.py", "--data-dir", str(launcher.data_dir)]
    command += ["--rpc-port", str(launcher.port), "--admin-port", str(launcher.admin_port)]
    ended = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert ended.returncode == INCOMPATIBLE
    assert f"Error: the database master-0 {REFUSAL}" in ended.stderr
    assert "Restarting" not in ended.stdout
    assert rows(launcher.data_dir / "master-0") == marked
