"""Any number of shards that can be split and swept. `tests/shard/rounds.py` runs and checks their rounds.

They store their blocks as a real shard does, and remember nothing else from one round to the next.
"""

from collections.abc import Mapping
from random import Random
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.log import Log
from quarkparsec.chain.rules import ChainRules
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.primitives.store import MemoryStore, WriteBatch, prefix_stop
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.candidate import Candidate, Stage
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.shard_chain import commit_batch
from quarkparsec.state.account import Account
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.stored import decode_account
from quarkparsec.state.tables import ACCOUNT, storage_prefix
from quarkparsec.types import (
    Address,
    Epoch,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)
from tests.reshard.signing import CHAIN_ID, Intent
from tests.shard.rounds import RoundHarness, genesis_context, genesis_store
from tests.shard.shuffling import ShufflingNetwork

CHAIN: Final = genesis_context(CHAIN_ID)
"""The chain's parameters, and the start of its clock."""


class Ending(NamedTuple):
    """The visible result of a transaction."""

    status: int
    gas_used: int
    output: bytes
    logs: tuple[Log, ...]
    contract: Recipient | None


class OwnEntry(NamedTuple):
    """The part of an account that a split must preserve."""

    nonce: int
    balance: int
    code: bytes
    storage: dict[Slot, int]


class _Draft(BlockDraft):
    """Remembers the output of transactions, which receipts don't hold."""

    def __init__(self, *arguments: object) -> None:
        super().__init__(*arguments)  # type: ignore[arg-type]
        self.endings: Final[list[Ending]] = []

    def include(self, transaction: Transaction, to_key: ShardKey, done: Done) -> None:
        super().include(transaction, to_key, done)
        self.endings.append(
            Ending(done.status, done.gas_used, done.output, done.logs, done.contract)
        )


