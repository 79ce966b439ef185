"""Data says its format. Another format is refused, and never taken for damage."""

from contextlib import closing
from pathlib import Path

import pytest

from cluster.commands.operating.repair import repair
from cluster.configuration.cluster_file import load_config
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.errors import Incompatible
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.shard.failure import judge
from quarkparsec.types import ShardId
from quarkparsec.versions import FIRST_MARK, FORMAT_ROW
from tests.cluster.one_loop import make_identity
from tests.root.two_shards import GENESIS, SLAVES


def test_a_root_chain_of_the_first_release_gets_its_mark() -> None:
    store = MemoryStore()
    head = open_root_chain(store, GENESIS, SLAVES).head()
    store.write({FORMAT_ROW: None}, sync=True)
    assert open_root_chain(store, GENESIS, SLAVES).head().hash == head.hash
    assert store.get(FORMAT_ROW) == FIRST_MARK


def test_a_newer_configuration_is_refused_for_its_format_and_not_for_its_fields(
    tmp_path: Path,
) -> None:
    (tmp_path / "cluster.json").write_text('{"planets": [], "format": 99}')
    with pytest.raises(Incompatible, match="has data format 99, from a newer release"):
        load_config(tmp_path / "cluster.json")


def test_a_shard_of_another_format_is_not_reopened() -> None:
    failure = judge(ShardId(0), Incompatible("too new"), 0, None, has_others=True)
    assert failure.reason == "too new"
    assert not failure.is_over(10**9, has_room=True, is_replaced=False)


def test_a_shard_of_another_format_is_not_repaired(tmp_path: Path) -> None:
    identity = make_identity(tmp_path)
    with closing(LevelDBStore(tmp_path / "master-0")) as root:
        open_root_chain(root, identity.genesis, identity.config.places())
    with closing(LevelDBStore(tmp_path / "slave-0/shard-0000")) as shard:
        shard.write({FORMAT_ROW: b"99"}, sync=True)
    with pytest.raises(Incompatible, match="shard-0000 has data format 99"):
        repair(tmp_path, ShardId(0), None)
