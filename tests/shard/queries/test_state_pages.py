"""The pages of a split shard's parts give the page of the whole."""

from quarkparsec.shard.queries import state_pages
from quarkparsec.shard.queries.state_pages import merged_page


def page(keys, rest=b""):
    return [(bytes([each]), b"value") for each in keys], rest


def test_a_merged_page_ends_where_the_first_part_does_or_when_it_is_full(monkeypatch):
    assert merged_page([page(b"ad"), page(b"bc")]) == page(b"abcd")
    assert merged_page([page(b"ad"), page(b"b", b"c"), page(b"", b"e")]) == page(b"ab", b"c")
    monkeypatch.setattr(state_pages, "STATE_PAGE_ROWS", 3)
    assert merged_page([page(b"ad"), page(b"bc")]) == page(b"abc", b"d")
