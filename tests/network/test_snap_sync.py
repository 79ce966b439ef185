"""Pages of a shard's state become a database only if they give the state root that the root chain names."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.network.snap_sync import ShardDownload, pack_rows
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.shard.queries.state_pages import state_page
from tests.simulation.clusters.forger import honest

pytestmark = pytest.mark.slow


@pytest.fixture
def store():
    return MemoryStore()


@pytest.fixture
def download(store):
    return ShardDownload(honest().genesis, honest().node.chain, 0, store)


def all_rows():
    rows, rest = state_page(honest().shards[0].disk, honest().node.chain.head().number, b"")
    assert rest == b""
    return rows


def test_two_pages_give_a_database_at_the_head_of_the_root_chain(download, store):
    rows, head = all_rows(), honest().node.chain.head()
    download.take(pack_rows(rows[:1]), rows[1][0])
    assert (download.is_done, download.start) == (False, rows[1][0])
    download.take(pack_rows(rows[1:]), b"")
    copy = BlockReplayer(honest().genesis, 0, store)
    assert (copy.root, copy.header.hash) == (
        (head.number, head.hash),
        head.summaries[0].block_hash,
    )


def test_a_state_that_lacks_an_account_is_refused_and_deleted(download, store):
    with pytest.raises(InvalidInput, match="its state of shard 0 is wrong"):
        download.take(pack_rows(all_rows()[1:]), b"")
    assert list(store.scan(b"", b"\xff")) == []


def test_a_row_that_is_no_part_of_a_state_is_refused(download):
    with pytest.raises(InvalidInput, match="other rows"):
        download.take(pack_rows([(b"p:born", b"\x01")]), b"")