class Shards(RoundHarness):
    """A cluster without a master."""

    draft_class = _Draft
    history = 4
    keeps_caches = False

    def __init__(
        self,
        count: int,
        entries: Mapping[Address, GenesisEntry],
        chain: BlockContext = CHAIN,
        rules: ChainRules | None = None,
    ) -> None:
        """Create `count` shards with the accounts `entries`. `chain` and `rules` go to `RoundHarness`."""
        super().__init__(chain, rules)
        self.waiting: list[Candidate] = []
        """What the last round has learned about its transactions that have to wait for another one."""
        self.takes_turns = False
        """Whether every transaction runs in a turn from the start."""
        for shard_id in map(ShardId, range(count)):
            here = {
                address.recipient: entry
                for address, entry in entries.items()
                if shard_of(address.shard_key, count) == shard_id
            }
            # the references at the homes of contracts that live elsewhere
            here |= {
                recipient: GenesisEntry(key, 1, 0, entry.code, {}, entry.spread)
                for (recipient, key), entry in entries.items()
                if entry.code
                and shard_of(home_key(recipient), count) == shard_id != shard_of(key, count)
            }
            self.open(shard_id, genesis_store(Place(shard_id, count), here))

    def copy(self) -> Shards:
        """An independent copy."""
        again = Shards(0, {}, self.chain, self.rules)
        again.epoch = self.epoch
        for shard_id, store in self.stores.items():
            again.open(shard_id, store.snapshot())
        return again

    def split(self) -> None:
        """Double the number of shards."""
        before = self.supply()
        for shard_id in list(self.states):
            place, store = self.states[shard_id].place, self.stores[shard_id]
            child = store.snapshot()
            child.write(child_batch(place, Epoch(self.epoch)), sync=True)
            store.write(parent_batch(place), sync=True)
            self.states[shard_id].divide(2 * place.shard_count)
            self.open(place.halves()[1].shard_id, child)
        assert self.supply() == before, "a split makes or loses money"

    @property
    def is_clean(self) -> bool:
        """Whether nothing is left to sweep or delete."""
        return not any(state.sweep or state.has_garbage for state in self.states.values())

    def clean(self) -> None:
        """Make blocks until everything is swept and deleted."""
        while not self.is_clean:
            self.round(None)

    # --- accounts

    def own(self) -> dict[Address, OwnEntry]:
        """All entries that belong to the shards they are in."""
        return {
            Address(recipient, account.shard_key): self._own_entry(shard_id, recipient, account)
            for shard_id, state in self.states.items()
            for recipient, account in self.entries(shard_id).items()
            if state.is_own(account)
        }

    def entries(self, shard_id: ShardId) -> dict[Recipient, Account]:
        """A shard's entries as they are stored."""
        rows = self.stores[shard_id].scan(ACCOUNT, prefix_stop(ACCOUNT))
        return {Recipient(key[len(ACCOUNT) :]): decode_account(row) for key, row in rows}

    def nonce(self, who: Recipient, key: ShardKey) -> int:
        account = self.states[shard_of(key, self.count)].account(who)
        return account.nonce if account else 0

    def _own_entry(self, shard_id: ShardId, recipient: Recipient, account: Account) -> OwnEntry:
        store, prefix = self.stores[shard_id], storage_prefix(recipient)
        storage = {
            Slot(key[len(prefix) :]): int.from_bytes(word, "big")
            for key, word in store.scan(prefix, prefix_stop(prefix))
        }
        code = self.states[shard_id].code(account.code_hash) or b"" if account.has_code else b""
        return OwnEntry(account.nonce, account.balance, code, storage)

    # --- one transaction

    def sign(self, intent: Intent) -> Transaction:
        """Sign with the sender's next nonce."""
        origin = home_key(intent.sender) if intent.key is None else intent.key
        return intent.sign(self.nonce(intent.sender, origin))

    def candidate(self, transaction: Transaction, frame_key: ShardKey | None = None) -> Candidate:
        """The candidate that a gateway would send. `frame_key`: what it reads from an access list."""
        to = transaction.to
        if transaction.to_key is not None:
            return Candidate(transaction, transaction.to_key, True)
        if to is None or to in PRECOMPILES[self.chain.fork]:
            chosen = home_key(transaction.sender) if frame_key is None else frame_key
            return Candidate(transaction, chosen, to is not None)
        key = self._key_of_contract(to)
        return Candidate(transaction, home_key(to) if key is None else key, key is not None)

    def send(self, transaction: Transaction, intent: Intent) -> Ending | None:
        """Run rounds until a transaction is executed. Returns None if it is invalid or dropped."""
        candidate: Candidate | None = self.candidate(transaction, intent.frame_key)
        if self.takes_turns:
            candidate = replace(candidate, stage=Stage.NEEDS_TURN)
        while candidate is not None:
            ending = self.round(candidate)
            if ending is not None:
                return ending
            candidate = self.learned()
        return None

    def learned(self) -> Candidate | None:
        """The last round's transaction with everything that is known now, if it has to wait for another round."""
        return next(iter(self.waiting), None)

    def round(self, *candidates: Candidate | None) -> Ending | None:
        """Make one block on every shard, and return the result of one of the `candidates` that it has executed.

        The first candidate that wants a turn gets it.
        """
        sent = list(filter(None, candidates))
        turn = next(
            (self.origin_of(candidate) for candidate in sent if candidate.wants_turn), None
        )
        self.waiting = self.run_round(sent, ShufflingNetwork(Random(0)), turn=turn).learned
        return next((end for work in self.worklists.values() for end in work.draft.endings), None)

    # --- inside

    def replay_state(self, shard_id: ShardId) -> ShardState:
        """Read the state of `shard_id` anew, so that a replay also checks what splits and sweeps have stored."""
        return self.read_state(shard_id, self.stores[shard_id])

    def rows_to_commit(self, store: MemoryStore, built: BuiltBlock) -> WriteBatch:
        """Return all that a real shard writes to `store` for `built`, including the deletion of garbage."""
        return commit_batch(store, Epoch(self.epoch), (Hash32(keccak(b"root")),), built)

    def _key_of_contract(self, at: Recipient) -> ShardKey | None:
        for state in self.states.values():
            account = state.account(at)
            if account and account.code_hash != EMPTY_HASH and state.is_own(account):
                return account.shard_key
        return None
