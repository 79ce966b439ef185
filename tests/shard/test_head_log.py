"""When a slave may bring a dormant shard to the head without the master."""

import pytest

from quarkparsec.shard.head_log import HeadLog
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.epoch import Commit, HeadAdvanced
from tests.shard.cluster_of_one import joined


def hash_of(epoch):
    return epoch.to_bytes(32)


def log_of(machine, epochs, *, with_block=None, terms_later=0):
    log, term, count = HeadLog(), machine.term + terms_later, machine.root_head.shard_count
    for epoch in epochs:
        commit = Commit(0, term, epoch, hash_of(epoch), bytes(32), to_amount(epoch), count)
        log.take(HeadAdvanced(commit, (machine.shard_id,) * (epoch == with_block)))
    return log


def test_one_commit_brings_a_shard_all_hashes_and_the_base_fee():
    driven = joined()
    machine, log = driven.machine, log_of(driven.machine, [1, 2, 3])
    assert log.epoch_of(machine) == 3
    driven.give(log.commit_for(machine))
    assert all(machine.blocks.root_hash(each) == hash_of(each) for each in (1, 2, 3))
    assert (machine.root_head.base_fee, log.commit_for(machine)) == (3, None)


@pytest.mark.parametrize(
    ("epochs", "options"),
    [([2, 3], {}), ([1, 1, 3], {}), ([1, 2], {"with_block": 1}), ([1], {"terms_later": 1})],
    ids=["begins too late", "gap", "own block", "other master"],
)
def test_the_log_does_not_vouch_for_a_shard_that_may_lack_a_block(epochs, options):
    machine = joined().machine
    log = log_of(machine, epochs, **options)
    assert (log.epoch_of(machine), log.commit_for(machine)) == (0, None)
