"""Which block is the first one kept."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.root.retention import Retention, Window, parse_retention
from quarkparsec.root.store import kept_batch
from tests.root.idle_chain import IdleChain


@pytest.mark.parametrize(
    ("text", "retention"),
    [
        ("all", None),
        ("100,000", (100_000, 0)),
        ("32", (32, 0)),
        ("30d", (32, 2_592_000)),
        ("90m", (32, 5_400)),
    ],
)
def test_a_window_is_a_number_or_a_time(text, retention):
    assert parse_retention(text) == retention


@pytest.mark.parametrize(
    "text", ["", "0", "31", "0d", "-40", "30 days", "1.5h", "6M", "1,00", "４０"]
)
def test_anything_else_is_refused(text):
    with pytest.raises(InvalidInput, match="such as 90m"):
        parse_retention(text)


@pytest.mark.slow
@pytest.mark.parametrize("kept_before", [0, 2, 49, 50, 51, 70])
@pytest.mark.parametrize(
    ("retention", "first"),
    [
        ((50, 0), 51),
        ((32, 100), 50),
        ((32, 101), 50),
        ((32, 1), 69),
        ((32, 999), 0),
        ((500, 0), 0),
    ],
)
def test_the_first_kept_block_follows_the_head_and_never_goes_back(retention, first, kept_before):
    made = IdleChain(99)
    made.store.write(kept_batch(kept_before), sync=False)
    assert Retention(*retention).first_kept(made.chain, made.following()) == max(
        first, kept_before
    )


def test_the_window_waits_for_a_shard_that_is_away():
    made = IdleChain(99)
    window = Window(made.genesis, made.store, Retention(50))
    assert window.batch(0, made.following(), is_whole=False) == {}
    assert window.batch(0, made.following(), is_whole=True) == kept_batch(51)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("100000", "the last 100,000 blocks"),
        ("6m", "the last 6 minutes, and at least 32 blocks"),
        ("90s", "the last 90 seconds, and at least 32 blocks"),
        ("24h", "the last day, and at least 32 blocks"),
    ],
)
def test_a_window_is_spelled_out(text, words):
    assert str(parse_retention(text)) == words


@pytest.mark.parametrize(
    ("needed_from", "wait_s", "first"),
    [(0, 999, None), (20, 999, 20), (90, 999, 51), (20, 140, 30), (40, 140, 40), (20, 1, 51)],
)
def test_the_window_waits_for_a_backup_until_its_blocks_are_too_old(needed_from, wait_s, first):
    made = IdleChain(99, heartbeat_ms=2_000)
    window = Window(made.genesis, made.store, Retention(50))
    window.wait_for_backup(wait_s)
    window.begin(0)
    window.needed_from = needed_from
    batch = window.batch(2_000, made.following(), is_whole=True)
    assert batch == (kept_batch(first) if first else {})


def test_a_pause_of_the_cluster_does_not_end_the_wait_for_a_backup():
    made = IdleChain(99, heartbeat_ms=2_000)
    window = Window(made.genesis, made.store, Retention(50))
    window.wait_for_backup(999)
    window.begin(0)
    window.needed_from = 20
    assert window.batch(0, made.following(after_s=10**6), is_whole=True) == kept_batch(20)
