"""Snap sync of the root chain: downloads the root blocks that a pruned chain would keep, and the block hashes that
contracts can read. Those blocks are the *pivot*, whose state is synced, and the *landmarks*, which create contracts,
split the shards or change the rules. An empty pivot also needs its *base*, the last block in which a shard took part.

On a chain with members, the pivot is certified, and any cluster sends *certified pages*. They are trusted once the
whole store passes `certified_chain`.

Otherwise, nothing connects pruned blocks to the pivot, so the producer signs each page, and followers pass the
request on. That is also the last resort on a chain with members that release 0.9.0 has pruned. Even then, the members
themselves are proved.

The store records the position, so an interrupted download resumes. After an invalid page, the store is emptied.
"""

import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from typing import Final

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.signed import rules_after, sign_with
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import SIGNATURE_BYTES, signer_of_text
from quarkparsec.errors import Corrupt, InvalidInput, PrunedHistory, Unavailable, malformed_as
from quarkparsec.limits import FRAME_BYTES_MAX, HISTORY_WINDOW
from quarkparsec.network.block_proof import BlockProof, Proven
from quarkparsec.network.block_range import decode_verified_root, inflate
from quarkparsec.network.certified_chain import (
    check_landmarks,
    check_members,
    has_provable_landmarks,
)
from quarkparsec.network.signed_chain import SignedChain
from quarkparsec.network.snap_sync import PLACE_ROW, clear
from quarkparsec.network.tenure_exchange import read_succession
from quarkparsec.primitives.store import Overlay, Reader, Store, WriteBatch
from quarkparsec.root import store as root_rows
from quarkparsec.root.block_rows import encode_row, is_landmark
from quarkparsec.root.blocks import is_swept
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.landmarks import LANDMARK_SCAN_MAX, read_certificate
from quarkparsec.root.signers.anchor import anchor_batch, has_anchor
from quarkparsec.root.signers.authority import Authority
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch

LANDMARK_PAGE_BYTES: Final = 2**21
"""A page ends with the block that reaches this."""


class Landmarks(msgspec.Struct, frozen=True, array_like=True):
    """One page of the root blocks that snap sync needs."""

    pivot: int
    first: int
    stop: int
    """Where the next page begins; after the pivot if this is the last one."""
    blocks: list[bytes]
    hashes: list[bytes]
    """Only in the last page: the block hashes that contracts can read, up to where all blocks are sent."""


# --- the source


def signed_page(signed: SignedChain, pivot: int, first: int) -> bytes:
    """Return the page of root blocks for `pivot` that starts at block `first`, signed with the producer's key.

    Raises PrunedHistory, and Unavailable if this cluster can't sign, or is collecting the garbage of a split.
    """
    page = msgspec.msgpack.encode(_page(signed.chain, pivot, pivot, first))
    block = signed.chain.require(pivot)
    # Members may have certified no later block, and need a new one among them to do so.
    if not (is_swept(block) or rules_after(signed.genesis, block).members):
        raise Unavailable(
            "the shards are collecting the garbage of a split; try again when that is done"
        )
    if (key := signed.key_of(block.number) or signed.key_of(block.number + 1)) is None:
        raise Unavailable(signed.obstacle(block.number))
    return zlib.compress(sign_with(key, _page_text(signed.genesis, page)) + page, 1)


def certified_page(
    genesis: Genesis, chain: RootStore, certified: int, first: int, wants_parent: bool = False
) -> bytes:
    """Return the page of root blocks from `first` on, for a snap sync to the block `certified`.

    It comes with the members' certificate of the landmarks. A follower has no transactions of its pivot, so it can't
    show that block. If it `wants_parent`, the pivot is the block before, where this chain has kept that.

    Raises PrunedHistory, Unavailable.
    """
    if not has_provable_landmarks(genesis, chain):
        raise PrunedHistory("the members haven't certified the landmarks of the pruned blocks")
    if certified > chain.head_number():
        raise Unavailable(f"there is no block {certified} yet")
    certificate = chain.landmark_certificate()
    if certified < max(linked := _first_linked(certificate), chain.oldest()):
        raise Unavailable(
            f"later blocks than {certified} have been certified during the download; try again"
        )
    has_parent = certified > max(1, linked, chain.oldest())
    pivot = certified - 1 if wants_parent and has_parent else certified
    return pack_certified(_page(chain, pivot, linked, first), certificate)


def pack_certified(page: Landmarks, certificate: bytes) -> bytes:
    """Serialize a certified page."""
    return zlib.compress(msgspec.msgpack.encode((page, certificate)), 1)


