"""Whether a cluster that was just started answers its clients.

The admin port accepts only the token of this data directory, and the gateway opens it last. So an answer there proves
that this is the cluster that was started, not another one on the same ports. Then each shard is asked for a balance
at the latest block, which it knows once it takes part.

A process that keeps crashing isn't waited for: its error is reported instead.
"""

import asyncio
import math
import time
from collections.abc import Callable, Container, Mapping
from typing import Any, Final

from cluster.access.rpc_client import RpcClient
from cluster.limits import REQUEST_TIMEOUT_MS
from cluster.runtime.exit_status import ProcessExit
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.types import RECIPIENT_BYTES, Recipient

_POLL_S: Final = 0.05


class StartFailures:
    """The processes that have failed twice in a row. Once may be bad luck."""

    def __init__(self, kinds: Mapping[str, str]) -> None:
        """`kinds`: the kind of each process, by its name."""
        self._kinds: Final = kinds
        self._failed: Final[set[str]] = set()
        """The processes whose last exit was their own fault."""
        self.stuck: Final[dict[str, ProcessExit]] = {}
        """The processes that have failed at least twice in a row, with their last exit. Its keys are a subset of
        `_failed`."""

    def take(self, name: str, ended: ProcessExit) -> None:
        """Record that the process `name` has exited, and will be restarted."""
        if not ended.is_own_fault:
            self._failed.discard(name)
            self.stuck.pop(name, None)
        elif name in self._failed:
            self.stuck[name] = ended
        else:
            self._failed.add(name)

    def cause(self, name: str) -> str:
        """Return the `name` of a stuck process, followed by why it exited."""
        return f"{name} {self.stuck[name].describe()}"

    def check(self) -> None:
        """Raise Unavailable if all processes of a kind are stuck.

        But a slave that names a reason, such as a full disk, may come later to a cluster that runs.
        """
        for name, ended in self.stuck.items():
            kind = self._kinds[name]
            if ended.reason and kind == "slave":
                continue
            if all(
                other in self.stuck
                for other, other_kind in self._kinds.items()
                if other_kind == kind
            ):
                raise Unavailable(f"the cluster can't start, because {self.cause(name)}")


class Readiness:
    """Polls a starting cluster until it answers."""

    def __init__(
        self,
        admin: RpcClient,
        public: RpcClient,
        start_block: int = 0,
        awaited: Container[str] | None = None,
    ) -> None:
        """`start_block`: the block that the chain must have reached. `awaited`: the slaves to await, if not all."""
        self._awaited: Final = awaited
        self._start_block: Final = start_block
        self._block, self._block_s = 0, -math.inf
        """The latest block on the way there, and when it was seen first."""
        self._admin: Final = admin
        self._public: Final = public
        self.cluster: AdminStatus | None = None
        """The latest answer of `admin_status`; None before the first one."""

    async def wait(
        self,
        timeout_s: float,
        advanced_s: Callable[[], float] = lambda: -math.inf,
        failures: StartFailures | None = None,
    ) -> str | None:
        """Wait until everything answers, and return None. After `timeout_s` without progress, return what is missing.

        `advanced_s` returns the time of the latest progress. Slaves that are stuck by `failures` aren't waited for.
        Raises Unavailable if the cluster can't start without the stuck processes.
        """
        began_s, failures = time.monotonic(), failures or StartFailures({})
        while missing := await self._find_missing():
            failures.check()
            slaves = self.cluster.slaves if self.cluster else ()
            disconnected = [slave.name for slave in slaves if not slave.connected]
            if disconnected and all(name in failures.stuck for name in disconnected):
                return failures.cause(disconnected[0])
            if time.monotonic() > max(began_s, advanced_s(), self._block_s) + timeout_s:
                if self.cluster is None and failures.stuck:  # more time wouldn't help
                    raise Unavailable(f"{missing}, and {failures.cause(min(failures.stuck))}")
                return missing
            await asyncio.sleep(_POLL_S)
        return None

    async def balance(self, recipient: Recipient) -> int | None:
        """Return the latest balance of `recipient`, or None while its shard doesn't answer."""
        answer = await _try_call(self._public, "eth_getBalance", data(recipient), "latest")
        return None if answer is None else int(answer, 16)

    async def _find_missing(self) -> str | None:
        """Return a description of the first thing that isn't ready, or None if everything is."""
        answer = await _try_call(self._admin, "admin_status")
        if answer is None:
            return "the master is not responding"
        cluster = self.cluster = AdminStatus.read(answer)
        for slave in cluster.slaves:
            is_awaited = self._awaited is None or slave.name in self._awaited
            if is_awaited and not slave.connected:
                return f"{slave.name} is not connected"
        if cluster.network.lost_from or cluster.network.lacks_anchor:  # it shows no balances
            return None
        if self._start_block and (block := cluster.epoch) < self._start_block:
            if block > self._block:
                self._block, self._block_s = block, time.monotonic()
            return f"the chain is at block {block:,}, and runs no transaction before {self._start_block + 1:,}"
        for shard_id in range(len(cluster.shards)):
            if await self.balance(_address_in(shard_id)) is None:
                return f"shard {shard_id} is not responding"
        return None


async def _try_call(port: RpcClient, method: str, *params: Any) -> Any:
    """Call `method`, and return its result, or None if the call fails or times out."""
    try:
        async with asyncio.timeout(REQUEST_TIMEOUT_MS / 1000):
            return await port.call(method, *params)
    except Rejected, Unavailable, TimeoutError:
        return None


def _address_in(shard_id: int) -> Recipient:
    """Return an address whose home is `shard_id`. Its balance can be read even if it has no account."""
    return Recipient(shard_id.to_bytes(RECIPIENT_BYTES, "big"))
