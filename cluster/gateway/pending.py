"""The pending block, as far as a gateway can predict it. On a development chain, the master knows more."""

import time

from cluster.gateway.router import Router
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import answer_of
from quarkparsec.jsonrpc.next_block import plan_after
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.wire.development import ReadPending, ReadSettings, Settings
from quarkparsec.wire.queries import Encoded


async def next_plan(router: Router, parent: RootBlock) -> EpochPlan:
    """Predict the time, base fee, seed and rules of the block after the head `parent`. Raises Unavailable."""
    settings = (
        await router.root.request(ReadSettings()) if router.genesis.development else Settings()
    )
    settings = answer_of("the master", settings, Settings)
    clock_ms = 0 if router.root.trouble.clock else int(1_000 * time.time())
    return plan_after(parent, router.genesis.rules, clock_ms, settings)


def earliest_timestamp(router: Router, parent: RootBlock) -> int:
    """Return the timestamp that a child of `parent` would get now, which may equal the parent's. This ignores a
    development chain's settings.
    """
    return max(parent.header.timestamp, clock_s(router))


def clock_s(router: Router) -> int:
    """Return the wall clock, or 0 if the master distrusts its clock: the parent's time is then the better guess.

    Except on a development chain, the prediction of the next block follows from this and the head.
    """
    return 0 if router.root.trouble.clock else int(time.time())


async def pending_block(router: Router) -> RootBlock | None:
    """Return a development chain's next block if it would have transactions, or else None. Raises Unavailable."""
    answer = await router.root.request(ReadPending()) if router.genesis.development else None
    return RootBlock.decode(answer.value) if isinstance(answer, Encoded) else None
