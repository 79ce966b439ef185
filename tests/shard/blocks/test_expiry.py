"""Saved tries stay for the time of their window, by the times of the blocks."""

import pytest

from quarkparsec.errors import PrunedHistory
from quarkparsec.limits import PRUNED_ROW_BYTES
from quarkparsec.shard.blocks.expiry import ProofWindow
from quarkparsec.shard.blocks.rows import header_batch
from quarkparsec.state import saved_tries
from quarkparsec.state.tables import (
    FINALIZED_KEY,
    GENERATION,
    OLD_NODES,
    SAVED_ROOT,
    encode_epoch,
)
from tests.chain.blocks import header
from tests.state.random_shard import Shard, saved_rows


@pytest.fixture
def shard(monkeypatch):
    """Twenty busy blocks, a minute apart."""
    monkeypatch.setattr(saved_tries, "PERIOD_BYTES", 1_000)
    monkeypatch.setattr(saved_tries, "LARGE_EPOCH_BYTES", 1_000)
    monkeypatch.setattr("quarkparsec.state.proof.PROOF_CHANGES_BYTES_MAX", 1_000)
    shard = Shard(0)
    shard.numbers = []
    for minute in range(1, 21):
        shard.commit(40)
        shard.numbers.append(shard.state.head)
        block = header(number=shard.state.head, timestamp=60 * minute)
        shard.store.write(header_batch(block), sync=False)
    return shard


def expire(shard, window_ms):
    window = ProofWindow(shard.store, window_ms)
    while batch := window.next_batch():
        shard.store.write(batch, sync=False)


def test_a_bucket_of_nodes_frees_more_than_another_row(shard):
    window = ProofWindow(shard.store, 1)
    batch = window.next_batch()
    buckets = dict.fromkeys(filter(saved_tries.is_bucket_key, batch))
    others = len(batch) - len(buckets)
    assert buckets
    assert others
    assert window.freed_bytes(buckets) > 10 * PRUNED_ROW_BYTES * len(buckets)
    assert window.freed_bytes(batch) == window.freed_bytes(buckets) + PRUNED_ROW_BYTES * others


def test_a_state_is_proved_if_it_was_the_latest_within_the_window(shard):
    expire(shard, 5 * 60_000)
    for then, proofs in shard.proofs.items():
        if then.epoch >= shard.numbers[-7]:
            assert shard.proofs_at(then) == proofs
        else:
            with pytest.raises(PrunedHistory):
                shard.proofs_at(then)


def test_a_seek_stops_before_the_expired_rows(shard):
    expire(shard, 1)
    for table in (GENERATION, OLD_NODES):
        assert next(shard.store.scan(table, b"\xff"))[0] == table


def test_nothing_is_left_of_the_blocks_before_the_window(shard):
    expire(shard, 1)
    places = {GENERATION: slice(-8, None), OLD_NODES: slice(1, 9), SAVED_ROOT: slice(1, 9)}
    epochs = [
        {int.from_bytes(key[at]) for key, _ in saved_rows(shard.store, table)}
        for table, at in places.items()
    ]
    assert epochs == [{shard.state.head}, {shard.state.head}, {shard.state.head - 1}]


def test_the_finalized_state_is_proved_however_old_it_is(shard):
    shard.store.write({FINALIZED_KEY: encode_epoch(shard.numbers[3])}, sync=False)
    expire(shard, 1)
    kept = {then: it for then, it in shard.proofs.items() if then.epoch >= shard.numbers[3]}
    assert {then: shard.proofs_at(then) for then in kept} == kept
    assert next(saved_tries.epochs_with_saved_nodes(shard.store, 0))[0] == shard.numbers[4]
