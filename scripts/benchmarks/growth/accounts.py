"""The CPU time of a transfer in shards of different sizes, which take turns block by block."""

from __future__ import annotations

import gc
import random
import time
from array import array
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from itertools import count, islice
from pathlib import Path
from statistics import fmean
from typing import Final

from benchmarks.cpu_time import US_PER_S, LapTimer, wait_for_compactions
from benchmarks.growth.pipeline import (
    BASE_FEE,
    CHAIN_ID,
    PhaseTimes,
    ShardPipeline,
    create_accounts,
    first_entry,
)
from cluster.__main__ import GARBAGE_THRESHOLDS
from cluster.commands.loadtest.signing import DynamicFeeTransaction, Wallet, wallets
from cluster.commands.loadtest.workload import TRANSFER_GAS
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, invariant
from quarkparsec.state.sealing import Sealing
from quarkparsec.state.stored import StateHead
from quarkparsec.state.tables import HEAD_KEY
from quarkparsec.store import Store
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.types import Epoch, Recipient

COLUMNS: Final = (*PhaseTimes._fields, "compact", "total")
SEED: Final = b"benchmark"
TIP: Final = 10**9


def measure_accounts(
    folder: Path, sizes: Sequence[int], block_size: int, blocks: int
) -> list[dict[str, float]]:
    """The mean µs of a transfer, for each number of accounts in a shard. A quarter of the blocks only warm up."""
    if min(sizes) < block_size:
        raise InvalidInput(f"a shard needs at least {block_size} accounts to fill a block")
    senders = list(islice(wallets(SEED), block_size))
    with ExitStack() as stack:
        # The collector works as in a slave, because its time grows with the caches.
        stack.callback(gc.set_threshold, *gc.get_threshold())
        gc.set_threshold(*GARBAGE_THRESHOLDS)
        shards = []
        for index, size in enumerate(sizes):
            store = stack.enter_context(closing(LevelDBStore(folder / f"shard-{index}")))
            populate(store, [each.recipient for each in senders], size - block_size)
            store.flush()
            shards.append(_timed_blocks(store, senders, size - block_size))
        wait_for_compactions()
        turns = list(islice(zip(*shards, strict=True), blocks // 4, blocks))
    return [
        {name: fmean(block[name] for block in own) * US_PER_S / block_size for name in COLUMNS}
        for own in zip(*turns, strict=True)
    ]


def populate(store: Store, senders: Sequence[Recipient], strangers: int) -> None:
    """Write a first state in 256 pieces. Apart from the current piece, an account takes four bytes of memory.

    Each piece is one subtree of the trie, so hardly any node is hashed twice.
    """
    pieces = [array("I") for _ in range(256)]
    for number in range(strangers):
        pieces[keccak(stranger(number))[0]].append(number)
    root = create_accounts(store, senders)
    for piece in filter(None, pieces):
        sealing = Sealing(store, NodeCache())
        root, _ = sealing.run(
            root, {each: first_entry(each).change() for each in map(stranger, piece)}
        )
        store.write(sealing.batch, sync=False)
    store.write({HEAD_KEY: StateHead(Epoch(0), root).encode()}, sync=False)


def stranger(number: int) -> Recipient:
    """An account whose key nobody has."""
    return Recipient(keccak(SEED + number.to_bytes(8, "big"))[:20])


def _payment(nonce: int, to: Recipient) -> DynamicFeeTransaction:
    return DynamicFeeTransaction(CHAIN_ID, nonce, TIP, BASE_FEE + TIP, TRANSFER_GAS, to, 1, b"")


def _timed_blocks(
    store: Store, senders: Sequence[Wallet], strangers: int
) -> Iterator[dict[str, float]]:
    """The seconds of one block after the other. Each sender pays any of the accounts."""
    shard = ShardPipeline(store, time.thread_time)
    source = random.Random(SEED)  # noqa: S311 - whom to pay is no secret

    def anybody() -> Recipient:
        number = source.randrange(-len(senders), strangers)
        return senders[number].recipient if number < 0 else stranger(number)

    for nonce in count():
        block = [wallet.sign(_payment(nonce, anybody())).raw for wallet in senders]
        others = LapTimer(lambda: time.process_time() - time.thread_time())
        result = shard.run(block)
        invariant(result.gas_used == len(block) * TRANSFER_GAS, "every transfer succeeds")
        wait_for_compactions()
        times = (*result.times, max(0.0, others.lap()))
        yield dict(zip(COLUMNS, (*times, sum(times)), strict=True))
