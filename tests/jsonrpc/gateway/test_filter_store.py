"""Filters: the newest version counts, and there is only so much room."""

import pytest

from quarkparsec.jsonrpc.gateway import filter_store as filters_module
from quarkparsec.jsonrpc.gateway.filter_store import FilterStore
from quarkparsec.limits import FILTER_IDLE_MS
from quarkparsec.wire.queries import StoredFilter, WriteFilter


def write(
    filters: FilterStore, name: bytes, version: int, size: int = 0, network: str = "home"
) -> bool:
    return filters.write(0, WriteFilter(name, network, StoredFilter(version, bytes(size))))


def test_only_a_newer_version_replaces_a_filter() -> None:
    filters = FilterStore()
    assert filters.read(0, b"a") is None
    assert write(filters, b"a", 0)
    assert write(filters, b"a", 2, 5)
    assert not write(filters, b"a", 2)
    assert not write(filters, b"a", 1)
    assert filters.read(0, b"a") == StoredFilter(2, bytes(5))


def test_a_filter_that_nobody_uses_is_forgotten() -> None:
    filters = FilterStore()
    write(filters, b"a", 0)
    write(filters, b"b", 0)
    assert filters.read(FILTER_IDLE_MS, b"a")
    assert filters.read(FILTER_IDLE_MS + 1, b"b") is None
    assert filters.read(2 * FILTER_IDLE_MS, b"a")


def test_whoever_has_most_loses_what_was_not_used_for_the_longest_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(filters_module, "FILTER_STORE_BYTES_MAX", 10_000)
    filters = FilterStore()
    write(filters, b"modest", 0, 1_000, network="away")
    for name in (b"a", b"b", b"c"):
        write(filters, name, 0, 2_000)
    filters.read(0, b"a")
    write(filters, b"d", 0, 2_000)
    kept = [name for name in (b"modest", b"a", b"b", b"c", b"d") if filters.read(0, name)]
    assert kept == [b"modest", b"a", b"c", b"d"]
