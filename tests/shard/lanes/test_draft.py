"""A growing body finds its transactions, up to the given count."""

from quarkparsec.chain.block import BodyEntry
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.lanes.draft import Positions
from quarkparsec.types import Recipient, ShardKey


def entry(name: bytes) -> BodyEntry:
    return BodyEntry(name, Recipient(bytes(20)), ShardKey(0))


def test_a_transaction_is_found_once_the_body_contains_it() -> None:
    entries = [entry(b"a"), entry(b"b")]
    positions = Positions(entries)
    assert [positions.find(keccak(each), 2) for each in (b"a", b"b", b"c")] == [0, 1, None]
    entries.append(entry(b"c"))
    assert positions.find(keccak(b"c"), 2) is None
    assert positions.find(keccak(b"c"), 3) == 2


def test_a_transaction_beyond_the_count_is_not_found() -> None:
    positions = Positions([entry(b"a"), entry(b"b")])
    assert positions.find(keccak(b"b"), 2) == 1
    assert positions.find(keccak(b"b"), 1) is None
