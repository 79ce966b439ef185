"""Snap sync: a follower starts from the state after a recent block, the *pivot*, like a chain pruned up to there.

It first fetches some root blocks (`root_download`). The state comes from any source, as rows of the flat tables. It
is trusted once each shard's rows give the state root that the pivot names. The store records the position, so an
interrupted download resumes.
"""

import zlib
from collections.abc import Sequence
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import (
    Corrupt,
    InvalidInput,
    malformed_as,
)
from quarkparsec.limits import FRAME_BYTES_MAX, STATE_PAGE_ROWS
from quarkparsec.network.block_range import inflate
from quarkparsec.primitives.store import Reader, Store, WriteBatch, write_in_pieces
from quarkparsec.replication.state_sync.consistent_cut import adopt_state, origin_batch
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.rows import kept_batch, rules_batch
from quarkparsec.shard.queries.state_pages import is_state_row
from quarkparsec.state.first_state import settle_state
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import is_created
from quarkparsec.state.tables import GENESIS_KEY
from quarkparsec.types import ShardId
from quarkparsec.versions import FORMAT_ROW, TRUE_BLOCKS_MARK

PLACE_ROW: Final = b"z"
"""The position at which the download resumes. The row exists only while a store is being filled."""

_Rows = Annotated[list[tuple[bytes, bytes]], Meta(max_length=STATE_PAGE_ROWS)]


def pack_rows(rows: Sequence[tuple[bytes, bytes]]) -> bytes:
    """Serialize and compress rows of a state."""
    return zlib.compress(msgspec.msgpack.encode(rows), 1)


class ShardDownload:
    """Fills an empty store with the state of a shard after the head of a root chain."""

    def __init__(
        self, genesis: Genesis, chain: RootStore, shard_id: ShardId, store: Store
    ) -> None:
        self.shard_id: Final = shard_id
        self._genesis: Final = genesis
        self._chain: Final = chain
        self._store: Final = store

    @property
    def is_done(self) -> bool:
        """Whether the download is complete and verified, so that the store is a shard's database."""
        return is_created(self._store)

    @property
    def start(self) -> bytes:
        """The key from which the next page begins."""
        return self._store.get(PLACE_ROW) or b""

    def take(self, packed: bytes, rest: bytes) -> None:
        """Store `packed`, a page of state rows. `rest` is the key at which the next page begins; b"" after the last.

        After the last page, the rows must give the shard's state root, or they are all deleted. Raises InvalidInput.
        """
        with malformed_as(InvalidInput, "malformed rows"):
            rows = msgspec.msgpack.decode(inflate(packed, FRAME_BYTES_MAX), type=_Rows)
        start = self.start
        if (
            not all(start <= key and is_state_row(key, value) for key, value in rows)
            or b"" < rest <= start
        ):
            raise InvalidInput(f"it sent other rows of shard {self.shard_id} than were asked for")
        self._store.write({**dict(rows), PLACE_ROW: rest or start or None}, sync=False)
        if rest:
            return
        try:
            self._finish()
        except Corrupt as error:
            clear(self._store)
            raise InvalidInput(f"its state of shard {self.shard_id} is wrong: {error}") from error

    def _finish(self) -> None:
        """Verify the state root, and turn the store into a shard's database. Raises Corrupt."""
        chain, store, pivot = self._chain, self._store, self._chain.head()
        last = pivot.summaries[self.shard_id].shard_header()
        place = Place(self.shard_id, pivot.shard_count)
        sweep = pivot.summaries[self.shard_id].sweep
        if settle_state(store, pivot.number, last.number, place, sweep) != last.state_root:
            raise Corrupt(f"it doesn't give the state root of block {pivot.number}")
        marks: WriteBatch = {
            PLACE_ROW: None,
            FORMAT_ROW: TRUE_BLOCKS_MARK,
            GENESIS_KEY: self._genesis.hash,
        }
        marks |= origin_batch(chain, self.shard_id, pivot.number)
        marks |= kept_batch(store, pivot.number + 1) | rules_batch(pivot.next_rules)
        adopt_state(store, chain, pivot.number, marks, sync=True)


def clear(store: Store) -> None:
    """Delete all that has been downloaded."""
    snapshot: Reader = store.snapshot()
    write_in_pieces(store, ((key, None) for key, _ in snapshot.scan(b"", b"\xff")))
