"""A follower's epoch without its messages. So audits, accusations and followers have one definition of a valid block.

    root.importing.importer.find_root_block_error     the root block follows from its parent
    shard.checks.importing               each shard's block is valid, and executes to its header
    find_lane_error and find_result_error there    the tips are paid as due, and the shards' results give the root block

Nobody can follow a development chain. Its user may choose a block's base fee and seed, and who is paid, so only the
first two apply to it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.errors import ExecutionFault
from quarkparsec.root.importing.importer import (
    find_lane_error,
    find_reported_violation,
    find_result_error,
    given_plan,
)
from quarkparsec.root.orders import open_order
from quarkparsec.root.states import AwaitingLane, awaiting_seals
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.building import BuiltBlock, with_list_parts
from quarkparsec.shard.checks.importing import import_round, report_of
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.open_round import begin_round
from quarkparsec.shard.lanes.opening import open_block
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.rules import rules_of
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import Hash32, Lane, ShardId
from quarkparsec.wire.epoch import Round


class EpochImport:
    """One root block with the bodies of its participants."""

    def __init__(
        self,
        genesis: Genesis,
        chain: RootStore,
        root: RootBlock,
        parent: RootBlock,
        bodies: Sequence[bytes],
    ) -> None:
        """Raises InvalidInput for a malformed body."""
        plan = given_plan(SignedBlock(root, tuple(bodies), None), parent, Round(root.number, 0, 0))
        if genesis.development:
            plan = plan._replace(base_fee=root.header.base_fee, seed=root.header.prevrandao)
        self._genesis, self._chain, self._root, self._parent = genesis, chain, root, parent
        self._lane: Final = AwaitingLane(plan, Lane.IN_SHARD, {})
        self.built: Final[dict[ShardId, BuiltBlock]] = {}
        """The blocks that have been executed to their headers."""

    def execute(self, state: ShardState) -> BuiltBlock | str:
        """Execute a participant's block on its state, which doesn't change. Returns it, or why it is invalid.

        Raises ExecutionFault.
        """
        genesis, plan, shard_id = self._genesis, self._lane.plan, state.shard_id
        order = open_order(self._parent, plan, shard_id)
        parent_hash = self._parent.summaries[shard_id].block_hash
        opening = open_block(genesis, parent_hash, order, self._earlier_hash)
        open_round = begin_round(order, opening, state, Pool(rules_of(genesis)), LaneCaches())
        outcome = import_round(genesis, state, open_round, plan.blocks[shard_id])
        self._lane.ended[shard_id] = report_of(open_round, outcome)
        if isinstance(outcome, BuiltBlock):
            self.built[shard_id] = outcome
        return outcome

    def verdict(self, states: Mapping[ShardId, ShardState]) -> str:
        """Execute all participants' blocks, and return `fault`. Raises ExecutionFault, unless a shard finds a lie."""
        failure: ExecutionFault | None = None
        for shard_id in self._root.participants:
            try:
                self.execute(states[shard_id])
            except ExecutionFault as error:
                failure = error
        if failure is None:
            return self.fault()
        if fault := find_reported_violation(self._lane):
            return fault
        raise failure

    def fault(self) -> str:
        """Why the epoch is invalid; "" if it isn't. All participants have executed, and the root block is right."""
        if self._genesis.development:
            return ""
        seals = awaiting_seals(self._parent, self._lane)
        if fault := find_lane_error(self._lane, seals):
            return fault
        for shard_id, block in self.built.items():
            seals.summaries[shard_id] = block.summary
            seals.list_parts[shard_id] = with_list_parts(block, seals.outlines).list_parts
        return find_result_error(
            self._root, self._parent, seals.summaries, seals.credited, seals.roots()
        )

    def _earlier_hash(self, number: int) -> Hash32 | None:
        return self._chain.hash_of(number) if 0 <= number < self._root.number else None
