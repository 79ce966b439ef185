"""Whatever happens to a shard, and however far its index is, a search finds what a plain scan finds."""

from functools import partial

import pytest

from quarkparsec.index import candidates, indexer, segments
from quarkparsec.index.segments import SegmentBlocks
from quarkparsec.wire.queries import FindInvolved, ReadLogs
from tests.index.history import ACCOUNTS, TOPICS, History
from tests.plants import Symptom, expect
from tests.settings import amount

pytestmark = pytest.mark.usefixtures("small_segments")


def live(seed):
    history = History(seed)
    events = {
        partial(history.grow, 6): 8,
        partial(history.grow, 6, is_old_release=True): 2,
        partial(history.grow, 1, skips=(2**32 - 3, 2**33)): 0.3,
        history.index: 4,
        partial(history.index, 1): 4,
        history.interrupt_indexing: 1,
        history.index_during_a_rewind: 1,
        history.replace_blocks_that_wait_for_a_batch: 1,
        history.trace: 3,
        history.rewind: 1,
        history.restart: 1,
        history.forget_states: 0.3,
        history.prune: 0.4,
        history.split_off: 0.2,
    }
    for event in history.dice.choices(list(events), list(events.values()), k=50):
        event()
        history.check_logs()
        history.check_accounts()


@pytest.mark.parametrize("seed", range(amount("INDEX_SEEDS", 40, quick=8)))
def test_searches_agree_with_a_plain_scan(seed):
    live(seed)


PLANTS = {
    "a search trusts a segment of dropped blocks": (
        (candidates, "is_valid", lambda *_: True),
        Symptom("differs from a scan|lacks its transaction", Exception),
    ),
    "the indexer goes on with postings of dropped blocks": (
        (indexer, "_is_current", lambda *_: True),
        Symptom("differs from a scan|lacks its transaction", Exception),
    ),
    "callees are left out": (
        (indexer._Draft, "add_callees", lambda *_: None),
        Symptom("a search for accounts differs"),
    ),
    "merging forgets the earlier parts": (
        (indexer, "read_bucket", lambda *_: segments.bitmap_in(None)),
        Symptom("differs from a scan"),
    ),
    "untraced blocks are forgotten": (
        (SegmentBlocks, "untraced_in", lambda *_: segments.bitmap_in(None)),
        Symptom("a search for accounts differs|passed over in silence"),
    ),
}


@pytest.mark.parametrize("name", PLANTS)
def test_the_comparison_finds_a_planted_bug(name, monkeypatch):
    plant, symptom = PLANTS[name]
    monkeypatch.setattr(*plant)
    expect(symptom, live, range(40))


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


def test_an_event_with_four_topics_is_found_without_reading_those_with_three(monkeypatch):
    monkeypatch.undo()
    monkeypatch.setattr("tests.index.history.TOPICS_MAX", 3)
    history = History(0)
    history.grow(1_000)
    history.index()
    history.store = Counting(history.store)
    assert history.page(ReadLogs(0, 0, 0, 10**6, [], [TOPICS[:1], [], [], []])).logs == []
    assert history.store.rows < 40
