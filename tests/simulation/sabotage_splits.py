"""Planted bugs in splits: machines with one bug each, and replacements of single functions."""

from dataclasses import replace
from typing import Any, Final

from quarkparsec.chain.block import SWEPT, RootBlock
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root import states as root_states
from quarkparsec.root import store as rows
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.rearrangement import Rearrangement
from quarkparsec.shard import machine as shard_machine
from quarkparsec.shard import states as shard_states
from quarkparsec.shard.blocks.building import BuiltBlock, seal_block
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.events import DatabaseSplit, SplitDatabase
from quarkparsec.shard.lanes import run as lane_run
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.shard_chain import RootHead, ShardChain
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.state import shard_state, visibility
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.tables import SWEEP_KEY
from quarkparsec.state.visibility import CodeOf, seen_in
from quarkparsec.types import Epoch, Nonce, ShardId, ShardKey, Wei, shard_of
from tests.simulation import halves
from tests.simulation.sabotage import Root, Shard
from tests.simulation.sabotage_lanes import Patch
from tests.simulation.world import Machines

# --- machines


class WritesTheTopologyFirst(Root):
    """Makes two writes instead of one, so a crash can come between them."""

    def _write(self, block: RootBlock, *, splits: bool) -> int:
        if splits:
            self._rearrangement.divide({})
        return self._effects.persist(rows.block_batch(block), sync=True)


class WritesTheTopologyAfterwards(Root):
    """Writes the block and then the topology, so a crash can come between them."""

    def _write(self, block: RootBlock, *, splits: bool) -> int:
        token = self._effects.persist(rows.block_batch(block), sync=True)
        if splits:
            self._rearrangement.divide({})
        return token


class SplitsAgain(Root):
    """Forgets that the requested split is complete."""

    def _commit(self, storing: root_states.WritingRootBlock, event: Any) -> root_states.State:
        before = self._head.shard_count
        after = super()._commit(storing, event)
        self._rearrangement.splits = self._head.shard_count != before
        return after


class ContinuesAlone(Shard):
    """Doesn't wait until its other half exists."""

    def _split(self) -> shard_states.State:
        super()._split()
        child = self._chain.child_id
        return self._on_database_split(shard_states.Splitting(child), DatabaseSplit(child))


class DividesTooEarly(Shard):
    """Creates the other half before it applies the block that splits the shard."""

    def _commit(self, head: RootHead, hashes: Any, built: Any) -> shard_states.State:
        if head.shard_count != self.shard_state.shard_count:
            self._effects.announce(SplitDatabase(self._chain.child_id, head.epoch))
        return super()._commit(head, hashes, built)


class IgnoresSplits(Shard):
    """Continues with both halves' accounts."""

    def _split(self) -> shard_states.State:
        return self._be_at_the_head()


class HidesItsSweep(Shard):
    """Doesn't tell the master that it has entries to sweep."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._report._work = lambda: self.pool.work(self.root_head.base_fee)  # type: ignore[method-assign]


# --- single functions


def _forgets_nonces(place: Place, account: Account, code_of: CodeOf) -> Account | None:
    seen = seen_in(place, account, code_of)
    return seen if seen is account or seen is None else seen._replace(nonce=Nonce(0))


def _forgets_users(place: Place, account: Account, code_of: CodeOf) -> Account | None:
    seen = seen_in(place, account, code_of)
    return seen if seen is account or seen is None or seen.has_code else None


def _mistakes_its_own_for_foreign(
    place: Place, account: Account, code_of: CodeOf
) -> Account | None:
    return None if account.shard_key < 2**30 else seen_in(place, account, code_of)


def _shows_foreign_money(_: Place, account: Account, __: CodeOf) -> Account | None:
    """Shows the other half's accounts as they were before the split."""
    return account


