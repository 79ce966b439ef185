"""Several shards in one thread. They run whole rounds of lanes on real states, then build and replay the blocks.

The test plays the master: it opens lanes, sets fees and commits. After each round, every block is replayed from its
encoding, and the money of all shards is added up. After sums, loans and legs are also checked as by a follower.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from random import Random
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.creation import PLACEMENT, create2_address, create_address
from quarkparsec.chain.legs import Credit, ExecutionLeg, WriteSet
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.errors import InvalidBlock
from quarkparsec.primitives.effects import STOPPED
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.load.leg_plan import plan_legs
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.blocks.building import BuiltBlock, build_block, with_findings
from quarkparsec.shard.blocks.replay import Watch, replay
from quarkparsec.shard.candidate import Candidate, Invalid, Stage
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
from quarkparsec.state.account import Account
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state
from quarkparsec.state.spreading import part_of
from quarkparsec.types import (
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
from quarkparsec.wire.load import LegPlan
from tests.shard.shuffling import ROUND, Lane, Shuffling
from tests.simulation.wallet import CHAIN_ID, Wallet, wallets

SHARD_COUNT: Final = 4
SHARDS: Final = tuple(map(ShardId, range(SHARD_COUNT)))
BASE_FEE: Final = Wei(7)
ETHER: Final = 10**18
COINBASE: Final = Recipient(b"\xc0" * 19 + b"\x01")
"""The coinbase, whose home is shard 1."""
RULES: Final = AdmissionRules(CHAIN_ID, "prague", Gas(30_000_000), Gas(30_000_000), COINBASE)
PRICE: Final = 10
"""The gas price of every transaction: the base fee and a tip of 3."""
DEPLOYER: Final = Recipient(b"\x4e" * 16 + bytes(4))
"""The deployer in tests that have one. It runs under any key, and its home is shard 0."""
PARENT: Final = Hash32(bytes(32))
NO_DEADLINE_MS: Final = 10**9
GAS: Final = 1_000_000

PEOPLE: Final = tuple(wallets(SHARD_COUNT, 3).values())
"""Three accounts with their homes in each shard. Each has one ether."""


def contract_at(key: int, number: int = 1) -> Recipient:
    """A recipient whose home key is `key`."""
    return Recipient(b"\xdd" * 12 + number.to_bytes(4, "big") + key.to_bytes(4, "big"))


def sign(wallet: Wallet, nonce: int, to: Recipient | None, **fields: Any) -> Transaction:
    """A transaction for the cluster's chain id, with enough gas for almost anything."""
    terms = {"gas_limit": GAS, "fee_cap": 100, "tip": PRICE - BASE_FEE}
    return wallet.sign(nonce, to, **(terms | fields))


def requesting(key: int) -> dict[str, Any]:
    """The access list with which a transaction asks for the key of its new contracts."""
    return {"listed": (PLACEMENT,), "slots": (key.to_bytes(32, "big"),)}


def no_slots(*_: object) -> list[Slot]:
    """For a shard that sends no pages."""
    return []


def home_of(recipient: Recipient) -> ShardId:
    return shard_of(home_key(recipient), SHARD_COUNT)


def number_of(recipient: Recipient) -> int:
    """A recipient as an EVM word."""
    return int.from_bytes(recipient, "big")


def nonce_for_home(creator: Recipient, home: int) -> int:
    """The first nonce at which the created contract's home is shard `home`."""
    nonce = 0
    while home_of(create_address(creator, nonce)) != home:
        nonce += 1
    return nonce


def salt_for_home(initcode: bytes, home: int) -> int:
    """The first salt at which the deployer's new contract has its home in shard `home`."""
    salt = 0
    while home_of(create2_address(DEPLOYER, salt, initcode)) != home:
        salt += 1
    return salt


class Done(NamedTuple):
    """A transaction's shard, position and receipt."""

    shard_id: ShardId
    receipt: Receipt


