"""The data from which a shard answers queries: its state, its blocks and its txpool."""

from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import Final

from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Elsewhere
from quarkparsec.primitives.cache import Cache
from quarkparsec.primitives.store import Reader, Source
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.index.progress import IndexProgress, read_progress
from quarkparsec.shard.queries.state_pages import state_page
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.state.history import changes_bytes
from quarkparsec.state.proof import Proof, prove
from quarkparsec.state.stored import StateHead, read_oldest
from quarkparsec.state.view import StateView
from quarkparsec.types import Epoch, Hash32, Nonce, Recipient, ShardId, Slot

_VIEWS_MAX: Final = 8


class _FrozenBlocks(BlockStore):
    """The blocks in a snapshot."""

    @cached_property
    def first_kept(self) -> Epoch:
        return super().first_kept


class Shard:
    """Read access to one shard for queries that assume `shard_count` shards. It shows the database as it was at the
    first read."""

    def __init__(
        self,
        genesis: Genesis,
        shard_id: ShardId,
        pool: Pool | None,
        store: Source,
        shard_count: int,
    ) -> None:
        """`pool` is None in a replica that isn't the leader."""
        self._genesis: Final = genesis
        self._shard_id: Final = shard_id
        self._pool: Final = pool
        self._store: Final = store
        self._shard_count: Final = shard_count
        self._views: Final[Cache[Epoch | None, StateView]] = Cache(_VIEWS_MAX)

    def view(self, epoch: Epoch | None = None) -> StateView:
        """Return the state after `epoch`, by default the latest.

        Raises PrunedHistory, and Elsewhere after a split.
        """
        if (view := self._views.get(epoch)) is None:
            view = StateView(self._snapshot, epoch)
            if view.place.shard_count != self._shard_count:
                raise Elsewhere(f"shard {self._shard_id} has been split")
            self._views.put(epoch, view)
        return view

    def blocks(self) -> BlockStore:
        """Return the committed blocks."""
        return self._blocks

    @cached_property
    def _snapshot(self) -> Reader:
        """The snapshot of all views and blocks. A database reads fastest from the one that it has read last."""
        return self._store.snapshot()

    @cached_property
    def _blocks(self) -> BlockStore:
        return _FrozenBlocks(self._snapshot)

    def shows_code_to_all(self, contract: Recipient) -> bool:
        """Return whether callers under any shard key see the code of `contract` (`runners/evm/contract_rule.py`)."""
        return self._genesis.contract_calls == "any_key" or contract in self._genesis.everywhere

    def pending_nonce(self, sender: Recipient) -> Nonce | None:
        """Return the nonce after the pending transactions of `sender`; None if the txpool has none."""
        return self.pool().pending_nonce(sender)

    def pool(self) -> Pool:
        """Return the txpool. Raises Elsewhere if this replica isn't the leader."""
        if self._pool is None:
            raise Elsewhere(f"another replica leads shard {self._shard_id}")
        return self._pool

    def prove(
        self,
        recipient: Recipient,
        slots: Iterable[Slot],
        epoch: Epoch | None,
        roots: Sequence[Hash32] = (),
    ) -> Proof:
        """Build the Merkle proof of `recipient` and its `slots` after `epoch`, or at the head if that is None.

        `roots`: the state roots of all shards after that epoch, if known.
        """
        snapshot, then = self._store.snapshot(), None
        if epoch is not None and roots:
            then = StateHead(epoch, roots[self._shard_id % len(roots)])
        elif epoch is not None:
            then = BlockStore(snapshot).state_after(epoch)
        return prove(snapshot, recipient, slots, then)

    def changes_exceed(self, epoch: Epoch, size_bytes: int) -> bool:
        """Return whether the lists of keys that changed after `epoch` are larger than `size_bytes`."""
        return changes_bytes(self._store, epoch, None, size_bytes) > size_bytes

    def state_page(
        self, epoch: Epoch, shard_count: int, start: bytes
    ) -> tuple[list[tuple[bytes, bytes]], bytes]:
        """Return a page of the state after `epoch`, which had `shard_count` shards, and the next page's first key.

        Raises PrunedHistory.
        """
        snapshot = self._store.snapshot()
        is_split = StateView(snapshot, epoch).place.shard_count != shard_count
        return state_page(snapshot, epoch, start, is_split=is_split)

    def oldest_state(self) -> Epoch:
        """Return the oldest epoch whose state is still kept."""
        return read_oldest(self._store)

    def index_progress(self) -> IndexProgress:
        """Return the progress of the history index."""
        return read_progress(self._store.snapshot())

    def size_bytes(self) -> int:
        """Return the approximate size of the database."""
        return self._store.size_bytes()
