"""What the image, the Compose files and the systemd unit run, with the mounts and variables that those files give it.

Namespaces stand in for Docker and systemd. The node keeps this user and this environment, without any capability.
"""

import json
import re
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

import psutil
import pytest
import yaml

from cluster import ROOT
from tests.needs import ROOT_USER
from tests.patience import PATIENCE_S, wait_for
from tests.system.platforms import confined
from tests.system.platforms.using import PAYEE, Run, ask, output_of, pay_and_call, wait_for_url

DEPLOY: Final = ROOT / "cluster" / "deploy"
DOCKERFILE: Final = (DEPLOY / "Dockerfile").read_text()
GUIDE: Final = (ROOT / "docs/how-to/deploying.md").read_text()

DOCKER_TMPFS: Final = "rw,noexec,nosuid,nodev"
"""Docker's flags for a tmpfs. Those of the Compose file come after them."""
QUARKPARSEC: Final = ("-c", "from cluster.commands.entry import main; main()")
LOOPBACK: Final = "http://127.0.0.1:8545"
PUBLISHED: Final = "http://127.0.0.2:8545"
"""Like a published port, this reaches only a server that listens on all addresses."""
SLOW: Final = "mclbn256 can't be loaded"

pytestmark = pytest.mark.processes


class Deployment(NamedTuple):
    """How a file says that the node is run."""

    arguments: list[str]
    variables: dict[str, str]
    state: str
    tmp_flags: str = "rw"
    is_read_only: bool = False
    state_flags: str = "rw"


@pytest.fixture(scope="module", autouse=True)
def namespaces() -> None:
    programs = ("unshare", "nsenter", "setpriv", "mount")
    if not all(map(shutil.which, programs)):
        pytest.skip(f"needs util-linux's {', '.join(programs)}")
    if subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode:
        ROOT_USER.skip()


def image(arguments: list[str]) -> Deployment:
    (line,) = re.findall(r"^ENV (.+)", DOCKERFILE, re.MULTILINE)
    variables = dict(pair.split("=") for pair in line.split() if not pair.startswith("PATH="))
    (variables["HOME"],) = re.findall(r"--home-dir (\S+)", DOCKERFILE)
    (state,) = re.findall(r"^WORKDIR (.+)", DOCKERFILE, re.MULTILINE)
    return Deployment(arguments, variables, state)


def compose(name: str) -> Deployment:
    node: dict[str, Any] = yaml.safe_load((DEPLOY / name).read_text())["services"]["node"]
    plain = image(node["command"])
    assert node["volumes"] == [f"chain:{plain.state}"]
    (tmpfs,) = node["tmpfs"]
    folder, *flags = tmpfs.split(":")
    assert Path(folder) == confined.TMP
    return plain._replace(
        variables=plain.variables | node.get("environment", {}),
        tmp_flags=",".join([DOCKER_TMPFS, *flags]),
        is_read_only=node["read_only"],
    )


def unit_on_a_hardened_host() -> Deployment:
    """systemd's private /tmp is a folder of the host's, with its flags."""
    text = (DEPLOY / "quarkparsec.service").read_text()
    unit = dict(re.findall(r"^(\w+)=(.*)", text, re.MULTILINE))
    assert unit["ExecStart"].endswith("/quarkparsec $ARGUMENTS")
    assert unit["WorkingDirectory"] == f"/var/lib/{unit['StateDirectory']}"
    (home,) = re.findall(r"useradd .*--home-dir (\S+)", GUIDE)
    variables = dict(pair.split("=") for pair in unit.get("Environment", "").split())
    return Deployment(
        re.findall(r"ARGUMENTS=(--[^']+)'", GUIDE)[0].split(),
        {"HOME": home, **variables},
        unit["WorkingDirectory"],
        DOCKER_TMPFS,
        is_read_only=unit["ProtectSystem"] == "strict",
    )


