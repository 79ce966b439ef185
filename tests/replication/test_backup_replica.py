"""A backup replica confirms only what it has written, and keeps a block that may be committed."""

from __future__ import annotations

import pytest

from quarkparsec.interfaces.effects import Persist, Persisted, Send
from quarkparsec.interfaces.store import MemoryStore
from quarkparsec.replication.applied_position import read_applied_position
from quarkparsec.replication.backup_replica import BackupReplica
from quarkparsec.shard.blocks.rows import SEALED
from quarkparsec.shard.events import DatabaseSplit
from quarkparsec.state.place import Place
from quarkparsec.state.tables import PLACE_KEY
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.replication import Attached, SplitWrite, StreamId, Write, pack_batch
from tests.replication.scribe import commit_batch, sealed, sealed_batch

SHARD, CHILD = ShardId(0), ShardId(1)
STREAM = StreamId(1, 1)


def test_a_write_that_waits_for_a_division_is_not_confirmed_with_it() -> None:
    store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()})
    backup = BackupReplica(SHARD, store, 1)
    backup.start(0)
    backup.step(0, Attached(SHARD, STREAM, 0, read_applied_position(store)))
    backup.step(0, SplitWrite(SHARD, STREAM, 0, CHILD, Epoch(1)))
    packed = pack_batch({b"key": b"value"})
    (waiting,) = backup.step(
        0, Write(SHARD, STREAM, 1, part=0, is_last=True, packed=packed, sync=True)
    )
    assert isinstance(waiting, Persist)
    assert confirmed(backup.step(0, DatabaseSplit(CHILD))) == 1
    assert confirmed(backup.step(0, Persisted(waiting.token))) == 2


@pytest.mark.parametrize(
    ("applied", "offered", "kept"),
    [
        (0, None, (1, 2)),
        (0, (1, 1), (1, 2)),
        (0, (1, 3), (1, 3)),
        (1, None, (0, 0)),
        (1, (2, 1), (2, 1)),
    ],
)
def test_a_sealed_block_gives_way_only_to_a_later_round_or_once_it_is_applied(
    applied, offered, kept
) -> None:
    """The leader has come back with an older disk, and its first write has the record that it finds there."""
    store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()})
    store.write(sealed_batch(1, 2) | (commit_batch(1, 2) if applied else {}), sync=True)
    backup = BackupReplica(SHARD, store, 1)
    backup.start(0)
    backup.step(0, Attached(SHARD, STREAM, 0, read_applied_position(store)))
    packed = pack_batch(sealed_batch(*offered) if offered else {SEALED: None})
    (write,) = backup.step(
        0, Write(SHARD, STREAM, 0, part=0, is_last=True, packed=packed, sync=True)
    )
    store.write(write.batch, sync=True)
    assert sealed(store) == kept
    assert confirmed(backup.step(0, Persisted(write.token))) == 1


def confirmed(effects: list[Send[object]]) -> int:
    """Below this number, the backup replica says that it has everything."""
    (report,) = effects
    number: int = report.message.reached.number  # type: ignore[attr-defined]
    return number
