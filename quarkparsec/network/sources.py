"""Peer selection: which source a follower fetches blocks from, and when it probes the others.

One source is *current*: it is asked for the next blocks, and holds the request until it has some. The others are
*probed* now and then: they say how far they are, and whether they have the follower's last signed block.

A source that fails, sends invalid data, or withholds a block that it has claimed, is skipped for a while, and the
next one becomes current. So does the next one if the follower has had nothing to do although another source was
ahead.

*Hops* count the distance to the producer, as in a distance-vector protocol. Followers that only follow each other
count up to a limit, and then know that they reach nobody.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import RANGE_BLOCKS_MAX
from quarkparsec.network.block_range import BlockRange, authenticate, range_bytes_max
from quarkparsec.network.evidence import Evidence, two_histories
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.network import SourceStatus

FETCH_WAIT_MS: Final = 2_000
"""How long a source holds a request while it has no new block. Proxies allow far more."""

PROBE_MS: Final = 2_000
"""How often the other sources are asked, and the current one is judged."""

PAUSE_MS_MIN: Final = 125
"""A source is skipped for this long after it has failed, and twice as long each further time."""

PAUSE_MS_MAX: Final = 4_000
"""A producer that has restarted is followed again within this time."""

HOPS_MAX: Final = 8
"""Followers in a row through which transactions still reach the producer."""

ROUTE_EXPIRY_MS: Final = HOPS_MAX * (PROBE_MS + 1_000)
"""Followers that follow each other have counted up to HOPS_MAX this long after they have lost the producer."""

IN_SYNC_MS: Final = 3_000
"""A follower is in sync if it had all known blocks this long ago, or if its head is no older."""

NEAR_BLOCKS_MAX: Final = 512
"""A follower that lacks more blocks is behind at once. A busy chain makes fewer within IN_SYNC_MS."""

NO_RESPONSE_YET: Final = "it hasn't answered yet"
"""A source's status text until its first request has ended."""

NAME_BYTES: Final = 8
"""A follower's random name, by which sources count their followers."""


def introduction(name: bytes, revision: int) -> bytes:
    """Encode a follower's `name` and the highest `revision` of the rules that it knows.

    Both are one argument, because sources of release 0.3.0 refuse a further one.
    """
    return name + bytes([revision])


def read_introduction(encoded: bytes) -> tuple[bytes, int | None]:
    """Return the follower's name and revision. The revision is None if the client is no follower, and 0 for
    release 0.3.0, which sends only a name."""
    if len(encoded) not in (NAME_BYTES, NAME_BYTES + 1):
        return encoded, None
    return encoded[:NAME_BYTES], int.from_bytes(encoded[NAME_BYTES:], "big")


class Request(NamedTuple):
    """What a source is asked."""

    first: int
    blocks: int
    """How many; 0 for a probe."""
    known: BlockSignature | None
    """The follower's last signature. A source with another block there answers with that one."""
    wait_ms: int


class Answer(NamedTuple):
    """What a source answers."""

    head: int
    hops: int | None
    packed: bytes = b""
    """A block range, if it has the first block."""
    is_other: bool = False
    """Whether the block range begins with the source's own block in place of the known one."""
    tenure: Hash32 | None = None
    """The `last_hash` of the highest tenure that it has seen. Release 0.3.0 names none."""
    is_syncing: bool = False
    """Whether the source is a follower that is behind itself."""


def read_answer(
    genesis: Genesis, trusted: Recipient | None, tip: RootBlock, request: Request, answer: Answer
) -> Sequence[SignedBlock] | Evidence:
    """Return the authenticated blocks after `tip`, or the evidence of a second history. Raises InvalidInput for
    invalid data."""
    if not answer.packed:
        return ()
    block_range = BlockRange.unpack(answer.packed, range_bytes_max(tip.shard_count))
    if answer.is_other and request.known is not None:
        return two_histories(genesis, request.known, block_range)
    if not request.blocks:
        raise InvalidInput("it sends blocks that weren't asked for")
    return authenticate(genesis, trusted, tip, block_range)


@dataclass(slots=True)
class _Source:
    """What is known of one source."""

    head: int = 0
    hops: int | None = None
    trouble: str = NO_RESPONSE_YET
    """Why the last request has failed; "" if it succeeded."""
    pause_ms: int = 0
    """The current back-off. Invariant: pause_ms == 0 or PAUSE_MS_MIN <= pause_ms <= PAUSE_MS_MAX."""
    paused_until_ms: int = 0
    probed_ms: int | None = None
    """When the source last answered; None if it hasn't since its last failure."""
    is_syncing: bool = False
    wait_ms: int = FETCH_WAIT_MS
    """How long it is asked to hold the next request."""


