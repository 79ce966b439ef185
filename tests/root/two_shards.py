"""A root machine that tests drive step by step. The test plays the shards, with consistent blocks."""

from typing import Any

from msgspec.structs import replace

from quarkparsec.chain.block import SWEPT, BodyEntry, ShardSummary
from quarkparsec.chain.block_order import BlockOrder, Offsets, plain_outline
from quarkparsec.chain.commitments import list_parts
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.log import EMPTY_BLOOM
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import decode_rules
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.primitives.effects import Persist, Persisted, Send
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import EpochCommitted, Excluded, Held, Rearranged
from quarkparsec.root.topology import SlavePlace, Topology
from quarkparsec.types import Demand, Epoch, Gas, ShardId, Wei
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import from_amount, to_amount
from tests.simulation.scenery import genesis_of

GENESIS: Genesis = genesis_of(2, 50, 0)
HOME = ShardId(0)
"""The coinbase's home."""
OTHER = ShardId(1)
SLAVES = (SlavePlace("left", "127.0.0.1", 7001), SlavePlace("right", "127.0.0.1", 7002))

ENTRY = BodyEntry(b"the one transaction of every block", GENESIS.coinbase, 0)
RECEIPT = Receipt(2, 1, 21_000, EMPTY_BLOOM, (), 21_000, 1, None)
OUTLINE = plain_outline(Offsets(1, 0, 21_000))


def lane_of(order: wire.Open | wire.OpenLane) -> int:
    """The lane that an order opens."""
    later = order.late if isinstance(order, wire.Open) else order
    return 1 if later is None else later.lane


class DrivenMaster:
    """The machine, its store, its messages and its announcements."""

    def __init__(
        self,
        store: MemoryStore | None = None,
        *,
        holding: bool = False,
        start_block: int = 0,
        replicas: int = 1,
    ) -> None:
        self.store = MemoryStore() if store is None else store
        open_root_chain(self.store, GENESIS, SLAVES, replicas)
        self.machine = RootMachine(replace(GENESIS, start_block=start_block), self.store)
        self.said: list[wire.FromMaster] = []
        self.announced: list[EpochCommitted] = []
        self.excluded: list[Excluded] = []
        self.holds: list[Held] = []
        self.rearranged: list[Topology] = []
        self.advanced: list[wire.HeadAdvanced] = []
        self.holding = holding
        self.held: list[Persist] = []
        self.now_ms = 100_000
        self.carry_out(self.machine.start(self.now_ms))

    def give(self, event: Any, after_ms: int = 0) -> list[wire.FromMaster]:
        """Give it an event. Returns the master's messages."""
        self.now_ms += after_ms
        before = len(self.said)
        self.carry_out(self.machine.step(self.now_ms, event))
        return self.said[before:]

    def carry_out(self, effects: list[Any]) -> None:
        for effect in effects:
            if isinstance(effect, Send):
                self.said.append(effect.message)
            elif isinstance(effect, Persist):
                self.held.append(effect)
                if not self.holding:
                    self.persist()
            elif isinstance(effect, EpochCommitted):
                self.announced.append(effect)
            elif isinstance(effect, Excluded):
                self.excluded.append(effect)
            elif isinstance(effect, wire.HeadAdvanced):
                self.advanced.append(effect)
            elif isinstance(effect, Held):
                self.holds.append(effect)
            elif isinstance(effect, Rearranged):
                self.rearranged.append(effect.topology)

    def persist(self) -> None:
        """Complete the write that the machine waits for."""
        effect = self.held.pop(0)
        self.store.write(effect.batch, sync=effect.sync)
        self.carry_out(self.machine.step(self.now_ms, Persisted(effect.token)))

    def state_name(self) -> str:
        return type(self.machine.state).__name__

    # --- the shards' messages

    def join(
        self, shard_id: ShardId, number: int = 1, sealed: wire.Sealed | None = None
    ) -> list[wire.FromMaster]:
        block_hash = self.machine.head.summaries[shard_id].block_hash
        return self.give(
            wire.Join(
                shard_id, wire.JoinAttempt(1, number), GENESIS.hash, Epoch(0), block_hash, sealed
            )
        )

    def catch_up(
        self, shard_id: ShardId, work: wire.Work = wire.Work.NONE
    ) -> list[wire.FromMaster]:
        term = self.machine.term
        return self.give(wire.Committed(shard_id, term, self.machine.head.number, work))

    def join_all(self) -> None:
        for shard_id in (HOME, OTHER):
            self.join(shard_id)
            self.catch_up(shard_id)

    def work(self, shard_id: ShardId, after_ms: int = 50) -> list[wire.FromMaster]:
        message = wire.HasWork(shard_id, self.machine.term, wire.Work.READY)
        return self.give(message, after_ms)

    def lane_ended(
        self,
        opened: wire.FromMaster,
        tips: int = 0,
        wants: tuple[int, ...] = (),
        reaches: tuple[ShardId, ...] = (),
        demand: Demand = Demand.MET,
    ) -> list[wire.FromMaster]:
        """The answer to an order to run a lane."""
        assert isinstance(opened, wire.Open | wire.OpenLane)
        lane = lane_of(opened)
        amount, plan = to_amount(tips), getattr(self.machine.state, "plan", None)
        outline = OUTLINE if plan and plan.rules else b""
        return self.give(
            wire.LaneEnded(
                opened.shard_id,
                opened.round,
                lane,
                amount,
                wants,
                reaches,
                demand,
                outline=outline,
            )
        )

    def _participants(self, opened: wire.Open) -> set[ShardId]:
        orders = [each for each in self.said if isinstance(each, wire.Open)]
        return {each.shard_id for each in orders if each.round == opened.round} | {opened.shard_id}

    def sealed(
        self,
        opened: wire.FromMaster,
        tips: int = 0,
        burned: int = 0,
        sweep: bytes = SWEPT,
        **changes: Any,
    ) -> wire.Sealed:
        """The block that a shard would report after `opened`."""
        assert isinstance(opened, wire.Open)
        rules = decode_rules(opened.rules) or GENESIS.rules
        outline = OUTLINE if opened.rules else b""
        header = Header(
            **{
                "parent_hash": self.machine.head.summaries[opened.shard_id].block_hash,
                "coinbase": rules.coinbase,
                "state_root": keccak(b"state"),
                "transactions_root": EMPTY_TRIE_ROOT,
                "receipts_root": EMPTY_TRIE_ROOT,
                "logs_bloom": EMPTY_BLOOM,
                "number": opened.round.epoch,
                "gas_limit": rules.gas_limit,
                "gas_used": Gas(21_000),
                "timestamp": opened.timestamp,
                "prevrandao": opened.seed,
                "base_fee": from_amount(opened.base_fee),
                "parent_beacon_block_root": opened.parent_hash,
                **changes,
            }
        )
        summary = ShardSummary(
            opened.shard_id,
            header.encode(),
            1,
            0,
            Wei(tips),
            Wei(burned),
            (),
            sweep,
            outline=outline,
        )
        order = BlockOrder(dict.fromkeys(self._participants(opened), outline))
        parts = list_parts(order, opened.shard_id, [ENTRY], [RECEIPT])
        return wire.Sealed(opened.shard_id, opened.round, summary.encode(), parts)
