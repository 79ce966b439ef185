"""Both halves after a split: the contents of their databases, and the blocks that they show."""

from quarkparsec.chain.block import SWEEP_BEGINS
from quarkparsec.replication.stream import read_applied_position, read_replica
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.splitting import child_batch, half_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.index.searching import find_logs
from quarkparsec.shard.index.steps import finish
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_head, read_place
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.queries import ReadLogs
from tests.reshard.scenery import CONTRACTS, RICH, entries
from tests.reshard.shards import Shards
from tests.reshard.signing import Intent
from tests.runners.assembler import assemble

LOGS = assemble("0 0 LOG0 STOP")
PARENT, CHILD = ShardId(0), ShardId(1)


def split() -> tuple[Shards, Hash32]:
    """Shards that were split after three blocks, and the hash of a transaction in the second block."""
    shards = Shards(1, entries(dict.fromkeys(CONTRACTS, LOGS), LOGS, has_abroad=False))
    shards.round(None)
    intent = Intent(RICH[1], CONTRACTS[3])
    transaction = shards.sign(intent)
    assert shards.send(transaction, intent) is not None
    shards.round(None)
    shards.split()
    return shards, transaction.hash


def logs(shards: Shards, shard_id: ShardId) -> int:
    query = ReadLogs(shard_id, 0, 0, 99, [], [])
    return len(finish(find_logs(shards.stores[shard_id], query, lambda: False)).logs)


def test_each_half_has_its_new_place_and_must_be_swept() -> None:
    shards, _ = split()
    for shard_id, state in shards.states.items():
        assert read_place(shards.stores[shard_id]) == state.place
        assert (state.shard_id, state.shard_count, state.sweep) == (shard_id, 2, SWEEP_BEGINS)
    assert shards.states[PARENT].root == shards.states[CHILD].root


def test_a_new_half_forgets_its_place_in_the_stream_of_the_old_leader() -> None:
    shards, _ = split()
    replica = shards.stores[PARENT].snapshot()
    replica.write({rows.FOLLOWED: b"as an earlier release stores it"}, sync=True)
    replica.write(child_batch(Place(PARENT, 2), Epoch(3)), sync=True)
    assert replica.get(rows.FOLLOWED) is None


def test_a_new_half_has_applied_no_root_block() -> None:
    shards, _ = split()
    copy = shards.stores[PARENT].snapshot()
    copy.write(rows.root_batch(copy, Epoch(7), (Hash32(b"r" * 32),)), sync=True)
    assert read_applied_position(copy).epoch == 7
    copy.write(half_batch(copy, Epoch(3)), sync=True)
    assert read_applied_position(copy).epoch == 0


def test_a_half_that_was_made_late_shows_its_first_block_anyway() -> None:
    shards, _ = split()
    late = shards.stores[CHILD]
    late.write({rows.BORN: (9).to_bytes(rows.EPOCH_BYTES, "big")}, sync=True)
    assert BlockStore(late).born == 9
    late.write(rows.born_batch(late, Epoch(5)), sync=True)
    assert BlockStore(late).born == 4
    late.write(rows.born_batch(late, Epoch(6)), sync=True)
    assert BlockStore(late).born == 4


def test_a_new_half_can_be_led_by_any_replica_before_it_has_made_a_block() -> None:
    shards, _ = split()
    last = BlockStore(shards.stores[PARENT]).last_header(read_head(shards.stores[PARENT]))
    assert read_replica(shards.stores[CHILD]).blocks == (last.hash,)


def test_only_the_half_with_the_old_id_shows_earlier_blocks() -> None:
    shards, transaction_hash = split()
    parent, child = (BlockStore(shards.stores[each]) for each in (PARENT, CHILD))
    place = parent.place(transaction_hash)
    assert place is not None
    assert (parent.born, child.born) == (0, 3)
    for epoch in map(Epoch, range(1, 4)):
        assert parent.block(epoch) is not None
        assert child.block(epoch) is None
        assert child.header(epoch) is None
        assert child.receipts(epoch) == ()
    assert child.place(transaction_hash) is None
    assert child.transaction(place) is None
    assert parent.transaction(place) is not None
    assert (logs(shards, PARENT), logs(shards, CHILD)) == (1, 0)


def test_both_halves_of_a_split_continue_from_the_same_block() -> None:
    shards, _ = split()
    parent, child = (BlockStore(shards.stores[each]) for each in (PARENT, CHILD))
    head = parent.head_header(shards.states[PARENT])
    assert child.head_header(shards.states[CHILD]) == head
    shards.round(None)
    for blocks in (parent, child):
        assert blocks.header(Epoch(4)) is not None


def test_a_new_half_has_no_earlier_starts_or_sealed_blocks() -> None:
    shards, _ = split()
    child = BlockStore(shards.stores[CHILD])
    assert child.incarnation() == 0
    assert child.sealed_record() is None
