"""The root of a list."""

from random import Random

import pytest
import rlp
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import InvalidInput
from quarkparsec.trie.building import rebuild
from quarkparsec.trie.lists import hash_parts, join_parts, ordered_root
from tests.garbage import cyclic_garbage_of
from tests.trie.stored_trie import reference_trie


def _reference_root(items: list[bytes]) -> bytes:
    return bytes(
        reference_trie({rlp.encode(index): item for index, item in enumerate(items)}).root_hash
    )


@given(st.lists(st.binary(min_size=1, max_size=60), max_size=40))
def test_the_root_is_the_reference_tries(items: list[bytes]) -> None:
    assert ordered_root(items) == _reference_root(items)


@pytest.mark.slow
@pytest.mark.parametrize("count", [1, 2, 16, 127, 128, 129, 255, 256, 257, 1_000])
def test_the_keys_change_their_length_and_the_root_stays_right(count: int) -> None:
    items = [b"item %d" % index * (1 + index % 9) for index in range(count)]
    assert ordered_root(items) == _reference_root(items)


def test_an_empty_list_has_the_empty_root() -> None:
    assert ordered_root([]) == EMPTY_TRIE_ROOT


def test_the_root_of_a_list_depends_on_its_order() -> None:
    assert ordered_root([b"one", b"two"]) != ordered_root([b"two", b"one"])


def shared(count, shards, seed):
    """A list, and each shard's items: stretches of any length, as lanes and tickets make them."""
    random = Random(seed)
    items = [random.randbytes(random.choice((1, 3, 40))) for _ in range(count)]
    owned, shard, stays = [{} for _ in range(shards)], 0, random.choice((0, 0.9, 0.99))
    for index, item in enumerate(items):
        shard = shard if random.random() < stays else random.randrange(shards)
        owned[shard][index] = item
    return items, owned


def joined(count, owned):
    return join_parts(count, [part for own in owned for part in hash_parts(count, own)])


@pytest.mark.slow
def test_the_parts_of_all_shards_give_the_root_at_every_length():
    for count in (*range(300), 511, 512, 513, 4_095, 4_096, 4_097):
        items, owned = shared(count, 1 + count % 5, count)
        plain = rebuild(((rlp.encode(n), item) for n, item in enumerate(items)), lambda *_: None)
        assert joined(count, owned) == ordered_root(items) == plain, count


@pytest.mark.slow
def test_keys_of_four_bytes_follow_those_of_three():
    items, owned = shared(65_540, 3, 3)
    plain = rebuild(((rlp.encode(n), item) for n, item in enumerate(items)), lambda *_: None)
    assert joined(len(items), owned) == plain


def test_a_range_has_few_parts_however_long_it_is():
    own = dict.fromkeys(range(1_001, 19_999), b"item")
    assert len(hash_parts(30_000, own)) < 6 * 15


def test_a_missing_part_is_named():
    parts = hash_parts(20, dict.fromkeys(set(range(20)) - {7}, b"item"))
    with pytest.raises(InvalidInput, match="no part has item 7"):
        join_parts(20, parts)


def test_parts_leave_no_reference_cycle_that_holds_their_items() -> None:
    items = dict.fromkeys(range(40), b"item")
    assert cyclic_garbage_of(lambda: join_parts(40, hash_parts(40, items))) == 0
