"""A shard is restored from the remaining databases. It passes the audit, or it isn't restored at all."""

from __future__ import annotations

import pytest

from quarkparsec.errors import Corrupt
from quarkparsec.shard.blocks.rows import ENTRY, HEADER
from quarkparsec.state.tables import ACCOUNT
from quarkparsec.types import ShardId
from tests.maintenance.audit import split_books
from tests.maintenance.audit.books import alter, books, put, rows
from tests.maintenance.audit.restored_books import BOOKS, restore

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", BOOKS)
def test_a_shard_restored_from_genesis_passes_the_audit(name: str) -> None:
    made = BOOKS[name]()
    for shard_id in list(made.shards):
        for _ in range(2):  # continue from the earlier result
            made.shards[shard_id] = restore(made, shard_id)
    assert made.findings() == []
    assert made.findings(0, made.head, replay=True) == []


def test_a_shard_restored_from_a_copy_before_a_split_passes_the_audit() -> None:
    made, early = split_books.books(), split_books.books_before_the_split()
    for shard_id in list(made.shards):
        copy = early.copy().shards[ShardId(shard_id % len(early.shards))]
        made.shards[shard_id] = restore(made, shard_id, copy)
    assert made.findings() == []


def test_a_lost_state_is_restored_from_the_blocks() -> None:
    made, shard_id = books(), books().busy
    wanted = rows(made.shard, ACCOUNT)
    for key, _ in wanted:
        put(made.shard, key, None)
    assert rows(restore(made, shard_id), ACCOUNT) == wanted


def test_a_shard_is_not_restored_without_its_blocks() -> None:
    made = books()
    key, _ = rows(made.shard, HEADER)[-2]  # the last one is also stored as sealed
    put(made.shard, key, None)
    with pytest.raises(Corrupt, match="can't be read any more"):
        restore(made, made.busy)


@pytest.mark.parametrize("table", [ACCOUNT, ENTRY])
def test_a_copy_that_contradicts_the_root_chain_is_refused(table: bytes) -> None:
    made = books()
    copy = made.shard.snapshot()
    key, _ = rows(copy, table)[-1]
    alter(copy, key, lambda value: value[:-1] + bytes([value[-1] ^ 1]))
    with pytest.raises(Corrupt):
        restore(made, made.busy, copy)


def test_a_copy_of_another_shard_is_refused() -> None:
    made = books()
    other = ShardId(1 - made.busy)
    with pytest.raises(Corrupt, match=f"the copy is of shard {other}"):
        restore(made, made.busy, made.shards[other].snapshot())
