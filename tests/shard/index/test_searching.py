"""Whatever happens to a shard, and however far its index is, a search finds what a plain scan finds."""

import pytest

from quarkparsec.wire.queries import FindInvolved, ReadLogs
from tests.settings import amount
from tests.shard.index.history import ACCOUNTS, TOPICS, History, live

pytestmark = pytest.mark.usefixtures("small_segments")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(amount("INDEX_SEEDS", 40, quick=8)))
def test_searches_agree_with_a_plain_scan(seed):
    live(seed)


class Counting:
    def __init__(self, store):
        self.store, self.rows = store, 0

    def get(self, key):
        self.rows += 1
        return self.store.get(key)

    def scan(self, start, stop):
        for row in self.store.scan(start, stop):
            self.rows += 1
            yield row


@pytest.mark.slow
@pytest.mark.parametrize(
    "query",
    [
        ReadLogs(0, 0, 0, 10**6, [b"rare".ljust(20)], []),
        ReadLogs(0, 0, 0, 10**6, ACCOUNTS[:1], [TOPICS[:1], [b"rare".ljust(32)]]),
        FindInvolved(0, 0, 10**6, [[b"rare".ljust(20)]], True, 25, True),
        FindInvolved(0, 0, 10**6, [ACCOUNTS[:1]], True, 5, True),
    ],
)
def test_a_search_reads_its_results_and_a_few_rows_of_each_segment(query, monkeypatch):
    monkeypatch.undo()
    history = History(0)
    history.grow(1_000)
    history.index()
    history.store = Counting(history.store)
    history.page(query)
    assert history.store.rows < 40


@pytest.mark.slow
def test_an_event_with_four_topics_is_found_without_reading_those_with_three(monkeypatch):
    monkeypatch.undo()
    monkeypatch.setattr("tests.shard.index.history.TOPICS_MAX", 3)
    history = History(0)
    history.grow(1_000)
    history.index()
    history.store = Counting(history.store)
    assert history.page(ReadLogs(0, 0, 0, 10**6, [], [TOPICS[:1], [], [], []])).logs == []
    assert history.store.rows < 40
