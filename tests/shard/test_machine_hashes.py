"""A shard that joins gets all hashes that the history contract can ask for, and no more than it lacks."""

import pytest

from quarkparsec.chain.rules import encode_rules
from quarkparsec.crypto.keccak import keccak
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.rows import root_batch
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import to_amount
from tests.shard.cluster_of_one import GENESIS, TERM, DrivenShard

HEAD = 20_000
OLDEST = HEAD + 1 - 8191


def hashes(epochs: range, salt: bytes = b"") -> list[Hash32]:
    return [keccak(salt + b"%d" % epoch) for epoch in epochs]


def answer(join: wire.Join, since: int) -> wire.Welcome:
    first = HEAD - 255 if join.hashes_since is None else join.hashes_since
    return wire.Welcome(
        ShardId(0),
        join.join_attempt,
        TERM,
        Epoch(HEAD),
        tuple(hashes(range(first, HEAD + 1))),
        join.block_hash,
        Epoch(0),
        to_amount(1),
        1,
        encode_rules(GENESIS.rules._replace(history_since=Epoch(since))),
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("held", "salt", "since", "asked"),
    [
        pytest.param(range(OLDEST, HEAD - 9), b"", 1, [], id="restarted"),
        pytest.param(range(OLDEST, HEAD - 999), b"", 1, [HEAD - 1000], id="away"),
        pytest.param(range(9, 99), b"", 1, [OLDEST], id="away for long"),
        pytest.param(range(0), b"", 1, [OLDEST], id="new half"),
        pytest.param(range(HEAD - 256, HEAD + 1), b"", HEAD + 1, [], id="upgraded"),
        pytest.param(range(15_000, 15_257), b"", 16_000, [15_999], id="upgraded while away"),
        pytest.param(range(0), b"", 0, [], id="cancun"),
        pytest.param(range(OLDEST, HEAD - 999), b"?", 1, [HEAD - 1000, OLDEST], id="other blocks"),
    ],
)
def test_a_shard_asks_for_the_hashes_that_it_lacks(
    held: range, salt: bytes, since: int, asked: list[int]
) -> None:
    store = MemoryStore()
    open_shard(store, GENESIS, ShardId(0))
    if held:
        store.write(root_batch(store, Epoch(held[-1]), hashes(held, salt)), sync=False)
    driven = DrivenShard(store)
    (said,), joins = driven.said, []
    while isinstance(said, wire.Join):
        joins.append(said.hashes_since)
        welcome = answer(said, since)
        said, *_ = driven.give(welcome)
        assert driven.give(welcome) == [], "a repeated Welcome"
    assert (joins, driven.state_name()) == ([None, *asked], "Idle")
    needed = range(min(max(OLDEST, since - 1), HEAD - 255) if since else HEAD - 255, HEAD + 1)
    assert [driven.machine.blocks.root_hash(epoch) for epoch in needed] == hashes(needed)
