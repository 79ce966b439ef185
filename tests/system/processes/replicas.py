"""Compares the stored replicas of a stopped cluster."""

from contextlib import ExitStack, closing
from pathlib import Path
from typing import Final

from cluster.disk.leveldb import LevelDBStore
from quarkparsec.replication.stream import read_applied_position
from tests.replication.comparing import compare_replicas

REPLICAS: Final = 3


def check_replicas(data_dir: Path, shard_count: int, *, reached: int | None = None) -> None:
    """All replicas of a shard agree. One may have been stopped just before the last block.

    Hosts stop one by one, while a majority goes on. Then all must have `reached` a block from before that.
    """
    for shard_id in range(shard_count):
        with ExitStack() as stack:
            folders = data_dir.glob(f"slave-*/shard-{shard_id:04}")
            stores = [stack.enter_context(closing(LevelDBStore(each))) for each in folders]
            heads = [read_applied_position(store).epoch for store in stores]
            assert len(heads) == REPLICAS
            assert min(heads) >= (max(heads) - 1 if reached is None else reached)
            compare_replicas(list(zip(heads, stores, strict=True)))
