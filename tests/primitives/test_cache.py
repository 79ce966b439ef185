"""The size of the cache is limited."""

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.primitives.cache import FULL_CACHE_SHARDS, Cache, memory_share

KEYS = st.integers(0, 9)
OPERATIONS = st.lists(st.tuples(st.sampled_from(["put", "get", "pop"]), KEYS), max_size=60)


@given(OPERATIONS, st.integers(2, 8))
def test_a_value_is_the_latest_one_or_missing(
    operations: list[tuple[str, int]], entries_max: int
) -> None:
    cache, last = Cache[int, str](entries_max), dict[int, str]()
    for count, (operation, key) in enumerate(operations):
        if operation == "put":
            last[key] = str(count)
            cache.put(key, last[key])
        elif operation == "pop":
            assert cache.pop(key) in (last.pop(key, None), None)
            assert cache.get(key) is None
        else:
            assert cache.get(key) in (last.get(key), None)
        assert len(cache) <= entries_max


def test_used_entries_outlive_unused_ones() -> None:
    cache = Cache[int, str](8)
    cache.put(0, "used")
    cache.put(1, "not used")
    for key in range(2, 100):
        cache.put(key, "passing by")
        assert cache.get(0) == "used"
    assert cache.get(1) is None


def test_an_entry_survives_new_ones_up_to_half_the_limit() -> None:
    cache = Cache[int, str](8)
    cache.put(0, "here")
    for key in range(1, 5):
        cache.put(key, "passing by")
    assert cache.get(0) == "here"


def test_a_cache_shrinks_to_a_lower_limit_as_entries_are_added() -> None:
    cache = Cache[int, str](100)
    for key in range(100):
        cache.put(key, "")
    cache.limit(10)
    for key in range(100, 110):
        cache.put(key, "")
    assert len(cache) <= 10
    assert cache.get(109) == ""


@given(st.integers(1, 10**6), st.integers(1, 300))
def test_the_total_size_of_all_shards_caches_is_limited(size: int, sharers: int) -> None:
    share = memory_share(size, sharers)
    assert share <= size
    assert share * sharers <= size * FULL_CACHE_SHARDS
    assert share == size or sharers > FULL_CACHE_SHARDS


def test_many_values_at_once_keep_the_bound_and_renew_those_that_are_found() -> None:
    cache = Cache[int, int](8)
    cache.put_all({number: number for number in range(100)})
    assert len(cache) <= 8
    assert cache.get_all([0, 99]) == {99: 99}
    cache.put_all({100: 100, 101: 101, 102: 102})
    assert cache.get_all([98, 99]) == {99: 99}
