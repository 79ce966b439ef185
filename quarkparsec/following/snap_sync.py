"""Snap sync: a follower begins with the state after a recent block, the *pivot*, like a chain that is pruned to
there.

From the root chain it needs the landmarks, the pivot with its base, and the hashes that contracts can ask for. A
pruned chain can't connect those to the pivot, so the producer signs them, page by page. Followers pass the request
on. On a chain with members, the pivot is a block that they have certified.

The state comes from any source, as rows of the flat tables. It is believed once each shard's rows give the state root
that the pivot names. A store keeps its place, so an interrupted download goes on.
"""

from __future__ import annotations

import zlib
from collections.abc import Sequence
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from quarkparsec.chain.block import SWEPT, RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import sign_with
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import SIGNATURE_BYTES, signer_of_text
from quarkparsec.errors import (
    Corrupt,
    InvalidInput,
    PrunedHistory,
    Unavailable,
    malformed_as,
)
from quarkparsec.following.block_range import inflate
from quarkparsec.following.producers import Producers
from quarkparsec.following.signed_chain import SignedChain
from quarkparsec.interfaces.store import Reader, Store, WriteBatch, write_in_pieces
from quarkparsec.limits import FRAME_BYTES_MAX, HISTORY_WINDOW, STATE_PAGE_ROWS
from quarkparsec.queries.state_pages import is_state_row
from quarkparsec.root import store as root_rows
from quarkparsec.root.block_rows import is_landmark
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.rows import kept_batch, rules_batch
from quarkparsec.state.first_state import settle_state
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import is_created
from quarkparsec.state.tables import GENESIS_KEY, PLACE_KEY
from quarkparsec.sync.adoption import adopt_state, origin_batch
from quarkparsec.types import Epoch, ShardId
from quarkparsec.versions import FORMAT_ROW, TRUE_BLOCKS_MARK

LANDMARK_SCAN_MAX: Final = 8_192
"""Root blocks that are looked at for one page. That takes 10 ms, or a second if they aren't true blocks."""

LANDMARK_PAGE_BYTES: Final = 2**21
"""A page ends with the block that reaches this."""

_PLACE: Final = b"z"
"""While a store is being filled: where the download goes on."""

_Rows = Annotated[list[tuple[bytes, bytes]], Meta(max_length=STATE_PAGE_ROWS)]


class Landmarks(msgspec.Struct, frozen=True, array_like=True):
    """One page of the root blocks that snap sync needs."""

    pivot: int
    first: int
    stop: int
    """Where the next page begins; after the pivot if this is the last one."""
    blocks: list[bytes]
    hashes: list[bytes]
    """In the last page, the hashes of the blocks before the pivot."""


# --- the source


def landmarks_page(signed: SignedChain, pivot: int, first: int) -> bytes:
    """A signed page. Raises PrunedHistory, Unavailable."""
    chain, head = signed.chain, signed.chain.head_number()
    if not chain.oldest() <= pivot <= head:
        raise PrunedHistory(f"block {pivot} isn't kept")
    block = chain.require(pivot)
    if (key := signed.key_of(block)) is None:
        raise Unavailable(signed.obstacle(block))
    if any(each.sweep != SWEPT for each in block.summaries):
        raise Unavailable("the shards are being swept after a split; try again when that is done")
    blocks, stop = _landmarks(chain, block, first)
    hashes = chain.hashes(max(0, pivot - HISTORY_WINDOW), pivot - 1) if stop > pivot else []
    page = msgspec.msgpack.encode(Landmarks(pivot, first, stop, blocks, list(hashes)))
    return zlib.compress(sign_with(key, _page_text(signed.genesis, page)) + page, 1)


def _landmarks(chain: RootStore, pivot: RootBlock, first: int) -> tuple[list[bytes], int]:
    wanted = pivot.number, chain.base_of(pivot.number)
    blocks: list[bytes] = []
    size_bytes = 0
    for count, (number, row) in enumerate(chain.rows(first, pivot.number + 1)):
        if count >= LANDMARK_SCAN_MAX or size_bytes >= LANDMARK_PAGE_BYTES:
            return blocks, number
        if number in wanted or is_landmark(row):
            blocks.append(chain.require(number).encode())
            size_bytes += len(blocks[-1])
    return blocks, pivot.number + 1


def pack_rows(rows: Sequence[tuple[bytes, bytes]]) -> bytes:
    """Rows of a state, as they travel."""
    return zlib.compress(msgspec.msgpack.encode(rows), 1)


def _page_text(genesis: Genesis, page: bytes) -> str:
    return f"QuarkParsec chain {data(genesis.hash)}: landmarks {data(keccak(page))}"


