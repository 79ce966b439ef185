"""A bookmark leads to the last block that its client and the chain have in common."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.jsonrpc.news.bookmarks import Bookmarks
from quarkparsec.types import Epoch

EPOCHS = st.integers(0, 9).map(Epoch)


@given(st.lists(EPOCHS), EPOCHS, st.lists(EPOCHS))
def test_only_later_ways_back_count_and_the_furthest_one_wins(
    before: list[Epoch], marked: Epoch, after: list[Epoch]
) -> None:
    bookmarks = Bookmarks()
    for epoch in before:
        bookmarks.go_back(epoch)
    bookmark = bookmarks.at(marked)
    for epoch in after:
        bookmarks.go_back(epoch)
    assert bookmarks.find(bookmark) == min([marked, *after])
