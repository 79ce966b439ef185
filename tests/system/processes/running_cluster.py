"""Starts a cluster with the launcher, on free ports and in its own folder, and stops it."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

from web3 import HTTPProvider, Web3

from tests.cluster.free_port import free_cluster_port
from tests.needs import skip_without_etcd
from tests.patience import PATIENCE_S, wait_for
from tests.pausing import pause, paused
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused

ROOT: Final = Path(__file__).parents[3]
_AUTHORITIES: Final = os.environ.get("SSL_CERT_FILE")


class RunningCluster:
    """A running cluster, as a context. Inside it, the cluster can be stopped and started again."""

    def __init__(
        self, data_dir: Path, *flags: str, installed: Path | None = None, port: int = 0
    ) -> None:
        """`installed`: a `quarkparsec` command to use instead of the script. It runs beside the data directory."""
        self._program: Final = (
            [str(installed)] if installed else [sys.executable, "scripts/run_cluster.py"]
        )
        self._folder: Final = data_dir.parent if installed else ROOT
        self.data_dir: Final = data_dir
        self.port: Final = port or free_cluster_port()
        self.admin_port: Final = self.port + 1
        self.url = f"http://127.0.0.1:{self.port}"
        self._flags: Final = flags
        self._launcher: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.kill_everything()
            raise
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.stop()

    def start(self) -> None:
        """Start the launcher, and wait until it is ready. All shards of a new chain take part then."""
        is_new = not self.data_dir.exists()
        self.launch()
        self.wait_until_ready()
        if is_new:
            wait_for(self.has_all_shards, "a shard takes no part")

    def launch(self) -> None:
        """Start the launcher, and return at once."""
        if any(each == "--replicas" and count != "1" for each, count in pairwise(self._flags)):
            skip_without_etcd()
        command = [*self._program, "--data-dir", str(self.data_dir)]
        command += ["--rpc-port", str(self.port), "--admin-port", str(self.admin_port)]
        command += ["--start-timeout-s", str(PATIENCE_S)]
        with (self.data_dir.parent / "launcher.log").open("ab") as log:
            self._launcher = subprocess.Popen(
                [*command, *self._flags],
                cwd=self._folder,
                env=_environment(),
                stdout=log,
                stderr=log,
            )

    def stop(self) -> None:
        """Stop the cluster as Ctrl-C does."""
        if self._launcher is not None:
            self._launcher.send_signal(signal.SIGINT)
            self._launcher.wait(PATIENCE_S)
            self._launcher = None

    @contextlib.contextmanager
    def launcher_paused(self) -> Iterator[None]:
        """Let the launcher restart nothing for a while."""
        assert self._launcher is not None
        with paused(self._launcher.pid):
            yield

    @property
    def is_launched(self) -> bool:
        """Whether the launcher was started, and hasn't been seen to end."""
        return self._launcher is not None and self._launcher.returncode is None

    @property
    def launcher_pid(self) -> int:
        assert self._launcher is not None
        return self._launcher.pid

    def kill_launcher(self) -> None:
        """kill -9 only the launcher."""
        if self._launcher is not None:
            self._launcher.kill()
            self._launcher.wait()
            self._launcher = None

    def kill_everything(self) -> None:
        """kill -9 the launcher and every process of the cluster."""
        self.kill_launcher()
        for name in self.names():
            self.kill(name)

    def kill_descendants(self) -> None:
        """Kill the processes without reading the files with their ids, which a power cut makes unreadable."""
        if self.is_launched:
            pause(self.launcher_pid)
            for pid in _descendants(self.launcher_pid):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            self.kill_launcher()

    def names(self) -> list[str]:
        """The names of the cluster's processes."""
        return sorted(path.stem for path in (self.data_dir / "run").glob("*.pid"))

    def pid(self, name: str) -> int:
        """The id of a process. Never 0, with which a signal would hit the tests themselves."""
        path = self.data_dir / "run" / f"{name}.pid"
        return int(wait_for(path.read_text, f"{path} stays empty").split()[0])

    def kill(self, name: str) -> None:
        """kill -9 one process. If the launcher is running, wait until it has restarted the process."""
        pid = self.pid(name)
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
        if self._launcher is not None:
            wait_for(lambda: self.pid(name) != pid, f"{name} was not started again", 0.02)

    def web3(self) -> Web3:
        """web3.py at the cluster's URL."""
        return Web3(HTTPProvider(self.url))

    def rpc(self, method: str, *params: Any) -> Any:
        """The result of one JSON-RPC request. Raises RuntimeError for an error."""
        answer = HTTPProvider(self.url).make_request(method, params)  # type: ignore[arg-type]
        if "error" in answer:
            raise RuntimeError(str(answer["error"]))
        return answer["result"]

    def wait_until_ready(self) -> None:
        """Wait until JSON-RPC answers and every slave is connected."""
        wait_for(self._is_ready, "the cluster didn't start")

    def has_all_shards(self) -> bool:
        return all(shard["available"] for shard in self.rpc("qp_getCluster")["shards"])

    def _is_ready(self) -> bool:
        if self._launcher is not None and self._launcher.poll() is not None:
            raise RuntimeError((self.data_dir.parent / "launcher.log").read_text())
        try:
            view = JsonRpc(self.url).request("qp_getCluster")
        except NoAnswer, Refused:
            return False
        return all(slave["connected"] for slave in view["slaves"])


def _environment() -> dict[str, str]:
    """The tests' own, without certificate authorities unless a test has named one.

    aiohttp reads them twice when it is imported, which is a tenth of a process's start.
    """
    is_named = os.environ.get("SSL_CERT_FILE") != _AUTHORITIES
    return {**os.environ, **({} if is_named else {"SSL_CERT_FILE": os.devnull})}


def _descendants(pid: int) -> list[int]:
    children: list[int] = []
    with contextlib.suppress(OSError):  # it has ended
        for path in Path(f"/proc/{pid}/task").glob("*/children"):
            children += map(int, path.read_text().split())
    return [each for child in children for each in (child, *_descendants(child))]


def launch(data_dir: Path, *flags: str) -> tuple[int, str]:
    """Start the launcher where it must refuse. Returns its exit code and its output as one line."""
    command = [sys.executable, "scripts/run_cluster.py", "--data-dir", str(data_dir), *flags]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S)
    return done.returncode, " ".join((done.stdout + done.stderr).split())
