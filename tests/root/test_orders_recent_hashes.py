"""The master gives shards and their copies the hashes that they ask for, however long the root chain is."""

from pathlib import Path

import pytest

from cluster.master.root_reads import read_root
from cluster.slave.shard_copy import CopyLimiter, ShardCopy
from quarkparsec.chain.block import RootBlock
from quarkparsec.jsonrpc.next_block import empty_block, plan_after
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.root.directory import Directory
from quarkparsec.root.orders import RecentHashes
from quarkparsec.root.store import RootStore, block_batch
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.rows import root_batch
from quarkparsec.types import Epoch
from quarkparsec.wire.development import Settings
from quarkparsec.wire.envelope import Message
from tests.cluster.steady_loop import run_steadily
from tests.root.two_shards import GENESIS, HOME, DrivenMaster

HEAD = 8_300


def child_of(parent: RootBlock) -> RootBlock:
    return empty_block(parent, plan_after(parent, GENESIS.rules, 0, Settings()))


@pytest.fixture(scope="module")
def store() -> MemoryStore:
    driven = DrivenMaster()
    rows, head = dict(driven.store.scan(b"", b"\xff")), driven.machine.head
    while head.number < HEAD:
        head = child_of(head)
        rows |= block_batch(head)
    return MemoryStore(rows)


@pytest.mark.slow
def test_a_shard_gets_256_hashes_unless_it_asks_for_more(store: MemoryStore) -> None:
    chain = RootStore(store)
    recent, everything = RecentHashes(chain), chain.hashes(0, HEAD)
    for wanted, count in ((None, 256), (8_000, 301), (0, 8_192), (8_299, 256), (None, 256)):
        assert recent.since(wanted) == everything[-count:]
    following = child_of(chain.head())
    recent.follow(following)
    assert recent.since(Epoch(0)) == [*everything[-8_191:], following.hash]


@pytest.mark.slow
def test_a_copy_far_behind_gets_the_whole_history(store: MemoryStore, tmp_path: Path) -> None:
    chain, behind = RootStore(store), MemoryStore()
    open_shard(behind, GENESIS, HOME)
    behind.write(root_batch(behind, Epoch(0), chain.hashes(0, 0)), sync=False)

    async def ask(query: Message) -> Message:
        return read_root(store, chain, Directory(store, GENESIS), query)

    copy = ShardCopy(GENESIS, HOME, None, tmp_path, ask, ask, CopyLimiter())
    hashes = run_steadily(copy._root_hashes(BlockReplayer(GENESIS, HOME, behind), Epoch(HEAD)))
    assert hashes == chain.hashes(HEAD - 8_191, HEAD)
