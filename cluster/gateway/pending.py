"""The next block, as far as a gateway can know it. On a development chain, the master knows more."""

from __future__ import annotations

import time

from cluster.gateway.router import Router
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import answer_of
from quarkparsec.jsonrpc.next_block import plan_after
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.wire.development import ReadPending, ReadSettings, Settings
from quarkparsec.wire.queries import Encoded


async def next_plan(router: Router, parent: RootBlock) -> EpochPlan:
    """The values of a block that was made now, after the latest one. Raises Unavailable."""
    settings = (
        await router.root.request(ReadSettings()) if router.genesis.development else Settings()
    )
    settings = answer_of("the master", settings, Settings)
    return plan_after(parent, router.genesis.rules, _clock_ms(router), settings)


def earliest_timestamp(router: Router, parent: RootBlock) -> int:
    """The time of a block that was made now, unless it is a development chain's. It may be that of its parent."""
    return max(parent.header.timestamp, _clock_ms(router) // 1_000)


def _clock_ms(router: Router) -> int:
    """The chain doesn't follow a clock that is in doubt, so then the parent's time is the better guess."""
    return 0 if router.root.trouble.clock else int(1_000 * time.time())


async def pending_block(router: Router) -> RootBlock | None:
    """The next block of a development chain, if it would have transactions. Raises Unavailable."""
    answer = await router.root.request(ReadPending()) if router.genesis.development else None
    return RootBlock.decode(answer.value) if isinstance(answer, Encoded) else None