def _page(chain: RootStore, pivot: int, linked: int, first: int) -> Landmarks:
    """Return the page of root blocks up to `pivot` that starts at block `first`. Raises PrunedHistory.

    From block `linked` on, it has every block. Before that, it has only the landmarks, and if `linked` is empty, the
    block whose summaries that repeats.
    """
    if not chain.oldest() <= pivot <= chain.head_number():
        raise PrunedHistory(f"block {pivot} isn't kept")
    blocks: list[bytes] = []
    base, size_bytes = chain.base_of(linked), 0
    for count, (number, row) in enumerate(chain.rows(first, pivot + 1)):
        if count >= LANDMARK_SCAN_MAX or size_bytes >= LANDMARK_PAGE_BYTES:
            return Landmarks(pivot, first, number, blocks, [])
        if number >= linked or number == base or is_landmark(row):
            blocks.append(chain.require(number).encode())
            size_bytes += len(blocks[-1])
    return Landmarks(pivot, first, pivot + 1, blocks, list(chain.hashes_seen_after(linked)[:-1]))


def _page_text(genesis: Genesis, page: bytes) -> str:
    return f"QuarkParsec chain {data(genesis.hash)}: landmarks {data(keccak(page))}"


def _first_linked(certificate: bytes) -> Epoch:
    """Return the block of a landmark `certificate`, from which on all root blocks are sent; 0 without one."""
    return read_certificate(certificate).number if certificate else Epoch(0)


# --- the follower


