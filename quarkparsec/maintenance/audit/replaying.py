"""Runs the blocks of all shards again, from the first block along the root chain: each must reproduce its header.

Everything that a block depends on comes from the root chain. Each state is built in a store of its own, so only the
bodies are taken from the shard's database. Each epoch is checked as a follower checks it (`importing`). If one of
its bodies can't be read, the others are only executed, so that their shards can go on.

Where the root chain splits a shard, its replay divides, too: the other half's blocks continue on a copy of the state,
and both halves are swept as their blocks say.

If the replay of a shard can't continue, it is given up, together with the shards that are later split off from it.
The others continue. If this node itself fails to execute a block, that is no finding, but an ExecutionFault.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from quarkparsec.chain.block import RootBlock, ShardBlock, ShardSummary
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, ExecutionFault, InvalidBlock, InvalidInput, ReportFinding
from quarkparsec.maintenance.audit.bodies import read_block
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.importing import EpochImport
from quarkparsec.maintenance.audit.money import Sums
from quarkparsec.primitives.store import Reader, Store, write_in_pieces
from quarkparsec.root.blocks import undivided
from quarkparsec.root.importing.importer import find_root_block_error
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.replay import replay
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.lanes.opening import open_block_again
from quarkparsec.state.account import Account
from quarkparsec.state.first_state import copy_tables, first_accounts, first_codes, settle_state
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import SealedState, ShardState, create_state
from quarkparsec.state.tables import FINALIZED_KEY, encode_epoch
from quarkparsec.types import Epoch, Hash32, ShardId, Wei


def replay_block(
    genesis: Genesis,
    chain: RootStore,
    state: ShardState,
    block: ShardBlock,
) -> BuiltBlock:
    """Build `block` again on `state`. Raises Corrupt if its header differs."""
    header = block.header

    def block_hash(number: int) -> Hash32 | None:
        return chain.hash_of(number) if 0 <= number < header.number else None

    opening = open_block_again(genesis, header.parent_hash, block, state.shard_count, block_hash)
    return replay(state, block, opening)


def begin_state(
    genesis: Genesis,
    chain: RootStore,
    shard_id: ShardId,
    source: Reader,
    store: Store,
    epoch: Epoch,
    split_off: Sequence[Reader] = (),
) -> None:
    """Fill an empty store with a shard's state after a block. Raises Corrupt.

    Unless the genesis file gives it, it is taken from `source`, a database of the shard: from the copy that a
    migration has made, or from its history and that of the shards that were `split_off` since.
    """
    if epoch != genesis.first_block:
        block = chain.require(epoch)
        summary, place = block.summaries[shard_id], Place(shard_id, block.shard_count)
        header = summary.shard_header()
        copy_tables(source, split_off, epoch, store)
        if settle_state(store, epoch, header.number, place, summary.sweep) != header.state_root:
            raise Corrupt(f"the state that is kept for block {epoch} isn't whole")
        return
    if not genesis.first_block:
        open_shard(store, genesis, shard_id)
        return
    first, accounts = chain.require(genesis.first_block), first_accounts(source)
    root = create_state(
        store, genesis.hash, Place(shard_id, first.shard_count), accounts, first.number
    )
    if root != first.summaries[shard_id].shard_header().state_root:
        raise Corrupt(f"the state that is kept for block {first.number} has another root")
    write_in_pieces(store, first_codes(source))


class ShardReplay:
    """The replay of one shard along the root chain, from the first block or from the split that made the shard."""

    def __init__(
        self,
        genesis: Genesis,
        chain: RootStore,
        shard_id: ShardId,
        blocks: BlockStore,
        store: Store,
    ) -> None:
        """`blocks` are those that the shard has stored; its state is built in `store`.

        The store was filled by `begin_state`, or by `divide`.
        """
        self._genesis: Final = genesis
        self._chain: Final = chain
        self._blocks: Final = blocks
        self._store: Final = store
        self.state: Final = open_shard(store, genesis, shard_id, saves_tries=False)
        # Nobody reads a replay's earlier states, so they needn't wait for the members.
        store.write({FINALIZED_KEY: encode_epoch(chain.head_number())}, sync=False)
        self.balances = self.state.own_supply()
        """The sum of all own entries, as of the last root block that was followed."""

    def follow(
        self,
        epoch: Epoch,
        summary: ShardSummary,
        checks: EpochImport | None,
        report: ReportFinding,
    ) -> None:
        """Run the shard's block of an epoch in which it took part. Raises Corrupt if it is invalid.

        `summary` is what the shard reported about the block. `checks` is None if the epoch isn't whole.
        """
        block = read_block(self._blocks, epoch)
        if checks is None:
            built = replay_block(self._genesis, self._chain, self.state, block)
        elif isinstance(outcome := checks.execute(self.state), str):
            raise InvalidBlock(outcome)
        else:
            built = outcome
        if built.block != block:
            report("the replayed block isn't the stored one")
        if built.summary != summary:
            report("the replayed block has another summary than the root block")
        if built.receipts != self._blocks.receipts(epoch):
            report("the replayed block has other receipts")
        self.balances = Wei(self.balances + self._gained(built.state))
        self._store.write(built.state.batch, sync=False)
        self.state.commit(built.state)

    def divide(self, born: Epoch, blocks: BlockStore, store: Store) -> ShardReplay:
        """Follow the split in root block `born`. Returns the replay of the other half, built in the empty `store`."""
        whole = self.state.place
        own, other = whole.halves()
        write_in_pieces(store, self._store.scan(b"", b"\xff"))
        store.write(child_batch(whole, born), sync=False)
        self._store.write(parent_batch(whole), sync=False)
        self.state.divide(own.shard_count)
        self.balances = self.state.own_supply()
        return ShardReplay(self._genesis, self._chain, other.shard_id, blocks, store)

    def _gained(self, sealed: SealedState) -> int:
        """How much `sealed` adds to the own balances."""
        return sum(
            self._own_balance(after) - self._own_balance(self.state.account(recipient))
            for recipient, after in sealed.accounts.items()
        )

    def _own_balance(self, account: Account | None) -> int:
        return account.balance if account is not None and self.state.is_own(account) else 0


class ClusterReplay:
    """The replays of all shards, one root block after the other."""

    def __init__(
        self,
        genesis: Genesis,
        chain: RootStore,
        stores: Mapping[ShardId, Reader],
        empty_store: Callable[[ShardId], Store],
        findings: Findings,
        epoch: Epoch,
    ) -> None:
        """`stores` hold the blocks; `empty_store` makes a store in which a shard's blocks after `epoch` are run
        again."""
        self._genesis: Final = genesis
        self._chain: Final = chain
        self._stores: Final = stores
        self._empty_store: Final = empty_store
        self._findings: Final = findings
        self._replays: dict[ShardId, ShardReplay | None] = {}
        count = chain.require(epoch).shard_count if epoch else genesis.shard_count
        for shard_id in map(ShardId, range(count)):
            self._replays[shard_id] = None
            with findings.at(epoch, shard_id, "replay"):
                store, blocks = empty_store(shard_id), BlockStore(stores[shard_id])
                split_off = [it for at, it in stores.items() if at != shard_id == at % count]
                begin_state(genesis, chain, shard_id, stores[shard_id], store, epoch, split_off)
                self._replays[shard_id] = ShardReplay(genesis, chain, shard_id, blocks, store)

    @property
    def sums(self) -> Sums:
        """The own balances of each shard, as of the last root block that was followed."""
        return {
            each: None if replay is None else replay.balances
            for each, replay in self._replays.items()
        }

    @property
    def states(self) -> Mapping[ShardId, ShardState]:
        """The state of each shard whose replay has got that far."""
        return {each: replay.state for each, replay in self._replays.items() if replay is not None}

    def follow(self, root: RootBlock, parent: RootBlock) -> int:
        """Run the blocks of all shards in the epoch of `root`. Returns how many there were."""
        summaries, checks = undivided(root, parent), self._checks(root, parent)
        replayed = [each for each in root.participants if self._replays[each]]
        failures = [self._follow(root.number, summaries[each], checks) for each in replayed]
        if not self._findings.count:
            # otherwise a failure may stem from those, and must not hide them
            for failure in filter(None, failures):
                raise failure
        if checks is not None and all(self._replays[each] for each in root.participants):
            with self._findings.at(root.number, None, "replay") as report:
                # The check of the root chain reports a root block that is wrong by itself.
                if not find_root_block_error(self._genesis, root, parent) and (
                    reason := checks.fault()
                ):
                    report(reason)
        if root.shard_count != parent.shard_count:
            for shard_id in map(ShardId, range(parent.shard_count)):
                self._split(root.number, shard_id, ShardId(shard_id + parent.shard_count))
        return len(replayed)

    def _checks(self, root: RootBlock, parent: RootBlock) -> EpochImport | None:
        """A follower's checks of an epoch; None if it has no blocks, or one that can't be read, which its own replay
        reports."""
        stores = (BlockStore(self._stores[each]) for each in root.participants)
        try:
            bodies = [read_block(each, root.number).body for each in stores]
            return (
                EpochImport(self._genesis, self._chain, root, parent, bodies) if bodies else None
            )
        except (Corrupt, InvalidInput):
            return None

    def _follow(
        self, epoch: Epoch, summary: ShardSummary, checks: EpochImport | None
    ) -> ExecutionFault | None:
        """Run a shard's block. Returns the error if this node fails to."""
        replay, self._replays[summary.shard_id] = self._replays[summary.shard_id], None
        try:
            with self._findings.at(epoch, summary.shard_id, "replay") as report:
                if replay is not None:
                    replay.follow(epoch, summary, checks, report)
                self._replays[summary.shard_id] = replay
        except ExecutionFault as failure:
            return failure
        return None

    def _split(self, born: Epoch, shard_id: ShardId, half: ShardId) -> None:
        replay = self._replays[shard_id]
        blocks = BlockStore(self._stores[half])
        self._replays[half] = (
            replay.divide(born, blocks, self._empty_store(half)) if replay else None
        )