class Sources:
    """The sources of one follower. The caller has at most one request in flight to each."""

    def __init__(self, now_ms: int, urls: Sequence[str], head: int) -> None:
        self._sources: Final = {url: _Source() for url in urls}
        self._current = urls[0] if urls else ""
        self._judged_ms = now_ms
        self._goal = 0
        """The highest head of the other sources when the current one was last evaluated."""
        self._was_idle = False
        """Whether the follower has been without work since."""
        self._last_highest: int | None = None
        """`highest` at the previous tick; None if the current source was failing."""
        self._in_sync_ms: int | None = None
        """When the follower was last in sync."""
        self.starting = head
        """The head when the follower was last in sync."""

    @property
    def highest(self) -> int:
        """The last block that the current source claims to have."""
        return self._sources[self._current].head if self._current else 0

    def due_ms(self, url: str, *, has_room: bool) -> int:
        """Return when to send the source `url` its next request. `has_room` is whether more blocks can be queued.

        The current source is due at once if there is room, a failed one after its back-off, and others every
        `PROBE_MS`.
        """
        source = self._sources[url]
        if source.probed_ms is None or source.trouble or (url == self._current and has_room):
            return source.paused_until_ms
        return source.probed_ms + PROBE_MS

    def request(
        self, url: str, tip: int, known: BlockSignature | None, *, has_room: bool
    ) -> Request:
        """Return the request for the source `url`: for the blocks after `tip`, or a probe that asks for no blocks.

        Only the current source is asked for blocks, and only if the follower `has_room`. `known` is the follower's
        last signature.
        """
        if url != self._current or not has_room:
            return Request(tip + 1, 0, known, 0)
        wait_ms = 0 if self._sources[url].trouble else self._sources[url].wait_ms
        return Request(tip + 1, RANGE_BLOCKS_MAX, known, wait_ms)

    def answered(self, now_ms: int, url: str, request: Request, answer: Answer) -> None:
        """Record the head and the distance to the producer in `answer`, from the source `url`.

        A source that claims a requested block but doesn't send it counts as failed. Otherwise it becomes the current
        source if that one is backing off.
        """
        source = self._sources[url]
        if request.blocks and not answer.packed and max(source.head, answer.head) >= request.first:
            self.failed(
                now_ms, url, f"it claims to have block {request.first}, but doesn't send it"
            )
            return
        # Poll a source without a route to the producer quickly at first: after a handover, a route appears within
        # moments, and there may be no new block that would end a long poll.
        if answer.hops is not None:
            source.wait_ms = FETCH_WAIT_MS
        elif source.trouble or source.hops is not None:
            source.wait_ms = PAUSE_MS_MIN
        else:
            source.wait_ms = min(FETCH_WAIT_MS, 2 * source.wait_ms)
        source.head, source.hops, source.trouble = answer.head, answer.hops, ""
        source.probed_ms, source.is_syncing = now_ms, answer.is_syncing
        if request.blocks and not answer.packed:
            source.pause_ms = 0
        if self._sources[self._current].pause_ms and self._sources[self._current].trouble:
            self._current = url

    def failed(self, now_ms: int, url: str, reason: str) -> None:
        """Back off from the source `url`, which hasn't answered or has sent invalid data."""
        pause_ms = min(PAUSE_MS_MAX, max(PAUSE_MS_MIN, 2 * self._sources[url].pause_ms))
        self._sources[url] = _Source(0, None, reason, pause_ms, now_ms + pause_ms)
        if url == self._current:
            self._current = self._next(0) or url

    def tick(self, now_ms: int, head: int, head_age_ms: int, *, is_idle: bool) -> None:
        """Note whether the follower is in sync, and leave a current source that lags. Call this a few times a second.

        The source is replaced if the follower has been idle, and its `head` is still below what another source had
        `PROBE_MS` ago.
        """
        is_reachable = bool(self._current) and not self._sources[self._current].trouble
        if is_reachable:
            goal = (
                self.highest
                if self._last_highest is None
                else min(self._last_highest, self.highest)
            )
            # A time in the future says nothing about how recent the head is.
            if head >= goal or abs(head_age_ms) <= IN_SYNC_MS:
                self._in_sync_ms, self.starting = now_ms, head
        self._last_highest = self.highest if is_reachable else None
        self._was_idle |= is_idle
        if now_ms >= self._judged_ms + PROBE_MS:
            if self._was_idle and head < self._goal:
                self._current = self._next(head + 1) or self._current
            others = (source.head for url, source in self._sources.items() if url != self._current)
            self._judged_ms, self._goal, self._was_idle = now_ms, max(others, default=0), False

    def is_syncing(self, now_ms: int, head: int) -> bool:
        """Return whether the follower is far behind, has been behind for a while, or only has a source that is."""
        # Only the nearest source counts. Otherwise, two that follow each other would wait for each other.
        routes = nearest(self.statuses())
        if self.highest - head > NEAR_BLOCKS_MAX or (
            routes and self._sources[routes[0].url].is_syncing
        ):
            return True
        is_recent = self._in_sync_ms is not None and now_ms - self._in_sync_ms <= IN_SYNC_MS
        return head < self.highest and not is_recent

    def statuses(self) -> tuple[SourceStatus, ...]:
        """Return what is known of each source."""
        return tuple(
            SourceStatus(url, source.head, source.hops, source.trouble, url == self._current)
            for url, source in self._sources.items()
        )

    def _next(self, head_min: int) -> str | None:
        """Return the first healthy source after the current one whose head is at least `head_min`."""
        urls = list(self._sources)
        after = urls.index(self._current) + 1
        others = (url for url in urls[after:] + urls[: after - 1])
        return next(
            (
                url
                for url in others
                if not self._sources[url].trouble and self._sources[url].head >= head_min
            ),
            None,
        )


def nearest(sources: Sequence[SourceStatus]) -> list[SourceStatus]:
    """Return the sources through which a transaction reaches the producer, the shortest way first."""
    usable = [source for source in sources if source.hops is not None and source.hops < HOPS_MAX]
    return sorted(usable, key=lambda source: (source.hops, not source.is_current))


class Pauses:
    """A rate limit for one kind of auxiliary request, by source. Kinds that shared a limit could starve each
    other."""

    def __init__(self) -> None:
        self._due_ms: Final[dict[str, int]] = {}

    def take(self, now_ms: int, url: str) -> bool:
        """Return whether the source `url` may be queried now. If so, start its next interval."""
        is_due = now_ms >= self._due_ms.get(url, now_ms)
        if is_due:
            self._due_ms[url] = now_ms + PAUSE_MS_MAX
        return is_due