class RootDownload:
    """Fills an empty store with the root chain up to a pivot."""

    def __init__(self, genesis: Genesis, store: Store, anchor: RootBlock | None = None) -> None:
        """Prepare to fill `store`. `anchor`: a trusted block that the chain must contain."""
        self._genesis: Final = genesis
        self._anchor: Final = anchor
        self._store: Final = store

    @property
    def place(self) -> tuple[int, int]:
        """The pivot, or 0 if none is chosen, and the block from which the next page begins."""
        pivot, first = msgspec.msgpack.decode(self._store.get(PLACE_ROW) or b"\x92\0\0")
        return pivot, first

    @property
    def start(self) -> bytes:
        """Where the next page begins, as bytes in ascending order; b"" at first."""
        return first.to_bytes(8, "big") if (first := self.place[1]) else b""

    @property
    def is_done(self) -> bool:
        """Whether the pivot is the store's head."""
        return self._store.get(PLACE_ROW) is None and RootStore(self._store).is_begun()

    def take_certified(self, packed: bytes, proof: BlockProof, proven: Proven) -> None:
        """Store `packed`, the next page of root blocks of a chain with members.

        With the last page, the whole download is verified against `proof` and its result `proven`, which may be for a
        later block than at earlier pages. An invalid page empties the store, and raises InvalidInput.
        """
        with self._cleared_on_error():
            page, certificate = msgspec.msgpack.decode(
                inflate(packed, FRAME_BYTES_MAX), type=tuple[Landmarks, bytes]
            )
            linked = _first_linked(certificate)
            batch = self._batch(page, min(page.pivot, proven.block.number), linked)
            if page.stop > page.pivot:
                batch |= root_rows.linked_batch(linked, certificate)
                batch |= self._proved(batch, proof, proven.authority, proven.block)
                chain = RootStore(Overlay(self._store, batch))
                check_landmarks(proven.authority, chain)
                _check_has_nothing_else(chain)
            else:
                batch[PLACE_ROW] = msgspec.msgpack.encode((0, page.stop))
            self._store.write(batch, sync=False)

    def take_signed(
        self, packed: bytes, proof: BlockProof, authority: Authority, pivot: RootBlock | None
    ) -> None:
        """Store `packed`, the next page of root blocks, after checking that a producer has signed it.

        `pivot` is the block that the members have certified. Without members it is None, and the producer chooses it.
        With the last page, the download is verified against `proof`. An invalid page empties the store, and raises
        InvalidInput.
        """
        with self._cleared_on_error():
            inflated = inflate(packed, FRAME_BYTES_MAX)
            signature, encoded = inflated[:SIGNATURE_BYTES], inflated[SIGNATURE_BYTES:]
            signer = signer_of_text(_page_text(self._genesis, encoded), signature)
            named = (pivot.producer, rules_after(self._genesis, pivot).producer) if pivot else ()
            if not (signer in named if pivot else authority.was_ever_producer(signer)):
                raise InvalidInput(
                    f"the landmarks are signed by {data(signer)}, who is not a producer"
                )
            page = msgspec.msgpack.decode(encoded, type=Landmarks)
            if not pivot and signer != authority.producer_of(page.pivot + 1):
                authority.check_producer(page.pivot, signer)
            if not pivot and authority.has_members:
                raise InvalidInput("the chain has members, who must certify the pivot")
            # Certified pages have no pivot yet, and nobody has signed them. So no signed one may follow them.
            batch = self._batch(
                page, self.place[0] if self.start else page.pivot, Epoch(page.pivot)
            )
            if page.stop > page.pivot:
                batch |= self._proved(batch, proof, authority, pivot)
            self._store.write(batch, sync=False)

    def _batch(self, page: Landmarks, pivot: int, linked: Epoch) -> WriteBatch:
        """Check that `page` is the next page for `pivot`, and return the rows that store it. Raises InvalidInput.

        `linked` is the block from which on all root blocks are sent. The last page also marks the chain as pruned.
        """
        blocks, first = list(map(RootBlock.decode, page.blocks)), self.place[1]
        numbers = first - 1, *(block.number for block in blocks), page.stop
        is_asked = page.pivot == pivot and page.first == first
        is_next = is_asked and pivot >= linked and first < page.stop <= pivot + 1
        if not is_next or any(before >= after for before, after in pairwise(numbers)):
            raise InvalidInput("it sent other landmarks than were asked for")
        batch: WriteBatch = {PLACE_ROW: msgspec.msgpack.encode((pivot, page.stop))}
        for block in blocks:
            batch |= root_rows.block_batch(block)
        if page.stop <= pivot:
            return batch
        if len(page.hashes) != min(linked, HISTORY_WINDOW) or any(
            len(block_hash) != 32 for block_hash in page.hashes
        ):
            raise InvalidInput("it sent other hashes than contracts can ask for")
        batch |= root_rows.pruned_to_batch(linked, page.hashes)
        return batch | root_rows.kept_batch(Epoch(pivot + 1)) | {PLACE_ROW: None}

    def _proved(
        self, batch: WriteBatch, proof: BlockProof, authority: Authority, proven: RootBlock | None
    ) -> WriteBatch:
        """Verify the complete download, the store plus the last page's `batch`, against `proof`. Raises InvalidInput.

        It must end with the block `proven`, if there is one, or with its parent, have the same changes of members as
        `authority`, and contain any anchor. Returns the rows that store the proof's signatures and certificates.
        """
        reader: Reader = Overlay(self._store, batch)
        chain, certificates = RootStore(reader), Certificates(self._genesis, reader)
        head = decode_verified_root(chain.head().encode())
        is_proven = proven is None or head.hash in (proven.hash, proven.header.parent_hash)
        if head.number != chain.oldest() or not is_proven:
            raise InvalidInput("its landmarks don't end with the pivot")
        changes = [change for change in authority.changes if change.number <= head.number]
        if certificates.authority.changes != changes:
            raise InvalidInput("its landmarks have other members than it has proved")
        signatures = (
            read_succession(self._genesis, packed).signature for packed in proof.successions
        )
        rows = root_rows.copied_signatures(
            signature.encode() for signature in signatures if signature
        )
        encoded = *(certificate for _, certificate in proof.member_changes), proof.certificate
        for certificate in map(Certificate.decode, filter(None, encoded)):
            if certificates.certified < certificate.number <= head.number:
                rows |= certificates.add(certificate)
            elif certificate.number == head.number + 1:
                rows |= certificates.miss(certificate)
        check_members(self._genesis, Overlay(reader, rows))
        if (anchor := self._anchor) is None:
            return rows
        last = proven or head
        if last.number < anchor.number:
            raise InvalidInput(
                f"it proves only block {last.number}, but --anchor is block {anchor.number}, which must be finalized"
            )
        if last.hash != anchor.hash and not has_anchor(chain, authority, anchor):
            raise InvalidInput("its history lacks the block of --anchor")
        return rows | anchor_batch(anchor)

    @contextmanager
    def _cleared_on_error(self) -> Iterator[None]:
        """Empty the store if a page is invalid, because the error may be in an earlier page."""
        try:
            with malformed_as(InvalidInput, "its landmarks are wrong"):
                yield
        except (Corrupt, InvalidInput) as error:
            clear(self._store)
            raise InvalidInput(str(error)) from error


def _check_has_nothing_else(chain: RootStore) -> None:
    """Raise InvalidInput if the downloaded `chain` stores a root block that `check_landmarks` hasn't verified."""
    linked = chain.first_linked()
    base = chain.base_of(linked)
    for number, row in chain.rows(0, chain.head_number() + 1):
        is_wanted = number >= linked or number == base or is_landmark(row)
        if not is_wanted or row != encode_row(chain.require(number)):
            raise InvalidInput(f"nothing proves its block {number}")
