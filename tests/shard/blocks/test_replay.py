"""A replay of a block's body gives the same header, or the replica stops."""

import os
import subprocess
import sys
from dataclasses import replace

import pytest
from msgspec import structs

from quarkparsec.chain.block import ShardBlock
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.effects import JobDone, Run, Stopwatch
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.replay import replay
from quarkparsec.shard.lanes.opening import Opening, open_block_again
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import Epoch, Hash32, ShardId, Wei
from tests.shard.cluster_of_one import ALICE, BOB, GENESIS, DrivenShard, summary_of


def committed_block() -> ShardBlock:
    driven = DrivenShard()
    driven.welcome()
    for nonce in range(3):
        driven.admit(ALICE, nonce)
    driven.admit(BOB, 0)
    driven.open()
    (sealed,) = driven.seal(fees=5)
    driven.commit(summary_of(sealed).block_hash)
    block = driven.machine.blocks.block(Epoch(1))
    assert block is not None
    return block


def fresh() -> ShardState:
    return open_shard(MemoryStore(), GENESIS, ShardId(0))


def opening(block: ShardBlock) -> Opening:
    return open_block_again(
        GENESIS, block.header.parent_hash, block, GENESIS.shard_count, _no_hashes
    )


def test_a_replay_gives_the_same_header_and_receipts() -> None:
    block = committed_block()
    built = replay(fresh(), block, opening(block))
    assert built.block == block
    assert built.tickets is None  # so the metrics don't count it again
    assert [receipt.cumulative_gas_used for receipt in built.receipts] == [
        21_000,
        42_000,
        63_000,
        84_000,
    ]


@pytest.mark.slow
def test_the_roots_do_not_depend_on_the_hash_seed() -> None:
    program = (
        "from tests.shard.blocks.test_replay import *;"
        "block = committed_block();"
        "print(replay(fresh(), block, opening(block)).block.header.hash.hex())"
    )
    printed = {
        subprocess.run(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)},
            capture_output=True,
            check=True,
            text=True,
        ).stdout
        for seed in ("0", "1", "4711")
    }
    assert printed == {f"{committed_block().hash.hex()}\n"}


@pytest.mark.parametrize("in_time", range(1, 5))
def test_a_replay_with_more_time_than_the_proposer_had_gives_the_same_block(
    in_time: int,
) -> None:
    """Time decides which transactions are in a block, but not their results. The others stay in the pool."""
    driven = DrivenShard()
    driven.welcome()
    for nonce in range(4):
        driven.admit(ALICE, nonce)
    driven.hold = Run
    driven.open()
    turns = iter(range(in_time))
    job = driven.held.pop()
    result = job.job(Stopwatch(lambda: 0 if next(turns, None) is not None else 1e9, lambda: 0))
    driven.hold = None
    driven.give(JobDone(job.job_id, result))
    (sealed,) = driven.seal()
    driven.commit(summary_of(sealed).block_hash)
    block = driven.machine.blocks.block(Epoch(1))
    assert block is not None
    assert len(block.entries) == in_time
    assert replay(fresh(), block, opening(block)).block == block
    assert len(driven.machine.pool) == 4 - in_time
    assert driven.announced[0].invalid == ()


def test_a_replay_notices_another_order_of_transactions() -> None:
    block = committed_block()
    first, *others = block.entries
    with pytest.raises(Corrupt):
        replay(fresh(), replace(block, entries=(*others, first)), opening(block))


def test_a_missing_transaction_is_noticed() -> None:
    block = committed_block()
    with pytest.raises(Corrupt):
        replay(fresh(), replace(block, entries=block.entries[:-1]), opening(block))


def test_a_replay_notices_other_fees() -> None:
    block = committed_block()
    with pytest.raises(Corrupt):
        replay(fresh(), replace(block, fees=Wei(6)), opening(block))


def test_a_replay_notices_another_seed() -> None:
    block = committed_block()
    header = replace(block.header, prevrandao=Hash32(b"\1" * 32))
    again = open_block_again(
        GENESIS,
        block.header.parent_hash,
        replace(block, header=header),
        GENESIS.shard_count,
        _no_hashes,
    )
    with pytest.raises(Corrupt):
        replay(fresh(), block, again)


def test_garbage_in_a_body_is_corrupt() -> None:
    block = committed_block()
    entries = (structs.replace(block.entries[0], raw=b"\x02garbage"),)
    with pytest.raises(Corrupt):
        replay(fresh(), replace(block, entries=entries), opening(block))


def _no_hashes(_: int) -> None:
    return None
