"""The benchmark of the disk counts what stays there."""

from contextlib import closing
from random import Random

import pytest
from benchmarks.disk import lasting_bytes

from cluster.disk.binding import plyvel
from quarkparsec.shard.blocks.rows import ENTRY
from quarkparsec.state.tables import GENERATION

ROWS, ROW_BYTES = 1_000, 1_000


def _fill(folder, table):
    folder.mkdir(parents=True, exist_ok=True)
    random = Random(0)
    with closing(plyvel.DB(str(folder), create_if_missing=True)) as database:
        for _ in range(ROWS):
            database.put(table + random.randbytes(8), random.randbytes(ROW_BYTES))


def test_old_trie_nodes_of_shards_do_not_count(tmp_path):
    _fill(tmp_path / "slave-0" / "shard-0000", ENTRY)
    _fill(tmp_path / "slave-0" / "shard-0000", GENERATION)
    _fill(tmp_path / "master-0" / "chain", GENERATION)  # the letter means something else here
    assert lasting_bytes(tmp_path) == pytest.approx(2 * ROWS * ROW_BYTES, rel=0.1)
