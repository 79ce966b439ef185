"""Resubmits accepted transactions when their txpool may have lost them.

When a shard recovers, it is offered the gateway's latest transactions (quarkparsec/jsonrpc/gateway/resubmission.py).
After a handover, the new producer is offered those, and everything in this cluster's txpools, until it has accepted
or refused them.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from itertools import compress
from typing import Final

from cluster.gateway.router import Router
from cluster.limits import ADMISSION_BATCH_MAX
from cluster.runtime.driver import now_ms
from quarkparsec.errors import QuarkparsecError, TooManyResults, Unavailable
from quarkparsec.jsonrpc.gateway.resubmission import LocalTransactions
from quarkparsec.jsonrpc.node import Acknowledged
from quarkparsec.jsonrpc.rpc_error import LIMIT_EXCEEDED, UNAVAILABLE, RpcError
from quarkparsec.limits import FRAME_BYTES_MAX, RESEND_MS, SHARDS_MAX
from quarkparsec.shard.queries.pool import ReadWaiting
from quarkparsec.shard.queries.table import read_response
from quarkparsec.types import ShardId
from quarkparsec.wire.operations import PoolsCleared

log = logging.getLogger("gateway")

Verdict = Acknowledged | QuarkparsecError


class Resubmitter:
    """Resubmits one gateway's transactions after recoveries and handovers; a `PoolListener`."""

    def __init__(
        self,
        router: Router,
        local: LocalTransactions,
        submit: Callable[[Sequence[bytes]], Awaitable[list[Verdict]]],
    ) -> None:
        self._router: Final = router
        self._local: Final = local
        self._submit: Final = submit
        self._tasks: Final[set[asyncio.Task[None]]] = set()

    def offer(self, raws: Sequence[bytes]) -> None:
        """Submit transactions again, in the background."""
        self._spawn(self._resubmit(raws))

    def on_new_pools(self, shards: Sequence[ShardId]) -> None:
        self._local.forget_expired(now_ms(), self._router.limits.pool_lifetime_ms)
        self.offer(self._local.offer(now_ms(), shards))

    def on_new_role(self) -> None:
        self.on_new_pools(list(map(ShardId, range(SHARDS_MAX))))
        if self._follows:
            self._spawn(self._forward_txpools())

    def on_cleared(self, cleared: PoolsCleared) -> None:
        self._local.forget_cleared(now_ms(), cleared)

    def on_rewind(self) -> None:
        self._local.clear()

    @property
    def _follows(self) -> bool:
        return self._router.root.network.follows

    async def _forward_txpools(self) -> None:
        """Forward the contents of this cluster's txpools to the new producer. Gateways remember only the latest
        transactions.
        """
        shard_id, deadline_ms = ShardId(0), now_ms() + self._router.limits.pool_lifetime_ms
        while self._follows and now_ms() < deadline_ms:
            query = ReadWaiting(shard_id, None, FRAME_BYTES_MAX // 2)
            try:
                if shard_id == self._router.root.head().shard_count:
                    return
                answer = await self._router.request(query)
                waiting = await asyncio.to_thread(read_response, query, answer)
            except Unavailable:
                await asyncio.sleep(RESEND_MS / 1000)
                continue
            except TooManyResults:
                log.warning(
                    "txpool of shard %d is too large to forward to the new producer", shard_id
                )
            else:
                by_nonce = sorted(waiting, key=lambda pooled: pooled.transaction.nonce)
                await self._resubmit([pooled.transaction.raw for pooled in by_nonce])
            shard_id = ShardId(shard_id + 1)

    def _spawn(self, offering: Coroutine[None, None, None]) -> None:
        task = asyncio.get_running_loop().create_task(offering)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _resubmit(self, raws: Sequence[bytes]) -> None:
        """Submit `raws` again in batches. Most are refused, because they are in a block by now.

        A producer tries once, because the next recovery of a shard triggers another offer. Nothing announces that a
        new producer is ready, so a follower retries temporary refusals, for as long as a txpool would keep the
        transactions.
        """
        deadline_ms = now_ms() + self._router.limits.pool_lifetime_ms
        for start in range(0, len(raws), ADMISSION_BATCH_MAX):
            batch = raws[start : start + ADMISSION_BATCH_MAX]
            while batch:
                verdicts = await self._submit(batch)
                if not self._follows or now_ms() >= deadline_ms:
                    break
                if batch := list(compress(batch, map(is_temporary, verdicts))):
                    await asyncio.sleep(RESEND_MS / 1000)


def is_temporary(verdict: Verdict) -> bool:
    """Return whether `verdict` is a refusal that is worth a retry, because the producer is unreachable or busy."""
    if isinstance(verdict, RpcError):
        return verdict.code in (UNAVAILABLE, LIMIT_EXCEEDED)
    return isinstance(verdict, Unavailable)
