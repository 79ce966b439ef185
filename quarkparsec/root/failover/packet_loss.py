"""Packet loss detection: which peers of a process are behind a lossy link.

TCP hides a loss, but often waits 200 ms for it. An epoch has several round trips, so one such link among the leaders
slows the whole chain. Losses are counted, not times: a busy machine is slow, too, and another leader wouldn't help.
"""

from collections import defaultdict, deque
from typing import Final, NamedTuple

LOSS_WINDOW_MS: Final = 15_000
"""Losses count for this long. An idle connection sends 30 packets meanwhile."""

LOSSY_SAMPLES: Final = 3
"""A link is lossy once this many samples in the window have each lost more than LOSSY_SHARE. One burst isn't
enough."""

LOSSY_SHARE: Final = 0.03
"""The share of lost packets above which a sample counts as lossy. Long links of the internet lose up to a third of
that."""


class Packets(NamedTuple):
    """What a connection has sent since the last sample."""

    sent: int = 0
    lost: int = 0
    """Negative if packets that had seemed lost have arrived after all."""


class PacketLoss:
    """Detects the peers behind lossy links, from samples of each connection's counters about once a second."""

    def __init__(self) -> None:
        self.lossy: Final[set[str]] = set()
        """The peers behind lossy links. A peer stays until a whole window has no lossy sample, so that leaders don't
        change often."""
        self._samples: Final = defaultdict[str, deque[tuple[int, Packets]]](deque)

    def add_sample(self, now_ms: int, peer: str, packets: Packets) -> None:
        """Add a sample of the connection to `peer`, and update `lossy`."""
        samples = self._samples[peer]
        samples.append((now_ms, packets))
        while samples[0][0] <= now_ms - LOSS_WINDOW_MS:
            samples.popleft()
        count = sum(sample.lost > LOSSY_SHARE * sample.sent for _, sample in samples)
        lost = sum(sample.lost for _, sample in samples)
        if not count or lost <= 0:
            self.lossy.discard(peer)
        elif min(count, lost) >= LOSSY_SAMPLES:
            self.lossy.add(peer)

    def age(self, now_ms: int) -> None:
        """Forget old losses, also of peers that aren't sampled any more."""
        for peer in sorted(self.lossy):
            self.add_sample(now_ms, peer, Packets())
