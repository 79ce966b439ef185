"""Prints how the planner carries out a requested change: its steps, its copies, and what it waits for."""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable
from typing import Final

from cluster.access.rpc_client import RpcClient
from cluster.limits import HOST_CHANGE_MS, REPORT_MS
from cluster.local.directory.admin_port import read_status
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardMove
from quarkparsec.jsonrpc.answers.cluster import AutopilotAction
from quarkparsec.wire.moves import MoveStage

STANDSTILL_MS: Final = 2 * HOST_CHANGE_MS
"""A command stops waiting after this long without progress. By then, the planner has aborted adding an etcd
member."""

COPY_LINE_MS: Final = 10_000
"""How often the progress of a long copy is shown."""

OVER: Final = (MoveStage.DONE.value, MoveStage.FAILED.value)


class Progress:
    """Prints each of the planner's steps and reasons to wait once."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self.advanced_ms = now_ms()
        """The time of the last progress."""
        self.waiting = ""
        """What the planner waits for, if that is known."""
        self._say: Final = say
        self._began_s: Final = int(time.time())
        self._shown: list[AutopilotAction] | None = None
        self._moves: list[ShardMove] = []
        self._next_copy_line_ms = now_ms() + COPY_LINE_MS

    def show(self, view: AdminStatus) -> None:
        """Print what is new in `view`, an answer to `admin_status`."""
        steps = view.autopilot.steps if view.autopilot else []
        if self._shown is None:
            self._shown = [step for step in steps if step.time < self._began_s]
        for step in steps:
            if step not in self._shown:
                action = with_addresses(step.action, view)
                self._say(f"Could not {action}: {step.error}" if step.error else f"Step: {action}")
                self._shown.append(step)
                self.advanced_ms = self.advanced_ms if step.error else now_ms()
        self._show_copies(view.moves)
        self.wait_for((view.autopilot and view.autopilot.waiting) or "")

    def wait_for(self, reason: str) -> None:
        """Print the `reason` for waiting, unless only a countdown in it has changed."""
        if reason and _without_countdown(reason) != _without_countdown(self.waiting):
            self._say(f"Waiting: {reason}")
        self.waiting = reason

    def _show_copies(self, moves: list[ShardMove]) -> None:
        copies = [move for move in moves if move.stage not in OVER]
        if copies and moves != self._moves:
            self.advanced_ms = now_ms()
        self._moves = moves
        if now_ms() < self._next_copy_line_ms:
            return
        self._next_copy_line_ms = now_ms() + COPY_LINE_MS
        for move in copies:
            done, total = move.size_bytes // 2**20, move.total_bytes // 2**20
            self._say(
                f"Shard {move.shard_id} to {move.target}: {move.stage}, {done:,} of about {total:,} MB"
            )


async def watch(
    admin: RpcClient, progress: Progress, is_granted: Callable[[AdminStatus], Awaitable[bool]]
) -> None:
    """Show the `progress` until `is_granted` holds for an answer to `admin_status`.

    Raises Rejected after STANDSTILL_MS without progress; the requested change then stays in the roster. A change of
    master doesn't end the wait.
    """
    while now_ms() < progress.advanced_ms + STANDSTILL_MS:
        try:
            progress.show(view := await read_status(admin))
            if await is_granted(view):
                return
        except Unavailable as error:
            progress.wait_for(str(error))
        await asyncio.sleep(REPORT_MS / 2_000)
    raise Rejected(f"no progress: {progress.waiting or 'run quarkparsec status'}")


def with_addresses(text: str, view: AdminStatus) -> str:
    """Add the addresses from `admin_status` to a text of the planner, which names hosts after their slaves."""

    def named(found: re.Match[str]) -> str:
        place = view.places.get(found[1])
        return f"{found[0]} ({place.host})" if place and place.host else found[0]

    return re.sub(r"the host of ([^\s,]+)", named, text)


def _without_countdown(reason: str) -> str:
    return re.sub(r"\d+ s\b", "", reason)