def _owns_both_halves(self: Place, key: ShardKey) -> bool:
    count = max(self.shard_count // 2, 1)
    return shard_of(key, count) == self.shard_id % count


def _burns_twice(*arguments: Any, **options: Any) -> RootBlock:
    """Subtracts the old shards' burned fees again for the new ones."""
    block = build_root_block(*arguments, **options)
    burned = sum(each.burned for each in block.summaries) if options["splits"] else 0
    return replace(block, supply=Wei(block.supply - burned))


def _shows_everything(self: BlockStore, epoch: Epoch) -> bool:
    return True


def _loses_other_half(self: Pool, shard_id: ShardId, shard_count: int) -> tuple[Pooled, ...]:
    _TAKE_OTHER_HALF(self, shard_id, shard_count)
    return ()


def _keeps_other_half(self: Pool, shard_id: ShardId, shard_count: int) -> tuple[Pooled, ...]:
    return tuple(
        item for item in self if shard_of(item.transaction.origin_key, shard_count) != shard_id
    )


def _sweeps_half(draft: BlockDraft, state: ShardState) -> None:
    """Sweeps less than a replay of the block does."""
    if state.sweep:
        piece = state.next_piece()
        half = list(piece.rewrites.items())[: len(piece.rewrites) // 2]
        draft.swept = piece._replace(rewrites=dict(half))


def _hides_the_cursor(*arguments: Any) -> BuiltBlock:
    built = seal_block(*arguments)
    return built._replace(summary=built.summary._replace(sweep=SWEPT))


def _forgets_its_place(self: ShardChain) -> WriteBatch:
    return {}


def _shows_all_blocks(copy: Reader, born: Epoch) -> WriteBatch:
    return half_batch(copy, Epoch(0))


def _begins_swept(copy: Reader, born: Epoch) -> WriteBatch:
    return half_batch(copy, born) | {SWEEP_KEY: SWEPT}


def _splits_at_once(self: Rearrangement, head: RootBlock, shard_count: int) -> None:
    """Ignores unfinished sweeps and absent shards."""
    self.splits = True


_TAKE_OTHER_HALF: Final = Pool.take_other_half

SPLIT_MACHINES: Final[dict[str, Machines]] = {
    "writes the topology first": Machines(root=WritesTheTopologyFirst),
    "writes the topology afterwards": Machines(root=WritesTheTopologyAfterwards),
    "splits again": Machines(root=SplitsAgain),
    "continues alone": Machines(shard=ContinuesAlone),
    "divides too early": Machines(shard=DividesTooEarly),
    "ignores splits": Machines(shard=IgnoresSplits),
    "hides its sweep": Machines(shard=HidesItsSweep),
}

SPLIT_PATCHES: Final[dict[str, Patch]] = {
    "forgets nonces": Patch(shard_state, "seen_in", _forgets_nonces),
    "forgets users": Patch(shard_state, "seen_in", _forgets_users),
    "sweeps nonces": Patch(visibility, "seen_in", _forgets_nonces),
    "sweeps its own entries": Patch(visibility, "seen_in", _mistakes_its_own_for_foreign),
    "loses its own entries": Patch(shard_state, "seen_in", _mistakes_its_own_for_foreign),
    "shows foreign money": Patch(shard_state, "seen_in", _shows_foreign_money),
    "owns both halves": Patch(Place, "owns", _owns_both_halves),
    "burns twice": Patch(root_states, "build_root_block", _burns_twice),
    "shows everything": Patch(BlockStore, "_is_own_block", _shows_everything),
    "shows all blocks": Patch(halves, "half_batch", _shows_all_blocks),
    "starts as swept": Patch(halves, "half_batch", _begins_swept),
    "loses the other half": Patch(Pool, "take_other_half", _loses_other_half),
    "keeps the other half": Patch(Pool, "take_other_half", _keeps_other_half),
    "sweeps half": Patch(lane_run, "sweep", _sweeps_half),
    "hides the cursor": Patch(shard_machine, "seal_block", _hides_the_cursor),
    "forgets its place": Patch(ShardChain, "split_batch", _forgets_its_place),
    "splits at once": Patch(Rearrangement, "reshard", _splits_at_once),
}
