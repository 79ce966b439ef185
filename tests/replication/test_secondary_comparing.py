"""The comparison of replicas finds planted differences, even if no two have the same head."""

import pytest

from quarkparsec.shard.blocks import rows
from quarkparsec.state.tables import account_key
from tests.replication.comparing import compare_replicas
from tests.reshard.scenery import CONTRACTS, OLD, POOR, RICH, entries
from tests.reshard.shards import Shards
from tests.reshard.signing import Intent
from tests.serializability.violation import Violation


def replicas_at(*heads):
    shards = Shards(1, entries(dict.fromkeys(CONTRACTS, b"\0"), b"\0", has_abroad=False))
    stores = {}
    for head in range(1, max(heads) + 1):
        intent = Intent(RICH[0], POOR[head], 1)
        shards.send(shards.sign(intent), intent)
        stores[head] = shards.stores[0].snapshot()
    return [(head, stores[head].snapshot()) for head in heads]


def test_equal_replicas_at_three_different_heads_agree():
    compare_replicas(replicas_at(1, 2, 3))


@pytest.mark.parametrize(
    ("heads", "key", "symptom"),
    [
        ((1, 2, 3), account_key(OLD[0]), "the states differ at block 1"),
        ((1, 2, 3), rows.epoch_key(rows.HEADER, 1), "the blocks differ at block 1"),
        ((1, 3, 3), rows.epoch_key(rows.HEADER, 3), "the rows differ at block 3"),
    ],
)
def test_a_row_that_one_replica_has_lost_is_found(heads, key, symptom):
    replicas = replicas_at(*heads)
    replicas[-1][1].write({key: None}, sync=False)
    with pytest.raises(Violation, match=symptom):
        compare_replicas(replicas)
