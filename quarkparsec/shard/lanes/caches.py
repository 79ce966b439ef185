"""What the lanes of a shard remember between epochs. It makes them faster, and blocks contain nothing of it."""

from __future__ import annotations

from collections import deque
from typing import Final

from quarkparsec.broker.round_trips import RoundTrips
from quarkparsec.shard.lanes.predictor import Predictor
from quarkparsec.state.missing import StaleCopies
from quarkparsec.structures.cache import Cache
from quarkparsec.types import Hash32, Recipient, ShardId, ShardKey

ROUTED_MAX: Final = 16_384
"""The routed calls whose destination a shard remembers: those of several seconds at its full speed."""

SOUGHT_MAX: Final = 32
"""The contracts whose keys a shard tells others unasked."""


class LaneCaches:
    """The memory of one shard's lanes. It is empty after a restart."""

    def __init__(self) -> None:
        self.stale: Final = StaleCopies()
        self.predictor: Final = Predictor(self.stale)
        self.round_trips: Final = RoundTrips()
        self.routed: Final[Cache[Hash32, ShardKey]] = Cache(ROUTED_MAX)
        """Where the latest routed calls were sent. Without that, each search for a receipt would ask all slaves."""
        self.sought: Final = deque[Recipient](maxlen=SOUGHT_MAX)
        """The latest contracts that other shards have sought here, at their home."""
        self.windows: Final[dict[ShardId, int]] = {}
        """For each shard that has lately had no time for all light calls from here, how many it gets in a round."""

    def share_memory(self, sharers: int) -> None:
        """Limit the caches, because `sharers` shards share the process's memory."""
        self.stale.share_memory(sharers)
        self.predictor.share_memory(sharers)
        self.routed.share(ROUTED_MAX, sharers)
