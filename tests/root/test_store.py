"""The root chain on disk."""

import pytest

from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.gaps import Gap
from quarkparsec.root.genesis import genesis_root_block, open_root_chain
from quarkparsec.root.store import RootStore, block_batch, gap_batch, term_batch
from quarkparsec.types import Epoch, Hash32
from tests.root.two_shards import GENESIS, SLAVES


def test_a_chain_gets_its_genesis_block_once() -> None:
    store = MemoryStore()
    chain = open_root_chain(store, GENESIS, SLAVES)
    assert chain.head() == genesis_root_block(GENESIS)
    assert open_root_chain(store, GENESIS, SLAVES).head().number == 0


def test_a_block_is_found_by_number_and_by_hash() -> None:
    store = MemoryStore()
    block = genesis_root_block(GENESIS)
    store.write(block_batch(block), sync=True)
    chain = RootStore(store)
    assert chain.block(Epoch(0)) == chain.block_by_hash(block.hash) == block
    assert chain.block(Epoch(1)) is None
    assert chain.block_by_hash(Hash32(bytes(32))) is None


def test_an_empty_store_has_no_head() -> None:
    with pytest.raises(Corrupt):
        RootStore(MemoryStore()).head()


def test_a_block_that_does_not_decode_is_corruption() -> None:
    store = MemoryStore()
    open_root_chain(store, GENESIS, SLAVES)
    key = next(key for key, _ in store.scan(b"rb", b"rc"))
    store.write({key: b"\xc0"}, sync=True)
    with pytest.raises(Corrupt):
        RootStore(store).head()


def test_terms_are_remembered() -> None:
    store = MemoryStore()
    assert RootStore(store).term() == 0
    store.write(term_batch(5), sync=True)
    assert RootStore(store).term() == 5


def test_hashes_in_and_around_a_gap_are_those_of_the_blocks() -> None:
    store, gap = MemoryStore(), Gap(Epoch(1), Epoch(5), 12)
    chain = open_root_chain(store, GENESIS, SLAVES)
    store.write(gap_batch(gap) | block_batch(gap.block(chain.head(), 6)), sync=True)
    wanted = [chain.require(number).hash for number in range(7)]
    assert len(set(wanted)) == 7
    for first, last in ((0, 0), (0, 6), (2, 4), (5, 6), (6, 6)):
        assert chain.hashes(first, last) == wanted[first : last + 1]