class Settled(NamedTuple):
    """The result of a round."""

    blocks: dict[ShardId, BuiltBlock]
    invalid: list[Invalid]
    learned: list[Candidate]
    network: Shuffling

    def done(self, transaction: Transaction) -> Done:
        """The transaction's only position in all blocks."""
        (found,) = self.places(transaction)
        return found

    def places(self, transaction: Transaction) -> list[Done]:
        return [
            Done(shard_id, receipt)
            for shard_id, built in self.blocks.items()
            for entry, receipt in zip(built.block.entries, built.receipts, strict=True)
            if entry.raw == transaction.raw
        ]

    def block(self, shard_id: int) -> ShardBlock:
        return self.blocks[ShardId(shard_id)].block

    def created(self, shard_id: int) -> list[Recipient]:
        """The contracts that the root block will register for this shard."""
        return [address.recipient for address in self.blocks[ShardId(shard_id)].summary.created]

    def legs(self, kind: type, shard_id: int | None = None) -> list[Any]:
        return [
            leg
            for each, built in self.blocks.items()
            for leg in built.block.legs.tickets
            if isinstance(leg, kind) and shard_id in (None, each)
        ]

    @property
    def calls(self) -> list[ExecutionLeg]:
        return self.legs(ExecutionLeg)

    @property
    def write_sets(self) -> list[WriteSet]:
        return self.legs(WriteSet)