# --- the follower


class RootDownload:
    """Fills an empty store with the root chain up to a pivot."""

    def __init__(self, genesis: Genesis, store: Store) -> None:
        self._genesis: Final = genesis
        self._store: Final = store

    @property
    def place(self) -> tuple[int, int]:
        """The pivot, or 0 if none is chosen, and the block from which the next page begins."""
        pivot, first = msgspec.msgpack.decode(self._store.get(_PLACE) or b"\x92\0\0")
        return pivot, first

    @property
    def is_done(self) -> bool:
        """Whether the pivot is the store's head."""
        return self._store.get(_PLACE) is None and RootStore(self._store).is_begun()

    def take(
        self, packed: bytes, producers: Producers, certified: RootBlock | None = None
    ) -> None:
        """Add the next page. `certified`: the pivot, on a chain with members. Raises InvalidInput."""
        inflated = inflate(packed, FRAME_BYTES_MAX)
        signature, encoded = inflated[:SIGNATURE_BYTES], inflated[SIGNATURE_BYTES:]
        signer = signer_of_text(_page_text(self._genesis, encoded), signature)
        if signer not in producers:
            raise InvalidInput(f"the landmarks are signed by {data(signer)}, who is no producer")
        with malformed_as(InvalidInput, "malformed landmarks"):
            page = msgspec.msgpack.decode(encoded, type=Landmarks)
        producers.check(page.pivot, signer)
        pivot, first = self.place
        if pivot not in (0, page.pivot) or not first == page.first < page.stop:
            raise InvalidInput("it sent other landmarks than were asked for")
        if producers.has_members and not _ends_with(page, certified):
            raise InvalidInput(
                "its landmarks don't end with the block that the members have certified"
            )
        batch: WriteBatch = {_PLACE: msgspec.msgpack.encode((page.pivot, page.stop))}
        for block in map(RootBlock.decode, page.blocks):
            batch |= root_rows.block_batch(block)
        if page.stop > page.pivot:
            batch |= root_rows.pruned_to_batch(Epoch(page.pivot), page.hashes) | {_PLACE: None}
        self._store.write(batch, sync=False)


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
        """Whether the store is a shard's database."""
        return is_created(self._store)

    @property
    def start(self) -> bytes:
        """The key from which the next page begins."""
        return self._store.get(_PLACE) or b""

    def take(self, packed: bytes, rest: bytes) -> None:
        """Add a page. `rest` is where the next one begins; b"" if there is none.

        Raises InvalidInput. If the rows don't give the state root, they are deleted first.
        """
        with malformed_as(InvalidInput, "malformed rows"):
            rows = msgspec.msgpack.decode(inflate(packed, FRAME_BYTES_MAX), type=_Rows)
        start = self.start
        if (
            not all(start <= key and is_state_row(key, value) for key, value in rows)
            or b"" < rest <= start
        ):
            raise InvalidInput(f"it sent other rows of shard {self.shard_id} than were asked for")
        self._store.write({**dict(rows), _PLACE: rest or start or None}, sync=False)
        if rest:
            return
        try:
            self._finish()
        except Corrupt as error:
            _clear(self._store)
            raise InvalidInput(f"its state of shard {self.shard_id} is wrong: {error}") from error

    def _finish(self) -> None:
        chain, store, pivot = self._chain, self._store, self._chain.head()
        last = pivot.summaries[self.shard_id].shard_header()
        if settle_state(store, pivot.number, last.number) != last.state_root:
            raise Corrupt(f"it doesn't give the state root of block {pivot.number}")
        marks: WriteBatch = {
            _PLACE: None,
            FORMAT_ROW: TRUE_BLOCKS_MARK,
            GENESIS_KEY: self._genesis.hash,
            PLACE_KEY: Place(self.shard_id, pivot.shard_count).encode(),
        }
        marks |= origin_batch(chain, self.shard_id, pivot.number)
        marks |= kept_batch(store, pivot.number + 1) | rules_batch(pivot.next_rules)
        adopt_state(store, chain, pivot.number, marks, sync=True)


def _ends_with(page: Landmarks, pivot: RootBlock | None) -> bool:
    """Whether a page belongs to this pivot, and ends with it if it is the last."""
    if pivot is None or page.pivot != pivot.number:
        return False
    return page.stop <= page.pivot or page.blocks[-1:] == [pivot.encode()]


def _clear(store: Store) -> None:
    snapshot: Reader = store.snapshot()
    write_in_pieces(store, ((key, None) for key, _ in snapshot.scan(b"", b"\xff")))
