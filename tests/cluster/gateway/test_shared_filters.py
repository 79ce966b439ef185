"""Filters at two slaves: one of them may be away or may have forgotten them."""

from typing import cast

import pytest

from cluster.gateway.shared_filters import SharedFilters
from cluster.gateway.slaves import Slaves
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.gateway.filter_store import FilterStore
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import FilterResponse, ReadFilter, StoredFilter, WriteFilter, Written
from tests.cluster.steady_loop import run_steadily

NAMES = ["slave-0", "slave-1", "slave-2"]


class Holders:
    """Slaves that only keep filters; some are away."""

    def __init__(self) -> None:
        self.names = NAMES
        self.filters = {name: FilterStore() for name in NAMES}
        self.away: set[str] = set()

    async def request(self, name: str, message: Message, kind: type[Message]) -> Message:
        if name in self.away:
            raise Unavailable(f"{name} can't be reached")
        if isinstance(message, ReadFilter):
            return FilterResponse(self.filters[name].read(0, message.name))
        assert isinstance(message, WriteFilter)
        return Written(self.filters[name].write(0, message))

    def having(self, stored: bytes) -> list[str]:
        """The slaves that have a filter."""
        return [name for name in NAMES if self.filters[name].read(0, stored)]


def filters_at(holders: Holders) -> SharedFilters:
    return SharedFilters(cast("Slaves", holders))


def write(filters: SharedFilters, version: int, value: bytes = b"") -> bool:
    return run_steadily(
        filters.write(WriteFilter(b"filter", "home", StoredFilter(version, value)))
    )


def read(filters: SharedFilters) -> StoredFilter | None:
    return run_steadily(filters.read(b"filter"))


def test_a_filter_outlives_either_of_its_slaves() -> None:
    holders = Holders()
    filters = filters_at(holders)
    assert read(filters) is None
    assert write(filters, 0, b"old")
    both = holders.having(b"filter")
    assert len(both) == 2
    for name in both:
        holders.away = {name}
        assert read(filters) == StoredFilter(0, b"old")
        holders.away = set()
    first, second = both
    holders.filters[first] = FilterStore()  # it has restarted
    assert read(filters) == StoredFilter(0, b"old")
    holders.away = {second}
    assert write(filters, 1, b"new")
    holders.away = set()
    assert read(filters) == StoredFilter(1, b"new")


def test_only_one_of_two_writers_succeeds() -> None:
    filters = filters_at(Holders())
    assert [write(filters, 0), write(filters, 1), write(filters, 1)] == [True, True, False]


def test_a_filter_that_may_be_at_a_slave_that_is_away_is_not_missing() -> None:
    holders = Holders()
    filters = filters_at(holders)
    write(filters, 0)
    first, second = holders.having(b"filter")
    holders.filters[first] = FilterStore()
    holders.away = {second}
    with pytest.raises(Unavailable):
        read(filters)
    holders.away = set(NAMES)
    with pytest.raises(Unavailable):
        write(filters, 1)
