"""When a follower counts as in sync, and how long its source may hold a request."""

from quarkparsec.network.sources import IN_SYNC_MS, NEAR_BLOCKS_MAX, Answer, Request, Sources

PROBE = Request(1, 0, None, 0)
OLD_MS = 10**6


def in_sync_at_block_10(*urls):
    sources = Sources(0, urls, 10)
    for url in urls:
        sources.answered(0, url, PROBE, Answer(10, 1))
    sources.tick(0, 10, OLD_MS, is_idle=True)
    return sources


def test_a_few_missing_blocks_count_after_a_while_and_many_at_once():
    sources = in_sync_at_block_10("a")
    sources.answered(1, "a", PROBE, Answer(10 + NEAR_BLOCKS_MAX, 1))
    assert [sources.is_syncing(now_ms, 10) for now_ms in (1, IN_SYNC_MS + 1)] == [False, True]
    sources.answered(2, "a", PROBE, Answer(11 + NEAR_BLOCKS_MAX, 1))
    assert sources.is_syncing(2, 10)


def test_a_head_from_the_future_is_not_taken_for_a_recent_one():
    sources = in_sync_at_block_10("a")
    sources.answered(1, "a", PROBE, Answer(20, 1))
    for now_ms in (500, 1_000, 2 * IN_SYNC_MS):
        sources.tick(now_ms, 10, -OLD_MS, is_idle=False)
    assert sources.is_syncing(2 * IN_SYNC_MS, 10)


def test_a_follower_is_behind_while_its_nearest_source_is():
    sources = in_sync_at_block_10("a", "b")
    sources.answered(1, "a", PROBE, Answer(10, 1, is_syncing=True))
    assert sources.is_syncing(1, 10)
    sources.answered(2, "b", PROBE, Answer(10, 0))
    assert not sources.is_syncing(2, 10)


def test_a_source_that_has_just_lost_its_way_is_soon_asked_again_and_then_less_often():
    sources, waits_ms = in_sync_at_block_10("a"), []
    for hops in (1, *[None] * 6, 0, None):
        sources.answered(1, "a", PROBE, Answer(10, hops))
        waits_ms.append(sources.request("a", 10, None, has_room=True).wait_ms)
    assert waits_ms == [2_000, 125, 250, 500, 1_000, 2_000, 2_000, 2_000, 125]
