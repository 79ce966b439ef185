"""Calls divide only if blocks have shown that different senders' calls share nothing."""

import pytest

from quarkparsec.replication.placement.backlog import Backlog
from quarkparsec.root.load.minute import Period
from quarkparsec.wire.load import Tally

ROUTER = bytes(20)


def calls(percent, pool=None, **more):
    slot = b"" if pool is None else bytes([pool]) * 20 + bytes(32)
    return Tally(ROUTER, slot, 0, percent, 1_000 * percent, **more)


def verdict(*tallies, shards=1, calls_leave=True):
    minute = Period()
    for tally in tallies:
        minute.count(0, tally)
    return Backlog(0).why_undivided(minute, shards, calls_leave=calls_leave)


def test_many_pools_divide_until_the_hottest_would_fill_a_shard():
    pools = [calls(20, pool) for pool in range(5)]
    assert not verdict(*pools, shards=2)
    assert "one after another" in verdict(*pools, shards=4)


def test_calls_that_only_add_divide_whatever_they_share():
    assert not verdict(calls(100, pool=1, is_sum=True))
    assert not verdict(calls(100, is_lone=True, is_sum=True))


def test_calls_that_mostly_run_again_do_not_divide():
    assert not verdict(calls(100, hindered=40))
    assert "predicted" in verdict(calls(100, hindered=60))


def test_a_hot_pool_does_not_divide_even_if_most_blocks_have_only_one_of_its_senders():
    assert "one sender's calls" in verdict(calls(10, pool=1), calls(90, is_lone=True))


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"calls_leave": False}, "rules"),
        ({"shards": 16}, "lends"),
    ],
)
def test_independent_calls_of_one_contract_divide_only_while_they_can_leave_it(options, reason):
    assert not verdict(calls(100))
    assert reason in verdict(calls(100), **options)


@pytest.mark.parametrize(("cores", "is_lasting"), [(0.5, False), (0.9, True)])
def test_clients_that_wait_for_each_block_make_a_backlog_only_at_a_saturated_slave(
    cores, is_lasting
):
    backlog = Backlog(0)
    for second in range(61):
        backlog.committed({0: 100})
        backlog.sample(1_000 * second, {0: (50, 50)}, cores, has_idle_slave=True)
    assert backlog.is_lasting == is_lasting
