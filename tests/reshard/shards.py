"""The shards of a cluster in one thread. They can be split and swept.

A round runs all lanes of all shards and commits their blocks as a real shard does. Each block is encoded, decoded and
replayed, and the money of all shards is added up after each step.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from itertools import islice
from random import Random
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.log import Log
from quarkparsec.chain.rules import ChainRules
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.primitives.store import MemoryStore, prefix_stop
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.blocks.building import BuiltBlock, build_block, with_findings
from quarkparsec.shard.blocks.replay import replay
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.candidate import Candidate, Stage
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import run_in_shard
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.legs import sweep
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.shard.lanes.tickets.lane import TicketLane
from quarkparsec.shard.lanes.transfers import TransferLane
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.shard.shard_chain import commit_batch
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.account import Account
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state
from quarkparsec.state.stored import decode_account
from quarkparsec.state.tables import ACCOUNT, storage_prefix
from quarkparsec.types import (
    Address,
    Epoch,
    Gas,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
    home_key,
    shard_of,
)
from quarkparsec.wire.epoch import Tickets
from tests.reshard.signing import CHAIN_ID, Wish
from tests.shard.shuffling import Lane, Shuffling

COINBASE: Final = Recipient(b"\xc0" * 19 + b"\x01")
CHAIN: Final = BlockContext(
    chain_id=CHAIN_ID,
    number=0,
    timestamp=1_700_000_000,
    gas_limit=Gas(30_000_000),
    base_fee=Wei(7),
    coinbase=COINBASE,
    prevrandao=keccak(b"seed"),
    block_hash=lambda number: keccak(str(number).encode()),
    fork="prague",
    any_key=True,
    everywhere=frozenset(),
)
"""The chain's parameters, and the start of its clock."""
GENESIS_HASH: Final = Hash32(bytes(32))
NO_DEADLINE_MS: Final = 10**9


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


