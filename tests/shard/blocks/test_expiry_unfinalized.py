"""The disk space that waits for certificates."""

from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.blocks.expiry import unfinalized_bytes
from quarkparsec.state.history import record
from quarkparsec.state.tables import FINALIZED_KEY, encode_epoch


def test_only_the_history_after_the_finalized_block_counts():
    store = MemoryStore()

    def size(start, stop):
        return sum(len(key + value) for key, value in store.scan(start, stop))

    for epoch in range(1, 11):
        store.write(record({b"account": bytes(100)}, epoch), sync=False)
    each_bytes = size(b"", b"\xff") // 10
    assert unfinalized_bytes(store, size) == 0
    for finalized in (0, 7, 10):
        store.write({FINALIZED_KEY: encode_epoch(finalized)}, sync=False)
        assert unfinalized_bytes(store, size) == (10 - finalized) * each_bytes
