"""Validates an epoch with a follower's code, but without its messages. So audits, accusations and followers share one
definition of a valid block.

Three checks apply:

1. The root block follows from its parent (`find_root_block_error` in `root.importing.importer`). Callers check this.
2. Each shard's block is valid, and executes to its header (`shard.checks.importing`).
3. The tips are paid as due, and the shards' results give the root block (`find_lane_error`, `find_result_error`).

A development chain can't be followed. Its user may choose a block's base fee, seed and coinbase, so only the first
two checks apply to it.
"""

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
    """The validation of one root block with the bodies of its participants."""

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
        """The shard blocks that have been executed so far, and match their headers."""

    def execute(self, state: ShardState) -> BuiltBlock | str:
        """Execute one shard's block of this epoch on `state`, which stays unchanged.

        Returns the executed block, or a text that says why it is invalid. Raises ExecutionFault.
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

    def execute_and_find_error(self, states: Mapping[ShardId, ShardState]) -> str | None:
        """Execute all participants' blocks on `states`. Return why the epoch is invalid, or None if it is valid.

        Raises ExecutionFault if this node fails to execute a block, unless a shard has found a violation anyway.
        """
        failure: ExecutionFault | None = None
        for shard_id in self._root.participants:
            try:
                self.execute(states[shard_id])
            except ExecutionFault as error:
                failure = error
        if failure is None:
            return self.find_error()
        if violation := find_reported_violation(self._lane):
            return violation
        raise failure

    def find_error(self) -> str | None:
        """Return why the shards' results don't give the root block, or None if they do.

        All participants' blocks must have been executed, and the root block must follow from its parent.
        """
        if self._genesis.development:
            return None
        seals = awaiting_seals(self._parent, self._lane)
        if violation := find_lane_error(self._lane, seals):
            return violation
        for shard_id, block in self.built.items():
            seals.summaries[shard_id] = block.summary
            seals.list_parts[shard_id] = with_list_parts(block, seals.outlines).list_parts
        return find_result_error(
            self._root, self._parent, seals.summaries, seals.credited, seals.roots()
        )

    def _earlier_hash(self, number: int) -> Hash32 | None:
        return self._chain.hash_of(number) if 0 <= number < self._root.number else None
