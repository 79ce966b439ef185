"""A host's databases end at different blocks, and are brought to the last one that they all have."""

from unittest.mock import Mock

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.maintenance.audit.rewinding import Rewind
from quarkparsec.maintenance.audit.salvaging import is_overtaken, salvage
from quarkparsec.root.store import RootStore
from quarkparsec.state.stored import read_head
from tests.maintenance.audit.chain_databases import sample_databases
from tests.maintenance.audit.followed_chain import FOLLOWER, LAST, contents, databases

pytestmark = pytest.mark.slow


def alone(shards):
    return {shard_id: [store] for shard_id, store in shards.items()}


@pytest.mark.parametrize("number", range(LAST))
def test_shards_go_back_to_a_master_that_is_behind_and_their_transactions_are_kept(number):
    (genesis, root, _), (_, _, shards) = databases(number), databases()
    found = salvage(genesis, root, alone(shards))
    assert contents(genesis, root, found.shards) == contents(*databases(number))
    assert found.later == [each.raw for each in Rewind(*databases(), FOLLOWER, number).dropped()]
    assert found.committed == LAST


@pytest.mark.parametrize("number", range(LAST))
def test_everything_goes_back_to_a_shard_that_is_behind(number):
    genesis, root, shards = databases()
    behind = RootStore(root).require(number + 1).participants[0]
    found = salvage(genesis, root, alone(shards | {behind: databases(number)[2][behind]}))
    assert contents(genesis, root, found.shards)[:2] == contents(*databases(number))[:2]
    assert found.committed == LAST


def test_the_best_replica_of_each_shard_counts():
    (genesis, root, shards), (_, _, old) = databases(), databases(1)
    found = salvage(genesis, root, {each: [old[each], shards[each]] for each in shards})
    assert (found.head.number, found.later) == (LAST, [])


def test_a_committed_block_that_is_only_sealed_is_saved():
    cut = sample_databases(after_power_cut=True)
    assert read_head(cut.shard).epoch < (head := cut.head)
    assert salvage(cut.genesis, cut.master, alone(cut.shards)).head.number == head
    assert read_head(cut.shard).epoch == head
    assert not cut.findings()


def test_no_certified_block_is_dropped(monkeypatch):
    monkeypatch.setattr(
        "quarkparsec.maintenance.audit.salvaging.last_certificate", lambda _: Mock(number=3)
    )
    assert salvage(*databases()[:2], alone(databases(3)[2])).head.number == 3
    with pytest.raises(Rejected, match="back up a member's cluster"):
        salvage(*databases()[:2], alone(databases(2)[2]))


def test_a_doubtful_block_is_kept_and_counts_as_committed_only_if_a_replica_has_applied_it():
    for applied in (LAST - 1, LAST):
        found = salvage(*databases()[:2], alone(databases(applied)[2]), doubtful=1)
        assert (found.head.number, found.committed) == (applied, applied)


@pytest.mark.parametrize("number", range(1, LAST + 1))
def test_only_the_replicas_of_another_history_overtake_a_block(number):
    root = databases(number)[1]
    for applied in range(LAST + 1):
        assert not is_overtaken(root, alone(databases(applied)[2]))
    assert is_overtaken(
        root, {shard_id: [sample_databases().shard] for shard_id in databases()[2]}
    )
