"""Which shards hear of a root block, and how dormant ones catch up."""

import pytest

from quarkparsec.limits import DORMANT_BLOCKS_MAX, RESEND_MS, RESPONSE_TIMEOUT_MS
from quarkparsec.primitives.effects import Tick
from quarkparsec.root.states import LinkDown, LinkUp
from quarkparsec.wire import epoch as wire
from tests.root.changing_rules import MORE_GAS, block, change, joined, of_an_older_release
from tests.root.two_shards import HOME, OTHER


def make_blocks(driven, count):
    """Make blocks in which only HOME takes part. Returns their hashes."""
    for _ in range(count):
        driven.work(HOME)
        opened = driven.said[-1]
        driven.lane_ended(opened)
        for commit in driven.give(driven.sealed(opened)):
            driven.catch_up(commit.shard_id)
    return [each.block.hash for each in driven.announced[-count:]]


def with_a_dormant_shard():
    """A master, and the hashes of the blocks that OTHER hasn't heard of."""
    driven = joined()
    block(driven)
    driven.said.clear()
    return driven, make_blocks(driven, 3)


def for_other(driven):
    return [each for each in driven.said if each.shard_id == OTHER]


def test_an_idle_shard_gets_no_message_and_is_not_missed():
    driven, hashes = with_a_dormant_shard()
    driven.give(Tick(), after_ms=2 * RESPONSE_TIMEOUT_MS)
    assert for_other(driven) == driven.excluded == []
    assert [each.commit.root_hash for each in driven.advanced] == hashes


@pytest.mark.parametrize(
    "wake",
    [
        lambda driven: driven.work(OTHER),
        lambda driven: driven.give(wire.Committed(OTHER, 1, 1, wire.Work.READY)),
        lambda driven: driven.give(LinkUp(OTHER)),
        lambda driven: driven.carry_out(driven.machine.hold(driven.now_ms, OTHER)),
    ],
    ids=["work", "work after a commit", "new connection", "move"],
)
def test_a_shard_that_is_woken_gets_all_hashes_until_it_answers(wake):
    driven, hashes = with_a_dormant_shard()
    wake(driven)
    (commit,) = for_other(driven)
    assert [*commit.skipped, commit.root_hash] == hashes
    assert driven.give(Tick(), after_ms=RESEND_MS) == [commit]


def test_a_shard_that_has_caught_up_for_a_read_stays_dormant():
    driven, _ = with_a_dormant_shard()
    driven.give(wire.Committed(OTHER, 1, 2, wire.Work.NONE))
    assert for_other(driven) == []


def test_a_dormant_shard_catches_up_with_its_open_or_after_an_abort():
    driven, hashes = with_a_dormant_shard()
    _, opened = driven.lane_ended(*driven.work(HOME), wants=(3,), reaches=(OTHER,))
    assert [*opened.commit.skipped, opened.commit.root_hash] == hashes
    assert driven.give(LinkDown(HOME))[-1] == opened.commit


@pytest.mark.slow
def test_a_dormant_shard_never_falls_far_behind():
    driven, _ = with_a_dormant_shard()
    make_blocks(driven, 2 * DORMANT_BLOCKS_MAX)
    first, second = for_other(driven)
    assert second.epoch - first.epoch == len(second.skipped) + 1 == DORMANT_BLOCKS_MAX


def test_a_dormant_shard_hears_of_new_rules():
    driven, _ = with_a_dormant_shard()
    change(driven, MORE_GAS)
    make_blocks(driven, 3)
    assert [each.rules for each in for_other(driven)] == [driven.machine.head.rules.encode()]


def test_under_older_rules_every_shard_hears_of_every_block():
    driven = of_an_older_release()
    hashes = make_blocks(driven, 3)
    assert [each.root_hash for each in for_other(driven)[-3:]] == hashes
    assert driven.advanced == []
