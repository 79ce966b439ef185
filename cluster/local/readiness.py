"""Whether a cluster that was just started answers its clients.

The admin port accepts only the token of this data directory, and the master opens it last. So an answer there proves
that this is the cluster that was started, not another one on the same ports. Then each shard is asked for a balance
at the latest block, which it knows once it takes part.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from cluster.limits import REQUEST_TIMEOUT_MS
from cluster.rpc_client import RpcClient
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.types import RECIPIENT_BYTES, Recipient

_POLL_S: Final = 0.05


class Readiness:
    """What is known of a cluster that is starting."""

    def __init__(self, admin: RpcClient, public: RpcClient, start_block: int = 0) -> None:
        """`start_block`: the block that the chain must have reached."""
        self._start_block: Final = start_block
        self._block, self._block_s = 0, -math.inf
        """The latest block on the way there, and when it was seen first."""
        self._admin: Final = admin
        self._public: Final = public
        self.cluster: Mapping[str, Any] | None = None
        """The latest answer of `admin_status`; None before the first one."""

    async def wait(
        self, timeout_s: float, advanced_s: Callable[[], float] = lambda: -math.inf
    ) -> str:
        """Wait until everything answers. Returns what does not after `timeout_s` without progress, or "".

        `advanced_s` returns the time of the latest progress.
        """
        began_s = time.monotonic()
        while missing := await self._look():
            if time.monotonic() > max(began_s, advanced_s(), self._block_s) + timeout_s:
                return missing
            await asyncio.sleep(_POLL_S)
        return ""

    async def balance(self, recipient: Recipient) -> int | None:
        """The balance of an account at the latest block; None while its shard does not answer."""
        answer = await _ask(self._public, "eth_getBalance", data(recipient), "latest")
        return None if answer is None else int(answer, 16)

    async def _look(self) -> str:
        """The first thing that is missing."""
        cluster = await _ask(self._admin, "admin_status")
        if cluster is None:
            return "the master is not responding"
        self.cluster = cluster
        for slave in cluster["slaves"]:
            if not slave["connected"]:
                return f"{slave['name']} is not connected"
        if cluster.get("network", {}).get("lostFrom"):  # it shows no balances
            return ""
        if self._start_block and (block := int(cluster["epoch"], 16)) < self._start_block:
            if block > self._block:
                self._block, self._block_s = block, time.monotonic()
            return f"the chain is at block {block:,}, and runs no transaction before {self._start_block + 1:,}"
        for shard_id in range(len(cluster["shards"])):
            if await self.balance(_resident(shard_id)) is None:
                return f"shard {shard_id} is not responding"
        return ""


async def _ask(port: RpcClient, method: str, *params: Any) -> Any:
    """The answer, or None if there is none yet."""
    try:
        async with asyncio.timeout(REQUEST_TIMEOUT_MS / 1000):
            return await port.call(method, *params)
    except (Rejected, Unavailable, TimeoutError):
        return None


def _resident(shard_id: int) -> Recipient:
    """An address whose home is that shard. Its balance can be read even if it has no account."""
    return Recipient(shard_id.to_bytes(RECIPIENT_BYTES, "big"))
