"""Prints the problems of a running cluster: which shard or process has stopped and why, or why the whole chain has.

Each problem is printed once, in one line, and so is its end. The cluster's own messages name no paths, because
clients read them, too. The console adds the paths, so that the command for a repair can be copied.
"""

import asyncio
import shlex
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from rich.console import Console

from cluster import ROOT
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from quarkparsec.shard.failure import REPAIR_COMMAND

TROUBLE_POLL_MS: Final = 2_000
"""How often the launcher checks the cluster. It prints a problem that it sees twice in a row."""

_SCRIPTS: Final = ROOT / "scripts"
_UNRESPONSIVE: Final = "it doesn't answer; if that lasts, read its log and restart it"


class ProblemReporter:
    """Prints each problem once, and again when it is resolved."""

    def __init__(self, console: Console, data_dir: Path, prefix: str = "") -> None:
        """`prefix` names the cluster, if there are several."""
        self._prefix: Final = prefix
        self._console: Final = console
        # In a checkout, the command is not on the PATH.
        folder = shlex.quote(f"{_SCRIPTS}/") if (_SCRIPTS / "quarkparsec").is_file() else ""
        self._repair_command: Final = (
            f"{folder}{REPAIR_COMMAND} --data-dir {shlex.quote(str(data_dir))}"
        )
        self._printed: dict[str, str] = {}
        """The problems that were printed and aren't resolved: the reason, by the place."""

    async def follow(self, read_view: Callable[[], Awaitable[ClusterState | str | None]]) -> None:
        """Poll `read_view` and print the problems, until the task is cancelled. If the cluster's state isn't
        available, `read_view` returns the reason, or None.

        A problem that is over within a second or two, such as a restart, is not printed.
        """
        seen: dict[str, str] = {}
        while True:
            await asyncio.sleep(TROUBLE_POLL_MS / 1000)
            view = await read_view()
            if view is None:
                continue
            before, seen = (
                seen,
                {"the chain": view} if isinstance(view, str) else problems_in(view),
            )
            # If only the chain's problem is known, the others can't be called resolved.
            if isinstance(view, str) or (view.trouble and not view.processes):
                seen = before | seen
            elif view.processes:  # a removed process isn't reported as recovered
                names = {process.name for process in view.processes}
                printed = self._printed.items()
                self._printed = {
                    where: why for where, why in printed if why != _UNRESPONSIVE or where in names
                }
            self.print_changes(
                {where: reason for where, reason in seen.items() if where in before}
            )

    def print_changes(self, troubles: dict[str, str]) -> None:
        """Print which of `troubles` are new, and which earlier ones are resolved."""
        for where, reason in troubles.items():
            if self._printed.get(where) != reason:
                advice = reason.replace(REPAIR_COMMAND, self._repair_command)
                self._console.print(
                    f"{self._prefix}{where}: {advice}",
                    style="yellow",
                    markup=False,
                    soft_wrap=True,
                )
        for where in self._printed.keys() - troubles.keys():
            self._console.print(f"{self._prefix}{where}: working again")
        self._printed = troubles


def problems_in(view: ClusterState) -> dict[str, str]:
    """Return the problems in an answer of `qp_getCluster`: the reason, by the shard or process."""
    shards = {f"shard {shard.shard_id}": shard.trouble for shard in view.shards}
    disconnected = {
        process.name: _UNRESPONSIVE for process in view.processes if process.away_since
    }
    faulty = {process.name: process.fault for process in view.processes if process.fault}
    following = view.network.trouble if view.network.role == "follower" else ""
    troubles = {
        "the chain": view.trouble,
        "following": following,
        **shards,
        **disconnected,
        **faulty,
    }
    return {where: reason for where, reason in troubles.items() if reason}
