"""Shows how the planner grants a wish: its steps, its copies, and what it waits for."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Awaitable, Callable
from typing import Any, Final

from cluster.access.rpc_client import RpcClient
from cluster.limits import HOST_CHANGE_MS, REPORT_MS
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.wire.moves import MoveStage

STANDSTILL_MS: Final = 2 * HOST_CHANGE_MS
"""A command stops waiting if nothing has moved for so long. By then, the planner has given up a new etcd member."""

COPY_LINE_MS: Final = 10_000
"""How often the progress of a long copy is shown."""

OVER: Final = (MoveStage.DONE.value, MoveStage.FAILED.value)


class Progress:
    """Says each thing once."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self.advanced_ms = now_ms()
        """When something has moved last."""
        self.waiting = ""
        """What the planner waits for, if that is known."""
        self._say: Final = say
        self._began_s: Final = int(time.time())
        self._shown: set[tuple[str, str, str | None]] | None = None
        self._moves: Any = None
        self._next_copy_line_ms = now_ms() + COPY_LINE_MS

    def show(self, view: Any) -> None:
        """Say what is new in an answer to `admin_status`."""
        autopilot = view.get("autopilot") or {"steps": [], "waiting": None}
        steps = {
            (step["time"], step["action"], step["error"]): step for step in autopilot["steps"]
        }
        if self._shown is None:
            self._shown = {key for key in steps if int(key[0], 16) < self._began_s}
        for key in [key for key in steps if key not in self._shown]:
            action, error = with_addresses(key[1], view), key[2]
            self._say(f"Could not {action}: {error}" if error else f"Step: {action}")
            self._shown.add(key)
            self.advanced_ms = self.advanced_ms if error else now_ms()
        self._show_copies(view["moves"])
        self.wait_for(autopilot["waiting"] or "")

    def wait_for(self, reason: str) -> None:
        """Say what is waited for, unless only a countdown in it has changed."""
        if reason and _without_countdown(reason) != _without_countdown(self.waiting):
            self._say(f"Waiting: {reason}")
        self.waiting = reason

    def _show_copies(self, moves: Any) -> None:
        copies = [move for move in moves if move["stage"] not in OVER]
        if copies and moves != self._moves:
            self.advanced_ms = now_ms()
        self._moves = moves
        if now_ms() < self._next_copy_line_ms:
            return
        self._next_copy_line_ms = now_ms() + COPY_LINE_MS
        for move in copies:
            done, total = (int(move[field], 16) // 2**20 for field in ("bytes", "totalBytes"))
            shard_id = int(move["shardId"], 16)
            self._say(
                f"Shard {shard_id} to {move['to']}: {move['stage']}, {done:,} of about {total:,} MB"
            )


async def watch(
    admin: RpcClient, progress: Progress, is_granted: Callable[[Any], Awaitable[bool]]
) -> None:
    """Show the `progress` until `is_granted` holds for an answer to `admin_status`.

    Raises Rejected after a standstill. The wish stays then. A change of master is waited out.
    """
    while now_ms() < progress.advanced_ms + STANDSTILL_MS:
        try:
            progress.show(view := await admin.call("admin_status"))
            if await is_granted(view):
                return
        except Unavailable as error:
            progress.wait_for(str(error))
        await asyncio.sleep(REPORT_MS / 2_000)
    raise Rejected(f"nothing moves: {progress.waiting or 'run quarkparsec status'}")


def with_addresses(text: str, view: Any) -> str:
    """Add the addresses from `admin_status` to a text of the planner, which names hosts after their slaves."""

    def named(found: re.Match[str]) -> str:
        host = view.get("places", {}).get(found[1], {}).get("host")
        return f"{found[0]} ({host})" if host else found[0]

    return re.sub(r"the host of ([^\s,]+)", named, text)


def _without_countdown(reason: str) -> str:
    return re.sub(r"\d+ s\b", "", reason)
