"""An idle database is compacted once its pruner reports that enough has been freed."""

from unittest.mock import Mock

import pytest

from cluster.disk import pruning
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.root.retention import RootPruner
from quarkparsec.shard.blocks.expiry import ProofWindow, ShardPruner

MIB = 2**20


@pytest.mark.parametrize("kind", [RootPruner, ShardPruner, ProofWindow])
@pytest.mark.parametrize(
    ("freed", "size", "is_compacted"),
    [(MIB, 8 * MIB, True), (MIB - 1, 8 * MIB, False), (2**17, 0, True), (2**17 - 1, 0, False)],
)
def test_the_reports_of_the_pruner_decide(kind, freed, size, is_compacted, monkeypatch):
    monkeypatch.setattr(pruning, "IDLE_MS", 0)
    store, pruner, batches = Mock(LevelDBStore), Mock(kind), [{b"a": None}, {b"b": None}]
    store.size_bytes.return_value = size
    pruner.next_batch.side_effect = [*batches, {}]
    pruner.freed_bytes.return_value = freed
    steps = pruning.Pruning(store, pruner)
    assert [steps._step() for _ in range(3)] == [True, True, is_compacted]
    assert [call.args[0] for call in pruner.freed_bytes.call_args_list] == batches
    assert store.compact_from.called == is_compacted
