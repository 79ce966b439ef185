"""A cluster that has gone back is like one that never had the later blocks."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.maintenance.audit.rewinding import Rewind
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.store import BlockStore
from tests.maintenance.audit.followed_chain import FOLLOWER, LAST, contents, databases
from tests.simulation.clusters.node import address_of, key_of


@pytest.mark.slow
@pytest.mark.parametrize("number", range(LAST))
def test_blocks_states_codes_and_contracts_are_those_of_the_earlier_block(number):
    Rewind(*(ours := databases()), FOLLOWER, number).write()
    assert contents(*ours) == contents(*databases(number))
    assert all(BlockStore(each).root_hash(number + 1) is None for each in ours[2].values())


@pytest.mark.slow
def test_every_transaction_that_goes_is_named():
    _, _, shards = ours = databases()
    rewind = Rewind(*ours, FOLLOWER, 2)

    def indexed():
        tables = (each.scan(rows.INDEX, prefix_stop(rows.INDEX)) for each in shards.values())
        return {key.removeprefix(rows.INDEX) for table in tables for key, _ in table}

    before, dropped = indexed(), [keccak(each.raw) for each in rewind.dropped()]
    rewind.write()
    assert sorted(dropped) == sorted(before - indexed()) != []


def test_a_rewind_that_was_interrupted_between_the_shards_is_completed():
    genesis, root, shards = databases()
    Rewind(genesis, root.snapshot(), {0: shards[0], 1: shards[1]}, FOLLOWER, 2).write()
    Rewind(genesis, root, shards, FOLLOWER, 2).write()
    assert contents(genesis, root, shards) == contents(*databases(2))


@pytest.mark.parametrize(
    ("settings", "number", "words"),
    [
        (FOLLOWER._replace(keys={address_of("A"): key_of("A")}), 2, "would sign two histories"),
        (FOLLOWER, LAST, f"the last block is {LAST}"),
        (FOLLOWER, None, "no block of this cluster is known to be orphaned"),
    ],
)
def test_a_rewind_is_refused_with_its_reason(settings, number, words):
    with pytest.raises(Rejected, match=words):
        Rewind(*databases(), settings, number)


def test_a_state_that_is_no_longer_kept_is_refused():
    with pytest.raises(Rejected, match="the state of block 1 is no longer kept"):
        Rewind(*databases(archive=False), FOLLOWER, 1).check_has_states()
