"""QuarkParsec's pipeline for one shard: what a slave does with a block, without pool and network."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from benchmarks.cpu_time import LapTimer
from benchmarks.engine.phases import BlockResult, PhaseTimes
from benchmarks.engine.scenario import (
    BALANCE,
    BASE_FEE,
    BLOCK_GAS,
    CHAIN_ID,
    COINBASE,
    FIRST_TIMESTAMP,
    PREVRANDAO,
    Block,
    Scenario,
)
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.blocks.building import BuiltBlock, build_block
from quarkparsec.shard.blocks.rows import block_batch
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.hints import Hints
from quarkparsec.shard.lanes.in_shard import run_in_shard
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state
from quarkparsec.store import Store
from quarkparsec.types import Epoch, Hash32, Recipient, ShardId, ShardKey, Wei, home_key

GENESIS_HASH: Final = Hash32(bytes(32))
HISTORY: Final = 128
"""Epochs of reverse diffs, as the devnet keeps them."""

RULES: Final = AdmissionRules(CHAIN_ID, "prague", BLOCK_GAS, BLOCK_GAS, COINBASE)

ALONE: Final = LaneRouter(ShardId(0), 1, frozenset({ShardId(0)}))
"""The only shard there is."""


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
        self.state = self.reopened()

    def run(self, block: Block) -> BlockResult:
        """Execute and commit the next block."""
        context = block_context(self.state.head + 1)
        watch = LapTimer(self._clock)
        transactions = [decode_transaction(raw) for raw in block]
        decode = watch.lap()
        draft = BlockDraft(self.state.journal(), context)
        run_in_shard(draft, self.candidates(transactions), ALONE, BlockTime(), Hints())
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
            built.block.header.transactions_root,
            built.block.header.receipts_root,
        )

    def candidates(
        self, transactions: Iterable[Transaction], runs_code: bool = False
    ) -> list[Pooled]:
        """Transactions as the pool would hand them to lane 1."""
        return [
            Pooled.of(Candidate(each, self._key(each), runs_code), RULES, 0, 0, Epoch(1))
            for each in transactions
        ]

    def draft(self) -> BlockDraft:
        """An empty block upon the head, as if nothing had been read yet in this epoch."""
        return BlockDraft(self.state.journal(), block_context(self.state.head + 1))

    def reopened(self) -> ShardState:
        """The state with nothing in its caches."""
        return ShardState(self._store, ShardId(0), GENESIS_HASH, history=HISTORY, archive=False)

    def balance(self, recipient: Recipient) -> int:
        """Wei, at the head."""
        account = self.state.account(recipient)
        return account.balance if account else 0

    def _write(self, built: BuiltBlock) -> None:
        self._store.write({**block_batch(built), **built.state.batch}, sync=False)

    def _key(self, transaction: Transaction) -> ShardKey:
        """The shard key of the destination, as the agent resolves it."""
        recipient = transaction.to
        if recipient is None:
            return home_key(transaction.sender)
        account = self.state.account(recipient)
        return account.shard_key if account else home_key(recipient)


class Ours(ShardPipeline):
    """One shard over LevelDB, with the accounts of a scenario."""

    def __init__(self, folder: Path, scenario: Scenario) -> None:
        self._database: Final = LevelDBStore(folder)
        create_accounts(self._database, scenario.recipients)
        super().__init__(self._database)

    def close(self) -> None:
        self._database.close()


def create_accounts(store: Store, recipients: Iterable[Recipient]) -> Hash32:
    """Write the first state to an empty store, and return its root."""
    accounts = {recipient: first_entry(recipient) for recipient in recipients}
    return create_state(store, GENESIS_HASH, Place(ShardId(0), 1), accounts)


def first_entry(recipient: Recipient) -> GenesisEntry:
    """An account as it is before the first block."""
    return GenesisEntry(home_key(recipient), 0, BALANCE, b"", {})
