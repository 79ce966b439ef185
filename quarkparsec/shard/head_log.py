"""Lazy commits: the last root blocks, which a slave keeps once for all its dormant shards.

The master sends a dormant shard nothing (`root.orders`). When a client needs such a shard at the head, its slave
makes the Commit from this log. That takes no round trip, and works while the master is disconnected.

The log can advance a shard only if it has every root block since the shard's own head, and the shard has a block in
none of them. After a gap the log starts over. Gaps come from broken connections, and then the master wakes the
shards.
"""

from collections import deque
from itertools import islice
from typing import Final

from msgspec.structs import replace

from quarkparsec.limits import BLOCK_HASH_WINDOW, DORMANT_BLOCKS_MAX
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.states import Idle
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.epoch import Commit, HeadAdvanced


class HeadLog:
    """An unbroken run of root blocks from one master."""

    def __init__(self) -> None:
        self._last: Commit | None = None
        # A follower commits up to a window of empty blocks at once.
        self._hashes: Final = deque[bytes](maxlen=DORMANT_BLOCKS_MAX + BLOCK_HASH_WINDOW)
        """The hashes of consecutive root blocks of one term. Invariant: the last is `_last.root_hash`."""
        self._last_blocks: Final[dict[ShardId, Epoch]] = {}
        """By shard, the last epoch since the log's latest gap in which it had a block."""

    @property
    def first_kept(self) -> int:
        """The block before which blocks may be pruned."""
        return 0 if self._last is None else self._last.first_kept

    def take(self, news: HeadAdvanced) -> None:
        """Append the root blocks that the master reports in `news`. After a gap or a new term, clear
        the log first.
        """
        commit, last = news.commit, self._last
        parent = commit.epoch - len(commit.skipped) - 1
        if last is None or (last.term, last.epoch) != (commit.term, parent):
            self._hashes.clear()
            self._last_blocks.clear()
        self._last = commit
        self._hashes.extend((*commit.skipped, commit.root_hash))
        self._last_blocks.update(dict.fromkeys(news.participants, commit.epoch))

    def epoch_of(self, machine: ShardMachine) -> Epoch:
        """Return the latest root block for which the shard of `machine` is known to be up to date.

        That is the log's last block if the shard is idle, and made no block in any of the root blocks that it has
        missed. Otherwise it is the last root block that the shard has applied.
        """
        last, applied = self._last, machine.root_head.epoch
        if last is None or last.term != machine.term or not isinstance(machine.state, Idle):
            return applied
        is_covered = 0 < last.epoch - applied <= len(self._hashes)
        is_complete = self._last_blocks.get(machine.shard_id, 0) <= applied
        return last.epoch if is_covered and is_complete else applied

    def commit_for(self, machine: ShardMachine) -> Commit | None:
        """Build the Commit that advances the dormant shard of `machine` to the log's last block.

        Return None if the shard is there already, or if only the master can advance it.
        """
        lag = self.epoch_of(machine) - machine.root_head.epoch
        if self._last is None or not lag:
            return None
        skipped = tuple(islice(reversed(self._hashes), 1, lag))[::-1]
        return replace(
            self._last,
            shard_id=machine.shard_id,
            block_hash=machine.block_hash,
            skipped=skipped,
        )
