"""The operator of a cluster: uses its admin port, and the scripts in scripts/."""

import subprocess
import sys
import time
from typing import Any, Final

from quarkparsec.crypto.json_web_token import make_token
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.running_cluster import ROOT, RunningCluster

TIMEOUT_S: Final = 60.0
SCRIPT_TIMEOUT_S: Final = PATIENCE_S
SWEPT: Final = "0x64"
PASSING: Final = ("isn't connected", "wait until that is done")
"""What is said of a move that may be granted in a moment."""


def command_of(name):
    """How a checkout runs a script, or a subcommand that has none."""
    script = f"scripts/{name}.py"
    words = [script] if (ROOT / script).exists() else ["scripts/quarkparsec", name]
    return [sys.executable, *words]


class Operator:
    """An operator with the secret from the cluster's data directory."""

    def __init__(self, cluster: RunningCluster) -> None:
        self._url: Final = f"http://127.0.0.1:{cluster.admin_port}"
        self._data_dir: Final = cluster.data_dir

    def request(self, method: str, *params: Any) -> Any:
        """The result of one request. Raises Refused or NoAnswer."""
        secret = (self._data_dir / "jwt.hex").read_text().strip()
        token = make_token(bytes.fromhex(secret), int(time.time()))
        rpc = JsonRpc(self._url, {"Authorization": f"Bearer {token}"}, TIMEOUT_S)
        return rpc.request(method, *params)

    def run_script(self, name: str, *arguments: str) -> tuple[int, str]:
        """Run a script from scripts/, or a subcommand that has none. Returns its exit status and output."""
        command = [*command_of(name), "--data-dir", str(self._data_dir)]
        done = subprocess.run(
            [*command, *arguments],
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=SCRIPT_TIMEOUT_S,
            check=False,
        )
        return done.returncode, (done.stdout + done.stderr).strip()

    # --- how many shards there are

    def shard_count(self) -> int:
        return int(self.request("admin_status")["shardCount"], 16)

    def reshard(self, shard_count: int) -> int:
        """Double the shards. Returns the number of the root block that did it."""
        answer = self.request("admin_reshard", shard_count)
        assert int(answer["shardCount"], 16) == shard_count
        return int(answer["epoch"], 16)

    def wait_until_swept(self) -> Any:
        """Wait until the sweep is finished and every shard is available. Returns the status."""
        return wait_for(self._status_if_swept, "shards are still being swept, or unavailable")

    # --- who holds them

    def holders(self) -> list[str]:
        """The slave of each shard."""
        return [shard["slave"] for shard in self.request("admin_status")["shards"]]

    def begin_move(self, shard_id: int, slave: str) -> None:
        """Start to move a shard, as soon as both slaves are connected."""
        wait_for(
            lambda: self._may_move(shard_id, slave), f"shard {shard_id} can't move to {slave}"
        )

    def move(self, shard_id: int, slave: str) -> Any:
        """Move a shard, and wait for the end of the move. Returns its record."""
        self.begin_move(shard_id, slave)
        return wait_for(self._last_move_if_over, f"shard {shard_id} is still moving", 0.02)

    # --- internals

    def _status_if_swept(self) -> Any:
        status = self.request("admin_status")
        available = all(shard["available"] for shard in status["shards"])
        return status if status["sweptPercent"] == SWEPT and available else None

    def _last_move_if_over(self) -> Any:
        last = self.request("admin_status")["moves"][-1]
        return last if last["stage"] in ("done", "failed") else None

    def _may_move(self, shard_id: int, slave: str) -> bool:
        try:
            self.request("admin_moveShard", shard_id, slave)
        except NoAnswer:
            return False
        except Refused as refusal:
            if refusal.is_passing or any(words in refusal.message for words in PASSING):
                return False
            raise
        return True
