"""QuarkParsec's pipeline for one shard: what a slave does with a block, without pool and network."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from benchmarks.cpu_time import LapTimer
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.blocks.building import BuiltBlock, build_block
from quarkparsec.shard.blocks.rows import block_batch
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import run_in_shard
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.shard.lanes.tickets.hints import Hints
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state
from quarkparsec.store import Store
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, ShardId, ShardKey, Wei, home_key

CHAIN_ID: Final = 20803
BASE_FEE: Final = Wei(10**9)
BLOCK_GAS: Final = Gas(200_000_000)
"""Room for every block of the benchmark."""

BALANCE: Final = Wei(10**21)
COINBASE: Final = Recipient(b"\xcc" * 20)
PREVRANDAO: Final = Hash32(bytes(32))
FIRST_TIMESTAMP: Final = 1_700_000_000
GENESIS_HASH: Final = Hash32(bytes(32))
HISTORY: Final = 128
"""Epochs of reverse diffs, as the devnet keeps them."""

RULES: Final = AdmissionRules(CHAIN_ID, "prague", BLOCK_GAS, BLOCK_GAS, COINBASE)

ALONE: Final = LaneRouter(ShardId(0), 1, frozenset({ShardId(0)}))
"""The only shard there is."""


class PhaseTimes(NamedTuple):
    """Seconds that one block took."""

    decode: float
    """Decoding, and recovering the senders."""
    execute: float
    """Running the transactions and making the receipts."""
    roots: float
    """State, transactions and receipts root, and the header."""
    write: float
    """One LevelDB batch, not synced."""


class BlockResult(NamedTuple):
    """What a block came to."""

    times: PhaseTimes
    gas_used: int


def block_context(number: int) -> BlockContext:
    """What the transactions of a block see of it."""
    return BlockContext(
        chain_id=CHAIN_ID,
        number=number,
        timestamp=FIRST_TIMESTAMP + number,
        gas_limit=BLOCK_GAS,
        base_fee=BASE_FEE,
        coinbase=COINBASE,
        prevrandao=PREVRANDAO,
        block_hash=lambda _: PREVRANDAO,
        fork=RULES.fork,
        any_key=True,
        everywhere=frozenset(),
    )


class ShardPipeline:
    """One shard over a store that has a state."""

    def __init__(self, store: Store, clock: Callable[[], float] = time.perf_counter) -> None:
        self._store: Final = store
        self._clock: Final = clock
        self._parent = GENESIS_HASH
        self.state = ShardState(store, ShardId(0), GENESIS_HASH, history=HISTORY, archive=False)

    def run(self, block: Iterable[bytes]) -> BlockResult:
        """Execute and commit the next block of raw transactions."""
        context = block_context(self.state.head + 1)
        watch = LapTimer(self._clock)
        transactions = [decode_transaction(raw) for raw in block]
        decode = watch.lap()
        draft = BlockDraft(self.state.journal(), context)
        run_in_shard(draft, self._candidates(transactions), ALONE, BlockTime(), Hints())
        execute = watch.lap()
        opening = Opening(self._parent, GENESIS_HASH, context)
        built = build_block(self.state, draft, Wei(draft.tips), opening)
        self._parent = built.hash
        roots = watch.lap()
        self._write(built)
        self.state.commit(built.state)
        write = watch.lap()
        return BlockResult(
            PhaseTimes(decode, execute, roots, write),
            draft.gas_used if all(receipt.status for receipt in draft.receipts) else 0,
        )

    def _candidates(self, transactions: Iterable[Transaction]) -> list[Pooled]:
        """Transactions as the pool would hand them to lane 1."""
        return [
            Pooled.of(Candidate(each, self._key(each), False), RULES, 0, 0, Epoch(1))
            for each in transactions
        ]

    def _write(self, built: BuiltBlock) -> None:
        self._store.write({**block_batch(built), **built.state.batch}, sync=False)

    def _key(self, transaction: Transaction) -> ShardKey:
        """The shard key of the destination, as the agent resolves it."""
        recipient = transaction.to
        if recipient is None:
            return home_key(transaction.sender)
        account = self.state.account(recipient)
        return account.shard_key if account else home_key(recipient)


def create_accounts(store: Store, recipients: Iterable[Recipient]) -> Hash32:
    """Write the first state to an empty store, and return its root."""
    accounts = {recipient: first_entry(recipient) for recipient in recipients}
    return create_state(store, GENESIS_HASH, Place(ShardId(0), 1), accounts)


def first_entry(recipient: Recipient) -> GenesisEntry:
    """An account as it is before the first block."""
    return GenesisEntry(home_key(recipient), 0, BALANCE, b"", {})
