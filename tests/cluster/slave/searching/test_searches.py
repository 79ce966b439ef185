"""A slave ends a page of a search by its clock."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

from cluster.slave.searching import searches
from cluster.slave.searching.time_slices import TimeSlices
from quarkparsec.limits import SEARCH_PAGE_MS
from tests.cluster.steady_loop import run_steadily


def test_a_slow_lookup_leaves_a_page_all_its_time_for_reading(monkeypatch):
    clock = SimpleNamespace(ms=0)

    def search(_reader, _query, is_over):
        clock.ms += 2 * SEARCH_PAGE_MS
        blocks = 1
        while not is_over():
            clock.ms += SEARCH_PAGE_MS * 0.3
            blocks += 1
            yield
        return blocks

    async def page():
        return await searches.Searches(TimeSlices()).handle(Mock(reached=AsyncMock()), Mock())

    monkeypatch.setattr(searches, "search", search)
    monkeypatch.setattr(searches, "monotonic", lambda: clock.ms / 1000)
    assert run_steadily(page()) == 5
