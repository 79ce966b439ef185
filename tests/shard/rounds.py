"""The harness for tests of lanes and blocks: several shards in one thread, without machines, clocks or a master.

`RoundHarness.run_round` takes the master's part in one epoch:

1. Each shard runs lanes 0 and 1 on its real state.
2. All run lane 2 and then lane 3, over a network that reorders their messages.
3. Each builds its block, which must give the same result when it is replayed from its encoding.
4. All commit, and the money of all shards together must be what it was, less the burned fees.

Tests use one of its subclasses: `FourShards` in `four_shards.py` has ready-made accounts, and `Shards` in
`tests/reshard/shards.py` has any number of shards, which can split. To test the machines that drive the lanes, with
their messages and timers, see `tests/simulation/harness.py`.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, NamedTuple

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.legs import Credit, ExecutionLeg, WriteSet
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import ChainRules
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidBlock
from quarkparsec.primitives.effects import STOPPED
from quarkparsec.primitives.store import MemoryStore, WriteBatch
from quarkparsec.root.load.leg_plan import plan_legs
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.blocks.building import BuiltBlock, build_block, with_findings
from quarkparsec.shard.blocks.replay import Watch, replay
from quarkparsec.shard.candidate import Candidate, Invalid
from quarkparsec.shard.checks.legs import LegAgreement
from quarkparsec.shard.checks.loans import Loans
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.open_round import CandidateOrder, OpenRound
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.shard.lanes.run import run_first, ticket_lane_ms
from quarkparsec.shard.lanes.sums.lane import SumLane
from quarkparsec.shard.lanes.sums.source import Source
from quarkparsec.shard.lanes.tickets.lane import TicketLane
from quarkparsec.shard.lanes.transfers import TransferLane
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state
from quarkparsec.state.tables import SAVED_TRIES
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, ShardId, Wei, home_key, shard_of
from quarkparsec.wire.epoch import Tickets
from quarkparsec.wire.load import LegPlan
from tests.shard.shuffling import ROUND, Lane, ShufflingNetwork

GENESIS_HASH: Final = Hash32(bytes(32))
BASE_FEE: Final = Wei(7)
COINBASE: Final = Recipient(b"\xc0" * 19 + b"\x01")
"""The coinbase, whose home is shard 1."""
NO_DEADLINE_MS: Final = 10**9


def genesis_context(chain_id: int) -> BlockContext:
    """Return the usual parameters of the chain `chain_id`, as those of its block 0."""
    return BlockContext(
        chain_id=chain_id,
        number=0,
        timestamp=1_700_000_000,
        gas_limit=Gas(30_000_000),
        base_fee=BASE_FEE,
        coinbase=COINBASE,
        prevrandao=keccak(b"seed"),
        block_hash=lambda number: keccak(str(number).encode()),
        fork="prague",
        any_key=True,
        everywhere=frozenset(),
    )


def genesis_store(place: Place, entries: Mapping[Recipient, GenesisEntry]) -> MemoryStore:
    """Create the database of the shard at `place`, with `entries` as its first state."""
    store = MemoryStore()
    create_state(store, GENESIS_HASH, place, entries)
    return store


class Inclusion(NamedTuple):
    """The shard that has executed a transaction, and its receipt."""

    shard_id: ShardId
    receipt: Receipt


class RoundResult(NamedTuple):
    """The blocks of a round, and what the shards have found out about transactions that are in none."""

    blocks: dict[ShardId, BuiltBlock]
    invalid: list[Invalid]
    learned: list[Candidate]
    network: ShufflingNetwork

    def done(self, transaction: Transaction) -> Inclusion:
        """Find `transaction`, which must be in the blocks exactly once."""
        (found,) = self.places(transaction)
        return found

    def places(self, transaction: Transaction) -> list[Inclusion]:
        """Find every inclusion of `transaction`."""
        return [
            Inclusion(shard_id, receipt)
            for shard_id, built in self.blocks.items()
            for entry, receipt in zip(built.block.entries, built.receipts, strict=True)
            if entry.raw == transaction.raw
        ]

    def block(self, shard_id: int) -> ShardBlock:
        return self.blocks[ShardId(shard_id)].block

    def created(self, shard_id: int) -> list[Recipient]:
        """List the contracts that the root block will register for the shard `shard_id`."""
        return [address.recipient for address in self.blocks[ShardId(shard_id)].summary.created]

    def legs(self, kind: type, shard_id: int | None = None) -> list[Any]:
        """List the legs of the class `kind` in all blocks, or in that of `shard_id`."""
        return [
            leg
            for builder, built in self.blocks.items()
            for leg in built.block.legs.tickets
            if isinstance(leg, kind) and shard_id in (None, builder)
        ]

    @property
    def calls(self) -> list[ExecutionLeg]:
        return self.legs(ExecutionLeg)

    @property
    def write_sets(self) -> list[WriteSet]:
        return self.legs(WriteSet)


class RoundHarness:
    """The databases and states of all shards, and the rounds that change them."""

    draft_class = BlockDraft
    history = 8
    """How many earlier states a shard keeps, unless it keeps all."""
    keeps_caches = True
    """Whether a shard remembers patterns, and copies of other shards' state, from one round to the next."""

    def __init__(self, chain: BlockContext, rules: ChainRules | None = None) -> None:
        """Begin without shards; `open` adds them.

        `chain`: the context of block 0. `rules`: those that the blocks name. With them, all earlier states are kept.
        """
        self.chain, self.rules = chain, rules
        self.epoch = 0
        self.stores: dict[ShardId, MemoryStore] = {}
        self.states: dict[ShardId, ShardState] = {}
        self.caches: dict[ShardId, LaneCaches] = {}
        self.plans: Mapping[ShardId, LegPlan] = {}
        """The legs of the last round, if it has run calls by sums."""
        self.worklists: dict[ShardId, Worklist] = {}
        """The worklists of the last round, with the drafts of its blocks."""

    @property
    def count(self) -> int:
        return len(self.states)

    def open(self, shard_id: ShardId, store: MemoryStore) -> None:
        """Add the shard `shard_id` with the database `store`, or replace its database and keep its caches."""
        self.stores[shard_id] = store
        self.states[shard_id] = self.read_state(shard_id, store)
        self.caches.setdefault(shard_id, LaneCaches())

    def read_state(self, shard_id: ShardId, store: MemoryStore) -> ShardState:
        """Read the state of `shard_id` from `store`, as after a restart."""
        return ShardState(
            store, shard_id, GENESIS_HASH, history=self.history, archive=bool(self.rules)
        )

    def supply(self) -> int:
        """Add up the money of all shards."""
        return sum(state.own_supply() for state in self.states.values())

    def origin_of(self, candidate: Candidate) -> ShardId:
        """Return the shard in whose pool `candidate` waits."""
        return shard_of(candidate.transaction.origin_key, self.count)

    def context(self) -> BlockContext:
        """Return what transactions see of the block with the number `self.epoch`."""
        return self.chain._replace(number=self.epoch, timestamp=self.chain.timestamp + self.epoch)

    def block_time(self) -> BlockTime:
        """Return the time budgets for a shard's next block. Its clock stands still."""
        return BlockTime()

    def opening(self) -> Opening:
        return Opening(GENESIS_HASH, GENESIS_HASH, self.context(), rules=self.rules)

    # --- the lanes

    def run_round(
        self,
        candidates: Iterable[Candidate],
        network: ShufflingNetwork,
        *,
        turn: int | None = None,
        present: Iterable[int] | None = None,
        deadline_ms: int = NO_DEADLINE_MS,
        ticket_lead: int = 0,
        sums_from: int = 0,
        plan: Callable[..., Mapping[ShardId, LegPlan]] = plan_legs,
    ) -> RoundResult:
        """Run and commit the next epoch, with `candidates` in their shards' pools and `network` between the shards.

        `turn`: the shard that has the turn. `present`: the shards that take part; usually all.
        `deadline_ms`: for how long lane 2 begins batches.
        `ticket_lead`: by how many tickets each shard is older than the next, as if that had used so many more.
        `sums_from`: from so many calls on, they run by sums, in the legs that `plan` gives.
        """
        self.epoch += 1
        shard_ids = tuple(sorted(self.states) if present is None else map(ShardId, present))
        pools = self._fill_pools(shard_ids, candidates)
        rounds = {
            shard_id: self._run_in_shard(shard_id, pool, shard_ids, shard_id == turn, sums_from)
            for shard_id, pool in pools.items()
        }
        self.worklists = {shard_id: opened.work for shard_id, opened in rounds.items()}
        census = {
            shard_id: opened.source.census
            for shard_id, opened in rounds.items()
            if opened.source.census
        }
        self.plans = plan(census, shard_ids, shard_ids, self.epoch, sums_from)
        network.run(
            {
                shard_id: self._second_lane(shard_id, opened, deadline_ms, ticket_lead)
                for shard_id, opened in rounds.items()
            }
        )
        network.run(
            {
                shard_id: TransferLane(opened.work, opened.lane_router)
                for shard_id, opened in rounds.items()
            }
        )
        blocks = self._build_blocks()
        self._check_blocks(blocks)
        self._commit(blocks)
        return RoundResult(
            blocks,
            [refusal for built in blocks.values() for refusal in built.invalid],
            [candidate for built in blocks.values() for candidate in built.learned],
            network,
        )

    def _fill_pools(
        self, shard_ids: Iterable[ShardId], candidates: Iterable[Candidate]
    ) -> dict[ShardId, list[Pooled]]:
        rules = self.admission_rules()
        pools: dict[ShardId, list[Pooled]] = {shard_id: [] for shard_id in shard_ids}
        for candidate in candidates:
            pools[self.origin_of(candidate)].append(Pooled.of(candidate, rules, 0, 0, Epoch(1)))
        return pools

    def admission_rules(self) -> AdmissionRules:
        """Return the rules of the shards' pools."""
        chain = self.chain
        rules = AdmissionRules(
            chain.chain_id, chain.fork, chain.gas_limit, chain.gas_limit, chain.coinbase
        )
        return rules._replace(spread_contracts=chain.spread_contracts)

    def _run_in_shard(
        self,
        shard_id: ShardId,
        pool: list[Pooled],
        present: tuple[ShardId, ...],
        has_turn: bool,
        sums_from: int,
    ) -> OpenRound:
        state, opening = self.states[shard_id], self.opening()
        context = opening.context
        caches = self.caches[shard_id] if self.keeps_caches else LaneCaches()
        stale = caches.stale if self.keeps_caches and len(present) == self.count else None
        draft = self.draft_class(context.working_state(state, state.place, stale), context)
        caches.begin_block(self.epoch)
        work, time = Worklist(draft, caches.costs, has_turn=has_turn), self.block_time()
        router = LaneRouter(
            shard_id, self.count, frozenset(present), context.asks_homes, context.permissions
        )
        source = Source(work, router, time, caches, sums_from)
        order = CandidateOrder(source.hold_back(pool), None)
        parts = work, router, order, source, Tickets(0, 1, 0), time, caches, state.page_words
        opened = OpenRound(ROUND, opening, *parts, [], set())
        run_first(state, opened, STOPPED)
        return opened

    def _second_lane(
        self, shard_id: ShardId, opened: OpenRound, deadline_ms: int, ticket_lead: int
    ) -> Lane:
        opened.time.renew()
        tickets = TicketLane(
            opened.work,
            opened.lane_router,
            Tickets(1 + shard_id + shard_id * ticket_lead * self.count, self.count, 1_000),
            ticket_lane_ms(opened.caches.round_trips.longest_ms(0), deadline_ms),
            opened.time,
            opened.caches,
            opened.page_words,
        )
        return SumLane(opened, self.plans[shard_id], tickets) if self.plans else tickets

    # --- the blocks

    def _build_blocks(self) -> dict[ShardId, BuiltBlock]:
        tips = sum(work.draft.tips for work in self.worklists.values())
        home = shard_of(home_key(self.chain.coinbase), self.count)
        assert home in self.worklists or not tips, "the coinbase's home takes part"
        blocks = {}
        for shard_id, work in self.worklists.items():
            fees = Wei(tips if shard_id == home else 0)
            built = build_block(self.states[shard_id], work.draft, fees, self.opening())
            blocks[shard_id] = with_findings(built, work)
        return blocks

    def _check_blocks(self, blocks: Mapping[ShardId, BuiltBlock]) -> None:
        """Replay all `blocks`. After sums, also check their loans and legs as a follower does."""
        if not self.plans:
            for shard_id, built in blocks.items():
                self.check_replay(shard_id, built)
            return
        legs = {shard_id: built.block.legs for shard_id, built in blocks.items()}
        loans = Loans(legs, self.count)
        for shard_id, built in blocks.items():
            self.check_replay(shard_id, built, loans.of_shard(shard_id, _refuse).watch)
        sent = {shard_id: _transfers(built.block) for shard_id, built in blocks.items()}
        LegAgreement(legs, sent, self.count).check(_refuse)

    def check_replay(
        self, shard_id: ShardId, built: BuiltBlock, watch: Watch | None = None
    ) -> None:
        """Check that the encoding of `built` gives the same block, receipts and writes. `watch` sees the replay."""
        block = ShardBlock.decode(built.block.encode())
        state = self.replay_state(shard_id)
        again = replay(state, block, self.opening(), watch)
        assert again.block == built.block
        assert again.receipts == built.receipts
        assert again.summary == built.summary
        first, second = (dict(each.state.batch) for each in (built, again))
        if state is not self.states[shard_id]:
            # A restart counts only the changes that the history still has, so it may save the tries at other blocks.
            first, second = (
                {key: row for key, row in batch.items() if not key.startswith(SAVED_TRIES)}
                for batch in (first, second)
            )
        assert first == second

    def replay_state(self, shard_id: ShardId) -> ShardState:
        """Return the state on which the block of `shard_id` is replayed."""
        return self.states[shard_id]

    def _commit(self, blocks: Mapping[ShardId, BuiltBlock]) -> None:
        before = self.supply()
        for shard_id, built in blocks.items():
            store = self.stores[shard_id]
            store.write(self.rows_to_commit(store, built), sync=False)
            self.states[shard_id].commit(built.state)
        burned = sum(built.summary.burned for built in blocks.values())
        assert self.supply() == before - burned, "money came from nowhere or went there"

    def rows_to_commit(self, _store: MemoryStore, built: BuiltBlock) -> WriteBatch:
        """Return what the commit of `built` writes to a shard's database: only its state."""
        return built.state.batch


def _refuse(reason: str) -> None:
    raise InvalidBlock(f"a follower refuses the block: {reason}")


def _transfers(block: ShardBlock) -> list[Credit]:
    sent = []
    for entry in block.entries[block.in_shard_count + block.legs.call_count :]:
        payment = decode_transaction(entry.raw, entry.sender)
        assert payment.to is not None
        sent.append(Credit(payment.to, entry.frame_key, Wei(payment.value)))
    return sent
