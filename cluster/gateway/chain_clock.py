"""The time that the next block is expected to have."""

from __future__ import annotations

import time

from cluster.gateway.router import Router
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import InvalidInput
from quarkparsec.wire.development import ReadSettings, Settings


async def timestamp_after(router: Router, parent: RootBlock) -> int:
    """The present time of the chain, but at least a second after a block. Raises Unavailable.

    Many blocks have the same timestamp. Some contracts do something once per second, such as storing a price. If the
    latest block has already done that, an estimate with its timestamp would be too low, and the transaction would run
    out of gas in the next second. The owner of a development chain may have moved the clock, which the master knows.
    """
    settings = (
        await router.root.order(ReadSettings()) if router.genesis.development else Settings()
    )
    if not isinstance(settings, Settings):
        raise InvalidInput(f"the master answered with {type(settings).__name__}")
    return settings.next_time_ms(int(1_000 * time.time()), parent.header.timestamp) // 1_000
