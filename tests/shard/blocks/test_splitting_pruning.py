"""Rows that are no longer needed are deleted piece by piece, and no others."""

from unittest.mock import Mock, patch

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.primitives.store import MemoryStore, prefix_stop
from quarkparsec.shard.blocks import rows, splitting
from quarkparsec.shard.blocks.splitting import collect
from quarkparsec.shard.shard_chain import commit_batch
from quarkparsec.state.tables import code_key
from quarkparsec.types import Epoch, Hash32, ShardId
from tests.reshard.scenery import CONTRACTS, RICH, entries
from tests.reshard.shards import Shards
from tests.reshard.signing import Intent
from tests.runners.assembler import assemble

LOGS = assemble("0 0 LOG0 STOP")
CODES = {each: LOGS + bytes((number,)) for number, each in enumerate(CONTRACTS)}
PARENT, CHILD = ShardId(0), ShardId(1)


def world() -> Shards:
    shards = Shards(1, entries(CODES, LOGS, has_abroad=False))
    for number in range(8):
        intent = Intent(RICH[number % 4], CONTRACTS[number])
        assert shards.send(shards.sign(intent), intent) is not None
    return shards


def keys(store: MemoryStore, table: bytes) -> list[bytes]:
    return [key for key, _ in store.scan(table, prefix_stop(table))]


def collect_all(store: MemoryStore) -> int:
    """Collect garbage without making blocks. Returns the number of pieces."""
    pieces = 0
    while batch := collect(store):
        store.write(batch, sync=False)
        pieces += 1
    return pieces


def test_without_a_split_there_is_no_garbage() -> None:
    shards = world()
    assert collect(shards.stores[PARENT]) == {}
    assert not shards.states[PARENT].has_garbage


def sweep(shards: Shards) -> None:
    while any(state.sweep for state in shards.states.values()):
        shards.round(None)


def test_garbage_is_only_collected_after_the_sweep() -> None:
    shards = world()
    shards.split()
    assert [collect(store) for store in shards.stores.values()] == [{}, {}]
    sweep(shards)
    assert [shards.states[half].has_garbage for half in (PARENT, CHILD)] == [False, True]


@pytest.mark.parametrize("most", [1, 3, 1_000])
def test_the_new_half_deletes_old_blocks(most: int) -> None:
    shards = world()
    shards.split()
    store = shards.stores[CHILD]
    kept = keys(shards.stores[PARENT], rows.ENTRY)
    with patch.object(splitting, "GARBAGE_ROWS_MAX", most):
        sweep(shards)
        assert collect_all(store) >= 8 / most
    for table in (rows.ENTRY, rows.INDEX, rows.BLOOM):
        assert keys(store, table) == []
    assert keys(store, rows.HEADER)[0] == rows.epoch_key(rows.HEADER, 9)
    assert keys(shards.stores[PARENT], rows.ENTRY) == kept


def test_a_piece_does_not_scan_the_rows_that_earlier_ones_have_deleted() -> None:
    shards = world()
    shards.split()
    sweep(shards)
    store = shards.stores[CHILD]
    entry_keys = keys(store, rows.ENTRY)
    with patch.object(splitting, "GARBAGE_ROWS_MAX", 2):  # one for each half
        store.write(collect(store), sync=False)
        reader = Mock(wraps=store)
        assert entry_keys[1] in collect(reader)
    starts = [each.args[0] for each in reader.scan.call_args_list]
    assert [each for each in starts if each.startswith(rows.ENTRY)] == entry_keys[:1]


def test_only_blocks_delete_garbage_so_all_replicas_delete_the_same_rows() -> None:
    shards = world()
    shards.split()
    sweep(shards)
    store = shards.stores[CHILD]
    assert collect(store)
    hashes = (Hash32(bytes(32)),)
    batch = commit_batch(store, Epoch(99), hashes, None)
    assert not batch.keys() & collect(store).keys()


def test_both_halves_keep_all_codes_because_any_contract_may_call_them() -> None:
    shards = world()
    shards.split()
    shards.clean()
    for store in shards.stores.values():
        assert {store.get(code_key(keccak(code))) for code in CODES.values()} == {*CODES.values()}