class Shards:
    """A cluster without a master."""

    def __init__(
        self,
        count: int,
        entries: Mapping[Address, GenesisEntry],
        chain: BlockContext = CHAIN,
        rules: ChainRules | None = None,
    ) -> None:
        """`rules`: those that the blocks name. With them, all earlier states are kept."""
        self._named_rules: Final = rules
        self._chain: Final = chain
        limit = chain.gas_limit
        self._rules: Final = AdmissionRules(
            chain.chain_id, chain.fork, limit, limit, chain.coinbase
        )._replace(spread_contracts=chain.spread_contracts)
        self.waiting: list[Candidate] = []
        """What the last round has learned about its transactions that have to wait for another one."""
        self.epoch = 0
        self.takes_turns = False
        """Whether every transaction runs in a turn from the start."""
        self.stores: dict[ShardId, MemoryStore] = {}
        self.states: dict[ShardId, ShardState] = {}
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
            store = MemoryStore()
            create_state(store, GENESIS_HASH, Place(shard_id, count), here)
            self._open(shard_id, store)

    @property
    def count(self) -> int:
        return len(self.states)

    def copy(self) -> Shards:
        """An independent copy."""
        again = Shards(0, {}, self._chain, self._named_rules)
        again.epoch = self.epoch
        for shard_id, store in self.stores.items():
            again._open(shard_id, store.snapshot())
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
            self._open(place.halves()[1].shard_id, child)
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

    def supply(self) -> int:
        return sum(state.own_supply() for state in self.states.values())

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

    def sign(self, wish: Wish) -> Transaction:
        """Sign with the sender's next nonce."""
        origin = home_key(wish.sender) if wish.key is None else wish.key
        return wish.sign(self.nonce(wish.sender, origin))

    def candidate(self, transaction: Transaction, frame_key: ShardKey | None = None) -> Candidate:
        """The candidate that a gateway would send. `frame_key`: what it reads from an access list."""
        to = transaction.to
        if transaction.to_key is not None:
            return Candidate(transaction, transaction.to_key, True)
        if to is None or to in PRECOMPILES[self._chain.fork]:
            chosen = home_key(transaction.sender) if frame_key is None else frame_key
            return Candidate(transaction, chosen, to is not None)
        key = self._key_of_contract(to)
        return Candidate(transaction, home_key(to) if key is None else key, key is not None)

    def send(self, transaction: Transaction, wish: Wish) -> Ending | None:
        """Run rounds until a transaction is executed. Returns None if it is invalid or dropped."""
        candidate: Candidate | None = self.candidate(transaction, wish.frame_key)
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
        """Make one block on every shard. Returns the result of a transaction in it."""
        self.epoch += 1
        here = frozenset(self.states)
        context = self.context()
        neighbours = {
            each: LaneRouter(each, self.count, here, context.asks_homes) for each in here
        }
        drafts = {
            shard_id: _Draft(context.working_state(state, state.place), context)
            for shard_id, state in sorted(self.states.items())
        }
        for shard_id, draft in drafts.items():
            sweep(draft, self.states[shard_id])
        pools = defaultdict(list)
        for candidate in filter(None, candidates):
            origin = shard_of(candidate.transaction.origin_key, self.count)
            pools[origin].append(Pooled.of(candidate, self._rules, 0, 0, Epoch(1)))
        works = {shard_id: Worklist(draft) for shard_id, draft in drafts.items()}
        wanting = (each for each in candidates if each and each.wants_turn)
        for candidate in islice(wanting, 1):
            works[shard_of(candidate.transaction.origin_key, self.count)].has_turn = True
        for origin, pool in pools.items():
            run_in_shard(works[origin], pool, neighbours[origin], BlockTime(), LaneCaches())
        self._cross(works, neighbours)
        self._commit(works)
        return next((end for draft in drafts.values() for end in draft.endings), None)

    def _cross(
        self, works: Mapping[ShardId, Worklist], neighbours: Mapping[ShardId, LaneRouter]
    ) -> None:
        network = Shuffling(Random(0))
        lanes: dict[ShardId, Lane] = {
            each: TicketLane(
                work,
                neighbours[each],
                Tickets(1 + each, self.count, 1_000),
                NO_DEADLINE_MS,
                BlockTime(),
                LaneCaches(),
                self.states[each].slots_after,
            )
            for each, work in works.items()
        }
        network.run(lanes)
        lanes = {each: TransferLane(work, neighbours[each]) for each, work in works.items()}
        network.run(lanes)

    def _commit(self, works: Mapping[ShardId, Worklist]) -> None:
        before = self.supply()
        tips = sum(work.draft.tips for work in works.values())
        home = shard_of(home_key(self._chain.coinbase), self.count)
        built: dict[ShardId, BuiltBlock] = {}
        for shard_id, work in works.items():
            fees = Wei(tips if shard_id == home else 0)
            block = build_block(self.states[shard_id], work.draft, fees, self._opening())
            built[shard_id] = with_findings(block, work)
            self._check_replay(shard_id, built[shard_id])
        for shard_id, each in built.items():
            store, hashes = self.stores[shard_id], (Hash32(keccak(b"root")),)
            store.write(commit_batch(store, Epoch(self.epoch), hashes, each), sync=False)
            self.states[shard_id].commit(each.state)
        self.waiting = [one for each in built.values() for one in each.learned]
        burned = sum(each.summary.burned for each in built.values())
        assert self.supply() == before - burned, "money came from nowhere or went there"

    def _check_replay(self, shard_id: ShardId, built: BuiltBlock) -> None:
        block = ShardBlock.decode(built.block.encode())
        state = self._reopened(shard_id, self.stores[shard_id])
        again = replay(state, block, self._opening())
        assert (again.block, again.receipts) == (built.block, built.receipts)
        assert (again.summary, again.state.batch) == (built.summary, built.state.batch)

    # --- inside

    def _open(self, shard_id: ShardId, store: MemoryStore) -> None:
        self.stores[shard_id] = store
        self.states[shard_id] = self._reopened(shard_id, store)

    def _reopened(self, shard_id: ShardId, store: MemoryStore) -> ShardState:
        return ShardState(
            store, shard_id, GENESIS_HASH, history=4, archive=bool(self._named_rules)
        )

    def _key_of_contract(self, at: Recipient) -> ShardKey | None:
        for state in self.states.values():
            account = state.account(at)
            if account and account.code_hash != EMPTY_HASH and state.is_own(account):
                return account.shard_key
        return None

    def _opening(self) -> Opening:
        return Opening(GENESIS_HASH, GENESIS_HASH, self.context(), rules=self._named_rules)

    def context(self) -> BlockContext:
        """What transactions see of the next round."""
        timestamp = self._chain.timestamp + self.epoch
        return self._chain._replace(number=self.epoch, timestamp=timestamp)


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
