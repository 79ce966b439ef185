"""A committed block can be read from disk."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt
from quarkparsec.limits import ROOT_HASHES_KEPT
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.rows import TransactionPlace
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.types import Epoch, Fingerprint, Hash32
from tests.shard.blocks.entry_rows import entry_row
from tests.shard.blocks.three_blocks import (
    driven_over_three_blocks,
)
from tests.shard.cluster_of_one import BOB, CAROL


def test_transactions_and_receipts_are_found_by_hash_and_position() -> None:
    blocks = driven_over_three_blocks().machine.blocks
    transaction = BOB.sign(0, CAROL.recipient, 1)
    place = blocks.place(transaction.hash)
    assert place == TransactionPlace(Epoch(1), 0)
    stored = blocks.transaction(place)
    assert stored is not None
    assert stored.entry.raw == transaction.raw
    assert stored.receipt().gas_used == 21_000
    assert blocks.place(Hash32(bytes(32))) is None
    assert blocks.transaction(TransactionPlace(Epoch(1), 2)) is None


def test_a_block_can_be_read_from_a_position_on_and_tells_its_size() -> None:
    blocks = driven_over_three_blocks().machine.blocks
    whole = list(blocks.transactions(Epoch(1)))
    assert len(whole) == 2
    assert [list(blocks.transactions(Epoch(1), first)) for first in (1, 2)] == [whole[1:], []]
    assert blocks.body_bytes(Epoch(1)) == sum(map(len, map(entry_row, whole)))


def test_a_whole_block_can_be_read() -> None:
    driven = driven_over_three_blocks()
    for announced in driven.announced:
        number = announced.block.number
        assert driven.machine.blocks.block(number) == announced.block
        assert driven.machine.blocks.receipts(number) == announced.receipts
    assert driven.machine.blocks.block(Epoch(4)) is None


def test_a_transaction_has_a_fingerprint_and_is_found_by_it() -> None:
    blocks = driven_over_three_blocks().machine.blocks
    for epoch, count in ((1, 2), (2, 0), (3, 2)):
        places = [TransactionPlace(Epoch(epoch), position) for position in range(count)]
        fingerprints = [blocks.fingerprint(place) for place in places]
        assert fingerprints == [(epoch, 1, position) for position in range(count)]
        assert [blocks.place_of(each) for each in fingerprints] == places
        assert blocks.place_of(Fingerprint(Epoch(epoch), 1, count)) is None
    assert blocks.place_of(Fingerprint(Epoch(4), 1, 0)) is None
    with pytest.raises(Corrupt, match="block 4 has transactions but no header"):
        blocks.fingerprint(TransactionPlace(Epoch(4), 0))


def test_a_block_without_one_of_its_transactions_is_corrupt() -> None:
    driven = driven_over_three_blocks()
    driven.store.write({rows.entry_key(TransactionPlace(Epoch(1), 1)): None}, sync=False)
    with pytest.raises(Corrupt, match="the transaction count of block 1 is 1, not 2"):
        driven.machine.blocks.block(Epoch(1))


def follow_roots(store: MemoryStore, epochs: range, salt: bytes = b"") -> None:
    hashes = [keccak(salt + b"%d" % epoch) for epoch in epochs]
    store.write(rows.root_batch(store, Epoch(epochs[-1]), hashes), sync=False)


@pytest.mark.parametrize(
    "held", [2, ROOT_HASHES_KEPT - 1, ROOT_HASHES_KEPT + 1, ROOT_HASHES_KEPT + 9]
)
@pytest.mark.parametrize("count", [1, 3])
def test_hashes_that_go_on_get_the_same_rows_without_reading(held: int, count: int) -> None:
    store, head = MemoryStore(), Epoch(held + count - 1)
    follow_roots(store, range(held // 2))
    follow_roots(store, range(held // 2, held))
    hashes = [keccak(b"%d" % epoch) for epoch in range(held, head + 1)]
    assert rows.next_roots_batch(head, hashes) == rows.root_batch(store, head, hashes)


def test_only_the_last_root_hashes_are_kept() -> None:
    store, last = MemoryStore(), ROOT_HASHES_KEPT + 9
    follow_roots(store, range(last - 20))
    for epoch in range(last - 20, last + 1):
        follow_roots(store, range(epoch, epoch + 1))
        assert BlockStore(store).last_root() == (epoch, keccak(b"%d" % epoch))
    blocks = BlockStore(store)
    assert [epoch for epoch in range(-1, last + 9) if blocks.root_hash(epoch)] == [
        *range(9, last + 1)
    ]


@pytest.mark.parametrize(
    ("first", "salt", "oldest"), [(10, b"", 0), (7, b"", 0), (11, b"", 11), (7, b"other", 7)]
)
def test_root_hashes_are_dropped_unless_they_lead_to_the_new_ones(
    first: int, salt: bytes, oldest: int
) -> None:
    store = MemoryStore()
    follow_roots(store, range(10))
    follow_roots(store, range(first, 20), salt)
    kept = [epoch for epoch in range(30) if BlockStore(store).root_hash(epoch)]
    assert kept == [*range(oldest, 20)]


def test_undecodable_bytes_are_corrupt() -> None:
    driven = driven_over_three_blocks()
    driven.store.write({rows.epoch_key(rows.HEADER, 1): b"\xc0"}, sync=False)
    driven.store.write({rows.entry_key(TransactionPlace(Epoch(1), 0)): b"\xc0"}, sync=False)
    driven.store.write({rows.SEALED: b"\xc0"}, sync=False)
    blocks = driven.machine.blocks
    with pytest.raises(Corrupt):
        blocks.header(Epoch(1))
    with pytest.raises(Corrupt):
        blocks.transaction(TransactionPlace(Epoch(1), 0))
    with pytest.raises(Corrupt):
        blocks.sealed_record()


def test_a_header_whose_allow_lists_are_lost_is_corrupt() -> None:
    driven = driven_over_three_blocks()
    key = rows.epoch_key(rows.HEADER, 1)
    rules = driven.genesis.rules._replace(senders=frozenset({BOB.recipient}))
    stored = rows.decode_header_row(driven.store.get(key))._replace(rules=rules)
    driven.store.write({key: rows.header_row(stored)}, sync=False)
    with pytest.raises(Corrupt, match="the block's rules are missing"):
        BlockStore(driven.store).block(Epoch(1))
