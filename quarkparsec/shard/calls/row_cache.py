"""The cache of accounts and storage words that a slave or a sandbox keeps for its calls, from block to block.

It has one rule: **a shard's row, read at one block, is valid for that block, and for the later blocks for which that
shard has reported that the row hasn't changed.**

So it holds nothing that was concluded from several rows, such as where an account lives. The halves of a split are
new shards, of which nothing is known. A development chain changes its past, so each of its queries gets a new cache.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, Final

from quarkparsec.limits import CODE_CACHE_MAX, KNOWN_ROWS_MAX, LENT_AT_ONCE_MAX, PREDICTORS_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.prediction import Predictor
from quarkparsec.types import Epoch, Hash32, ShardId, ShardKey

Row = tuple[ShardId, bytes]
"""A shard, and the key of an account or a word in its database."""

Cached = tuple[Epoch, Any]
"""The block at which a row was read, and its account (None if there is none) or its word."""


@dataclass(slots=True)
class _Checked:
    """The range of blocks for which a shard has reported all changed rows, which have been evicted.

    Invariant: a row cached at a block b, with since ≤ b ≤ until, has the same value at all blocks from b to until.
    """

    since: Epoch
    until: Epoch
    used: dict[Row, ShardKey] = field(default_factory=dict)
    """The rows that calls have read since their last change, with the shard keys under which to request them."""


class RowCache:
    """The rows and codes that one process has read."""

    def __init__(self, first_block: int = 0) -> None:
        """Before `first_block`, the state changed in ways that no shard reports, such as a migration."""
        self.codes: Final[Cache[Hash32, bytes]] = Cache(CODE_CACHE_MAX)
        self.predictors: Final[Cache[tuple[str, bytes], Predictor]] = Cache(PREDICTORS_MAX)
        """By client, and contract ‖ selector (`batch`). They only choose what is fetched ahead."""
        self.spread_predictors: Final[Cache[tuple[bytes, int], Predictor]] = Cache(PREDICTORS_MAX)
        self.spread_misses: Final[Cache[tuple[bytes, int], int]] = Cache(PREDICTORS_MAX)
        """By function, the predictors of `spread_ahead`, and how often each has missed."""
        self._rows: Cache[Row | tuple[Row, Epoch], Cached] = Cache(KNOWN_ROWS_MAX)
        self._checked: Final[dict[ShardId, _Checked]] = {}
        self._first_block: Final = Epoch(first_block)
        self._shard_count = 0

    def use_shards(self, shard_count: int) -> None:
        """Clear all cached rows if `shard_count` differs from the count for which they were cached."""
        if shard_count != self._shard_count:
            self._shard_count, self._rows = shard_count, Cache(KNOWN_ROWS_MAX)
            self._checked.clear()

    def get(
        self, row: Row, key: ShardKey, epoch: Epoch, check: Callable[[ShardId, Epoch], None]
    ) -> Cached | None:
        """Return the cached `row` as of `epoch`, or None if no cached value is known to be valid there.

        `check(shard_id, block)` must pass the shard's changes after that block to `drop`. `key` is the shard key
        under which the row can be fetched again.
        """
        checked = self._checked.get(row[0]) or self._begin(row[0], epoch)
        cached = self._rows.get(row)
        if cached is not None and cached[0] < epoch > checked.until:
            check(row[0], checked.until)
            cached = self._rows.get(row)
        if len(checked.used) < LENT_AT_ONCE_MAX:
            checked.used[row] = key
        if cached is not None and checked.since <= cached[0] <= epoch:
            return cached
        return self._rows.get((row, epoch)) if epoch < checked.until else None

    def put(self, row: Row, epoch: Epoch, value: object) -> None:
        """Cache the `value` that a shard returned for `row` as of `epoch`."""
        # The shard won't report its changes up to `until` again. So an older value is valid only for its own block.
        is_old = epoch < (self._checked.get(row[0]) or self._begin(row[0], epoch)).until
        self._rows.put((row, epoch) if is_old else row, (epoch, value))

    def drop(
        self, shard_id: ShardId, changed: Iterable[bytes] | None, until: Epoch
    ) -> dict[Row, ShardKey]:
        """Evict the `changed` rows of a shard, or all its rows if None, and mark it as checked up to block `until`.

        Return the evicted rows that were in use, with their shard keys.
        """
        checked = self._checked[shard_id]
        used, checked.until = checked.used, until
        if changed is None or len(used) >= LENT_AT_ONCE_MAX:
            checked.used = {}
        if changed is None:
            checked.since = until
            return used
        rows = [(shard_id, key) for key in changed]
        return {row: used.pop(row) for row in rows if self._rows.pop(row) and row in used}

    def _begin(self, shard_id: ShardId, epoch: Epoch) -> _Checked:
        """Start tracking the changes of `shard_id` at block `epoch`, or at the chain's first block if
        that is later.
        """
        first = max(epoch, self._first_block)
        return self._checked.setdefault(shard_id, _Checked(first, first))