def confined_command(deployment: Deployment, volume: Path, arguments: Sequence[str]) -> list[str]:
    volume.mkdir(exist_ok=True)
    settings = confined.Confinement(
        deployment.tmp_flags,
        deployment.is_read_only,
        deployment.state,
        deployment.state_flags,
        str(volume),
        [str(ROOT), sys.prefix, sys.base_prefix],
    )
    variables = {"PYTHONPATH": str(ROOT), "PATH": "/usr/bin:/bin", **deployment.variables}
    return [
        *("unshare", "--mount", "--net", "--propagation", "private"),
        *(sys.executable, "-P", confined.__file__, json.dumps(settings)),
        *("setpriv", "--no-new-privs", "--bounding-set", "-all", "--inh-caps", "-all"),
        *("env", "-i", *(f"{name}={text}" for name, text in variables.items())),
        *(sys.executable, *QUARKPARSEC, *arguments),
    ]


class Node(NamedTuple):
    """A running deployment."""

    python: Run
    """In its network."""
    console: Path
    launcher: psutil.Process

    def has_mcl(self) -> bool:
        """Whether the native library is in every slave that has loaded the EVM, and in the sandboxes."""
        maps = [Path(f"/proc/{each.pid}/maps") for each in self.launcher.children(recursive=True)]
        with_evm = [text for text in map(Path.read_text, maps) if "arkworks" in text]
        assert with_evm
        return all("libmclbn256" in text for text in with_evm)


@contextmanager
def running(deployment: Deployment, folder: Path) -> Iterator[Node]:
    patience = [] if "run-host" in deployment.arguments else ["--start-timeout-s", str(PATIENCE_S)]
    arguments = [*deployment.arguments, *patience]
    command = confined_command(deployment, folder / "volume", arguments)
    console = folder / "console.log"
    with console.open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as launcher:
        inside = ["nsenter", "--net", "--target", str(launcher.pid), sys.executable]
        try:
            wait_for_url(launcher, console, ":8545")
            yield Node(
                lambda words: output_of([*inside, *words], cwd=ROOT),
                console,
                psutil.Process(launcher.pid),
            )
        finally:
            launcher.send_signal(signal.SIGTERM)
    assert launcher.returncode == 0, console.read_text()


def use(node: Node, url: str) -> None:
    pay_and_call(node.python, [*QUARKPARSEC, "send"], url)


def test_compose_on_one_host_loads_the_library_and_leaves_only_data_and_cache(
    tmp_path: Path,
) -> None:
    with running(compose("compose.yaml"), tmp_path) as node:
        use(node, PUBLISHED)
        assert node.has_mcl()
    assert {path.name for path in (tmp_path / "volume").iterdir()} == {"data", ".cache"}


def test_compose_for_several_hosts(tmp_path: Path) -> None:
    deployment = compose("compose.hosts.yaml")
    making = ["new-cluster", "--genesis", "devnet", "--replicas", "1", "127.0.0.1"]
    output_of(confined_command(deployment, tmp_path / "volume", making))
    with running(deployment, tmp_path) as node:
        use(node, LOOPBACK)
        assert node.has_mcl()
        wait_for((tmp_path / "volume/cluster.tgz").exists, "the host keeps no bundle")


def test_the_guides_docker_run_is_a_development_chain_at_its_published_port(
    tmp_path: Path,
) -> None:
    (line,) = re.findall(
        r"^docker run .*--publish 127.0.0.1:\S+ quarkparsec (.+)", GUIDE, re.MULTILINE
    )
    with running(image(shlex.split(line)), tmp_path) as node:
        ask(node.python, PUBLISHED, "anvil_setBalance", PAYEE, "0x9")
        assert ask(node.python, PUBLISHED, "eth_getBalance", PAYEE, "latest") == "0x9"


def test_the_unit_runs_and_warns_where_nothing_that_it_writes_may_be_executed(
    tmp_path: Path,
) -> None:
    deployment = unit_on_a_hardened_host()._replace(state_flags="rw,noexec")
    with running(deployment, tmp_path) as node:
        use(node, LOOPBACK)
        assert not node.has_mcl()
        logs = (tmp_path / "volume" / "data").rglob("slave-0*.log")
        assert any(SLOW in path.read_text() for path in logs)


def test_no_service_on_the_hosts_network_opens_a_development_chain() -> None:
    services = yaml.safe_load((DEPLOY / "compose.hosts.yaml").read_text())["services"]
    assert {each["environment"].get("QUARKPARSEC_OPEN_DEV") for each in services.values()} == {"0"}
