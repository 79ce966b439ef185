"""What an epoch costs depends on its transactions, and not on the number of shards."""

from collections import Counter

import pytest

from quarkparsec.types import home_key
from quarkparsec.wire.epoch import Enlist
from tests.simulation.contracts import words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.scenes import Clients, genesis_with
from tests.simulation.scenery import WALLETS_PER_SHARD, ledger_of, relay_of
from tests.simulation.wallet import wallets


def rows_of(cluster):
    return [dict(cluster.disks[each].scan(b"", b"\xff")) for each in cluster.shards]


def epoch_of(shard_count, make):
    """A cluster after one transaction from a dormant shard, and the shards whose rows that has changed."""
    genesis = genesis_with(shard_count)
    cluster, clients = Cluster(genesis, new_disks(genesis)), Clients()
    first, *_ = users = wallets(4, WALLETS_PER_SHARD)[0]
    for _ in range(3):
        cluster.send([clients.pay(first, first.recipient)])
    before, now_ms = rows_of(cluster), cluster.now_ms
    cluster.sent.clear()
    cluster.send([candidate := make(clients, users[1])])
    assert cluster.now_ms - now_ms <= genesis.min_epoch_ms, "no message had to be repeated"
    written = {each for each, rows in enumerate(rows_of(cluster)) if rows != before[each]}
    written_for = {home_key(candidate.transaction.sender), home_key(genesis.coinbase)}
    return cluster, written, {each % shard_count for each in written_for}


@pytest.mark.parametrize("shard_count", [4, 32])
def test_a_payment_involves_only_its_own_shard_and_the_coinbases(shard_count):
    cluster, written, needed = epoch_of(shard_count, lambda it, user: it.pay(user, user.recipient))
    assert written == {each.shard_id for each in cluster.sent} == needed
    assert max(Counter(each.shard_id for each in cluster.sent).values()) == 7


def test_a_lender_joins_when_it_is_asked_and_no_other_shard_does():
    far = words(ledger_of(2), ledger_of(2), 0, 0, ledger_of(2))
    cluster, written, needed = epoch_of(32, lambda it, user: it.call(user, relay_of(1), far))
    lender = home_key(ledger_of(2)) % 32
    needed |= {home_key(relay_of(1)) % 32, lender}
    assert written == {each.shard_id for each in cluster.sent} == needed
    assert [each.shards for each in cluster.sent if isinstance(each, Enlist)] == [(lender,)]
