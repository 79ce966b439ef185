"""A shard is restored from the remaining databases. It passes the audit, or it isn't restored at all."""

import pytest

from quarkparsec.errors import Corrupt
from quarkparsec.shard.blocks.rows import ENTRY, HEADER
from quarkparsec.state.tables import ACCOUNT
from quarkparsec.types import ShardId
from tests.maintenance.audit.chain_databases import alter, put, rows, sample_databases
from tests.maintenance.audit.restored_databases import SAMPLES, restore
from tests.maintenance.audit.split_databases import (
    databases_after_the_split,
    databases_before_the_split,
)

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", SAMPLES)
def test_a_shard_restored_from_genesis_passes_the_audit(name: str) -> None:
    databases = SAMPLES[name]()
    for shard_id in list(databases.shards):
        for _ in range(2):  # continue from the earlier result
            databases.shards[shard_id] = restore(databases, shard_id)
    assert databases.findings() == []
    assert databases.findings(0, databases.head, replay=True) == []


def test_a_shard_restored_from_a_copy_before_a_split_passes_the_audit() -> None:
    databases, early = databases_after_the_split(), databases_before_the_split()
    for shard_id in list(databases.shards):
        copy = early.copy().shards[ShardId(shard_id % len(early.shards))]
        databases.shards[shard_id] = restore(databases, shard_id, copy)
    assert databases.findings() == []


def test_a_lost_state_is_restored_from_the_blocks() -> None:
    databases, shard_id = sample_databases(), sample_databases().busy
    wanted = rows(databases.shard, ACCOUNT)
    for key, _ in wanted:
        put(databases.shard, key, None)
    assert rows(restore(databases, shard_id), ACCOUNT) == wanted


def test_a_shard_is_not_restored_without_its_blocks() -> None:
    databases = sample_databases()
    key, _ = rows(databases.shard, HEADER)[-2]  # the last one is also stored as sealed
    put(databases.shard, key, None)
    with pytest.raises(Corrupt, match="can't be read any more"):
        restore(databases, databases.busy)


@pytest.mark.parametrize("table", [ACCOUNT, ENTRY])
def test_a_copy_that_contradicts_the_root_chain_is_refused(table: bytes) -> None:
    databases = sample_databases()
    copy = databases.shard.snapshot()
    key, _ = rows(copy, table)[-1]
    alter(copy, key, lambda value: value[:-1] + bytes([value[-1] ^ 1]))
    with pytest.raises(Corrupt):
        restore(databases, databases.busy, copy)


def test_a_copy_of_another_shard_is_refused() -> None:
    databases = sample_databases()
    other = ShardId(1 - databases.busy)
    with pytest.raises(Corrupt, match=f"the copy is of shard {other}"):
        restore(databases, databases.busy, databases.shards[other].snapshot())