class Neighbours:
    """The shards, and what a user sees of them."""

    def __init__(
        self,
        contracts: Mapping[Recipient, bytes] | None = None,
        balances: Mapping[tuple[Recipient, int], int] | None = None,
        *,
        any_key: bool = True,
        deployer: bytes = b"",
        keys: Mapping[Recipient, int] | None = None,
    ) -> None:
        """`contracts` have one ether each, and live at home or under their `keys`.

        `balances`: (recipient, key) → wei. `deployer`: its code.
        """
        self.any_key = any_key
        self.everywhere = frozenset({DEPLOYER} if deployer else ())
        self.epoch = 0
        self.plans: Mapping[ShardId, LegPlan] = {}
        self.wanting_turns: list[ShardId] = []
        self.caches = {shard_id: LaneCaches() for shard_id in SHARDS}
        entries: dict[ShardId, dict[Recipient, GenesisEntry]] = {shard: {} for shard in SHARDS}
        for group in PEOPLE:
            for wallet in group:
                _put(entries, wallet.recipient, home_key(wallet.recipient), ETHER)
        self.contracts = {
            at: ShardKey((keys or {}).get(at, home_key(at))) for at in contracts or {}
        }
        """Where contracts live, as in the gateway's directory."""
        for at, code in (contracts or {}).items():
            entries[home_of(at)][at] = GenesisEntry(self.contracts[at], 1, 0, code, {})
            _put(entries, at, self.contracts[at], ETHER, code)
        for (who, key), balance in (balances or {}).items():
            _put(entries, who, key, balance)
        if deployer:
            known = GenesisEntry(home_key(DEPLOYER), 1, 0, deployer, {})
            for shard_id in SHARDS:
                entries[shard_id][DEPLOYER] = known
        self.states = {shard_id: _state(shard_id, entries[shard_id]) for shard_id in SHARDS}
        self.stores = {shard_id: state._store for shard_id, state in self.states.items()}

    # --- the user's view

    def account(self, who: Recipient, shard_id: int) -> Account | None:
        return self.states[ShardId(shard_id)].account(who)

    def balance(self, who: Recipient, shard_id: int | None = None) -> int:
        """The balance at home, or on the given shard."""
        shard = shard_of(home_key(who), SHARD_COUNT) if shard_id is None else shard_id
        account = self.account(who, shard)
        return account.balance if account else 0

    def nonce(self, who: Recipient) -> int:
        account = self.account(who, shard_of(home_key(who), SHARD_COUNT))
        return account.nonce if account else 0

    def slot(self, at: Recipient, number: int, shard_id: int | None = None) -> int:
        shard = shard_of(home_key(at), SHARD_COUNT) if shard_id is None else shard_id
        slot = Slot(number.to_bytes(32, "big"))
        return self.states[ShardId(shard)].storage(at, slot)

    def spread_word(self, at: Recipient, slot: bytes) -> int:
        """A word of a spread contract."""
        part = part_of(at, Slot(slot))
        return self.states[home_of(part)].storage(part, Slot(slot))

    def code(self, at: Recipient, shard_id: int) -> bytes:
        account = self.account(at, shard_id)
        if account is None or account.code_hash == EMPTY_HASH:
            return b""
        return self.states[ShardId(shard_id)].code(account.code_hash) or b""

    def supply(self) -> int:
        return sum(state.own_supply() for state in self.states.values())

    def candidate(self, transaction: Transaction, key: int | None = None) -> Candidate:
        """A transaction with its frames' key, as a gateway sends it."""
        to, known = transaction.to, None
        runs_code = to in self.everywhere or to in self.contracts
        if to is None or to in self.everywhere:
            to = transaction.sender
        else:
            known = self.contracts.get(to)
        at_home = home_key(to) if key is None else ShardKey(key)
        frame_key = at_home if known is None else known
        return Candidate(transaction, frame_key, runs_code)

    # --- rounds

    def run(
        self,
        *transactions: Transaction | Candidate,
        random: Random | None = None,
        lost: float = 0.0,
        repeated: float = 0.0,
        present: Iterable[int] = SHARDS,
        deadline_ms: int = NO_DEADLINE_MS,
        delay_ms: int = 0,
        turn: int | None = None,
        ticket_lead: int = 0,
        sums_from: int = 0,
        plan: Any = plan_legs,
    ) -> Settled:
        """Run and commit one round, with these transactions in the pools of their senders' shards.

        `ticket_lead`: by how many tickets each shard is older than the next, as if that had used so many more.
        `turn`: the shard that gets the turn, and all of whose transactions want it. Otherwise, shards get turns in
        the order in which they have asked.
        `sums_from`: from so many calls on, they run by sums, in the legs that `plan` gives.
        """
        here = tuple(map(ShardId, present))
        rounds = self._run_in_shard(transactions, here, turn, sums_from)
        works = {each: it.work for each, it in rounds.items()}
        network = Shuffling(random or Random(0), lost, repeated, delay_ms)
        census = {each: it.source.census for each, it in rounds.items() if it.source.census}
        self.plans = plan(census, here, here, self.epoch, sums_from)
        second: dict[ShardId, Lane] = {}
        for each, it in rounds.items():
            it.time.renew()
            tickets = TicketLane(
                it.work,
                it.lane_router,
                Tickets(1 + each + each * ticket_lead * SHARD_COUNT, SHARD_COUNT, 1_000),
                ticket_lane_ms(it.caches.round_trips.longest_ms(0), deadline_ms),
                it.time,
                it.caches,
                it.slots_after,
            )
            second[each] = SumLane(it, self.plans[each], tickets) if self.plans else tickets
        network.run(second)
        network.run({each: TransferLane(it.work, it.lane_router) for each, it in rounds.items()})
        self.tallies = {
            each: work.tallies.report(self.caches[each].predictor, each)
            for each, work in works.items()
        }
        return self._commit(works, network)

    def _run_in_shard(
        self,
        transactions: Iterable[Transaction | Candidate],
        here: tuple[ShardId, ...],
        turn: int | None,
        sums_from: int,
    ) -> dict[ShardId, OpenRound]:
        self.epoch += 1
        pools: dict[ShardId, list[Pooled]] = {shard_id: [] for shard_id in here}
        for each in transactions:
            candidate = each if isinstance(each, Candidate) else self.candidate(each)
            origin = shard_of(candidate.transaction.origin_key, SHARD_COUNT)
            if origin == turn:
                candidate = replace(candidate, stage=Stage.WANTS_TURN)
            pools[origin].append(Pooled.of(candidate, RULES, 0, 0, Epoch(1)))
        if turn is None and self.wanting_turns:
            turn = self.wanting_turns.pop(0)
        rounds = {}
        for shard_id in here:
            state, context = self.states[shard_id], self.context()
            stale = self.caches[shard_id].stale if len(here) == SHARD_COUNT else None
            draft = BlockDraft(context.working_state(state, state.place, stale), context)
            work, time = Worklist(draft, has_turn=shard_id == turn), BlockTime()
            router = LaneRouter(
                shard_id, SHARD_COUNT, frozenset(here), context.asks_homes, context.permissions
            )
            caches = self.caches[shard_id]
            caches.begin_block(self.epoch)
            source = Source(work, router, time, caches, sums_from)
            order = CandidateOrder(source.hold_back(pools[shard_id]), None)
            parts = work, router, order, source, Tickets(0, 1, 0), time, caches, state.slots_after
            rounds[shard_id] = OpenRound(ROUND, self.opening(), *parts, [], set())
            run_first(state, rounds[shard_id], STOPPED)
        return rounds

    def _commit(self, works: Mapping[ShardId, Worklist], network: Shuffling) -> Settled:
        before = self.supply()
        tips = sum(work.draft.tips for work in works.values())
        home = shard_of(home_key(COINBASE), SHARD_COUNT)
        assert home in works or not tips, "the coinbase's home takes part"
        built: dict[ShardId, BuiltBlock] = {}
        for shard_id, work in works.items():
            if work.wants_turn and shard_id not in self.wanting_turns:
                self.wanting_turns.append(shard_id)
            fees = Wei(tips if shard_id == home else 0)
            block = build_block(self.states[shard_id], work.draft, fees, self.opening())
            built[shard_id] = with_findings(block, work)
        if self.plans:
            self._follow(built)
        else:
            for shard_id, each in built.items():
                self.check_replay(shard_id, each)
        for shard_id, each in built.items():
            self.stores[shard_id].write(each.state.batch, sync=False)
            self.states[shard_id].commit(each.state)
            for address in each.summary.created:
                self.contracts.setdefault(address.recipient, address.shard_key)
        burned = sum(each.summary.burned for each in built.values())
        assert self.supply() == before - burned, "money came from nowhere or went there"
        return Settled(
            built,
            [refused for each in built.values() for refused in each.invalid],
            [known for each in built.values() for known in each.learned],
            network,
        )

    def _follow(self, built: Mapping[ShardId, BuiltBlock]) -> None:
        legs = {shard_id: each.block.legs for shard_id, each in built.items()}
        loans = Loans(legs, SHARD_COUNT)
        for shard_id, each in built.items():
            self.check_replay(shard_id, each, loans.of_shard(shard_id, _refuse).watch)
        sent = {shard_id: _transfers(each.block) for shard_id, each in built.items()}
        LegAgreement(legs, sent, SHARD_COUNT).check(_refuse)

    def check_replay(
        self, shard_id: ShardId, built: BuiltBlock, watch: Watch | None = None
    ) -> None:
        """The block's encoding gives the same block, receipts and writes."""
        block = ShardBlock.decode(built.block.encode())
        again = replay(self.states[shard_id], block, self.opening(), watch)
        assert again.block == built.block
        assert again.receipts == built.receipts
        assert again.summary == built.summary
        assert again.state.batch == built.state.batch

    def opening(self) -> Opening:
        return Opening(PARENT, PARENT, self.context())

    def context(self) -> BlockContext:
        return BlockContext(
            chain_id=CHAIN_ID,
            number=self.epoch,
            timestamp=1_700_000_000 + self.epoch,
            gas_limit=RULES.gas_limit,
            base_fee=BASE_FEE,
            coinbase=COINBASE,
            prevrandao=keccak(b"seed"),
            block_hash=lambda number: keccak(str(number).encode()),
            fork=RULES.fork,
            any_key=self.any_key,
            everywhere=self.everywhere,
            spread_contracts=True,
        )


def _refuse(reason: str) -> None:
    raise InvalidBlock(f"a follower refuses the block: {reason}")


def _transfers(block: ShardBlock) -> list[Credit]:
    sent = []
    for entry in block.entries[block.in_shard_count + block.legs.call_count :]:
        payment = decode_transaction(entry.raw, entry.sender)
        assert payment.to is not None
        sent.append(Credit(payment.to, entry.frame_key, Wei(payment.value)))
    return sent


def _put(
    entries: dict[ShardId, dict[Recipient, GenesisEntry]],
    who: Recipient,
    key: int,
    balance: int,
    code: bytes = b"",
) -> None:
    shard_key = ShardKey(key)
    entry = GenesisEntry(shard_key, 1 if code else 0, balance, code, {})
    entries[shard_of(shard_key, SHARD_COUNT)][who] = entry


def _state(shard_id: ShardId, entries: Mapping[Recipient, GenesisEntry]) -> ShardState:
    store = MemoryStore()
    create_state(store, PARENT, Place(shard_id, SHARD_COUNT), entries)
    return ShardState(store, shard_id, PARENT, history=8, archive=False)
