"""Full replay: re-executes the blocks of all shards along the root chain. Each must reproduce its header.

Everything that a block depends on comes from the root chain. Each state is built in a separate store, so only the
bodies are taken from the shard's database. Each epoch is validated as a follower does it (`importing`). If one of its
bodies can't be read, the others are only executed, so that their shards can continue.

Where the root chain splits a shard, its replay splits, too: the other half's blocks continue on a copy of the state,
and both halves collect garbage as their blocks say.

If the replay of a shard can't continue, it is aborted, together with the shards that are later split off from it. The
others continue. If this node itself fails to execute a block, that is an ExecutionFault, and not a finding.
"""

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
    """Re-execute `block` on `state`, and return the result. Raises Corrupt if its header differs."""
    header = block.header

    def block_hash(number: int) -> Hash32 | None:
        return chain.hash_of(number) if 0 <= number < header.number else None

    opening = open_block_again(genesis, header.parent_hash, block, state.shard_count, block_hash)
    return replay(state, block, opening)


def init_state(
    genesis: Genesis,
    chain: RootStore,
    shard_id: ShardId,
    source: Reader,
    store: Store,
    epoch: Epoch,
    split_off: Sequence[Reader] = (),
) -> None:
    """Fill the empty `store` with the state of `shard_id` after block `epoch`. Raises Corrupt.

    The state of block 0 comes from the genesis file. Any other comes from `source`, a database of the shard: from the
    copy that a migration saved, or from its history and that of the shards that were `split_off` since.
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
        raise Corrupt(f"the state that is kept for block {first.number} has a wrong state root")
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
        """`blocks` are the shard's stored blocks. Its state is built in `store`.

        `store` must have been filled by `init_state` or by `divide`.
        """
        self._genesis: Final = genesis
        self._chain: Final = chain
        self._blocks: Final = blocks
        self._store: Final = store
        self.state: Final = open_shard(store, genesis, shard_id, saves_tries=False)
        # A replay's earlier states are never read, so they needn't be kept until the members certify them.
        store.write({FINALIZED_KEY: encode_epoch(chain.head_number())}, sync=False)
        self.balances = self.state.own_supply()
        """The sum of the balances that the shard owns, after the last replayed block."""

    def follow(
        self,
        epoch: Epoch,
        summary: ShardSummary,
        checks: EpochImport | None,
        report: ReportFinding,
    ) -> None:
        """Re-execute and apply the shard's block of `epoch`, and report where the result differs from what is stored.

        `summary` is the block's summary in the root block. `checks` validates the block as a follower does, and is
        None if a body of the epoch is unreadable. Raises Corrupt if the block is invalid.
        """
        block = read_block(self._blocks, epoch)
        if checks is None:
            built = replay_block(self._genesis, self._chain, self.state, block)
        elif isinstance(outcome := checks.execute(self.state), str):
            raise InvalidBlock(outcome)
        else:
            built = outcome
        if built.block != block:
            report("the replayed block differs from the stored block")
        if built.summary != summary:
            report("the replayed block has a summary that differs from the root block's")
        if built.receipts != self._blocks.receipts(epoch):
            report("the replayed block has receipts that differ from the stored ones")
        self.balances = Wei(self.balances + self._balance_change(built.state))
        self._store.write(built.state.batch, sync=False)
        self.state.commit(built.state)

    def divide(self, born: Epoch, blocks: BlockStore, store: Store) -> ShardReplay:
        """Apply the split in root block `born`. Return the replay of the other half, built in the empty `store`."""
        whole = self.state.place
        own, other = whole.halves()
        write_in_pieces(store, self._store.scan(b"", b"\xff"))
        store.write(child_batch(whole, born), sync=False)
        self._store.write(parent_batch(whole), sync=False)
        self.state.divide(own.shard_count)
        self.balances = self.state.own_supply()
        return ShardReplay(self._genesis, self._chain, other.shard_id, blocks, store)

    def _balance_change(self, sealed: SealedState) -> int:
        """Return the wei by which applying `sealed` changes the balances that the shard owns."""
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
        """Start from the states after `epoch`.

        `stores` hold the blocks, and `empty_store` creates a store for each replayed state.
        """
        self._genesis: Final = genesis
        self._chain: Final = chain
        self._stores: Final = stores
        self._empty_store: Final = empty_store
        self._findings: Final = findings
        self._replays: dict[ShardId, ShardReplay | None] = {}
        """The replay of each shard; None once it has been aborted."""
        count = chain.require(epoch).shard_count if epoch else genesis.shard_count
        for shard_id in map(ShardId, range(count)):
            self._replays[shard_id] = None
            with findings.at(epoch, shard_id, "replay"):
                store, blocks = empty_store(shard_id), BlockStore(stores[shard_id])
                split_off = [
                    reader
                    for other_id, reader in stores.items()
                    if other_id != shard_id and other_id % count == shard_id
                ]
                init_state(genesis, chain, shard_id, stores[shard_id], store, epoch, split_off)
                self._replays[shard_id] = ShardReplay(genesis, chain, shard_id, blocks, store)

    @property
    def sums(self) -> Sums:
        """The sum of the balances that each shard owns, after the last replayed root block."""
        return {
            shard_id: None if replay is None else replay.balances
            for shard_id, replay in self._replays.items()
        }

    @property
    def states(self) -> Mapping[ShardId, ShardState]:
        """The state of each shard whose replay hasn't been aborted."""
        return {
            shard_id: replay.state
            for shard_id, replay in self._replays.items()
            if replay is not None
        }

    def follow(self, root: RootBlock, parent: RootBlock) -> int:
        """Re-execute all shard blocks in the epoch of `root`, and apply its split. Return how many blocks ran."""
        summaries, checks = undivided(root, parent), self._epoch_import(root, parent)
        replayed = [shard_id for shard_id in root.participants if self._replays[shard_id]]
        failures = [
            self._replay_shard(root.number, summaries[shard_id], checks) for shard_id in replayed
        ]
        if not self._findings.count:
            # After a finding, a failure may be its consequence, and must not hide it.
            for failure in filter(None, failures):
                raise failure
        if checks is not None and all(self._replays[shard_id] for shard_id in root.participants):
            with self._findings.at(root.number, None, "replay") as report:
                # The check of the root chain reports a root block that is wrong by itself.
                if not find_root_block_error(self._genesis, root, parent) and (
                    reason := checks.find_error()
                ):
                    report(reason)
        if root.shard_count != parent.shard_count:
            for shard_id in map(ShardId, range(parent.shard_count)):
                self._split(root.number, shard_id, ShardId(shard_id + parent.shard_count))
        return len(replayed)

    def _epoch_import(self, root: RootBlock, parent: RootBlock) -> EpochImport | None:
        """Prepare a follower's validation of the epoch of `root`.

        Return None if it has no shard blocks, or an unreadable one, which that shard's replay reports.
        """
        stores = (BlockStore(self._stores[shard_id]) for shard_id in root.participants)
        try:
            bodies = [read_block(store, root.number).body for store in stores]
            return (
                EpochImport(self._genesis, self._chain, root, parent, bodies) if bodies else None
            )
        except Corrupt, InvalidInput:
            return None

    def _replay_shard(
        self, epoch: Epoch, summary: ShardSummary, checks: EpochImport | None
    ) -> ExecutionFault | None:
        """Replay one shard's block, and abort that shard's replay on an error. Return an ExecutionFault, or None."""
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
        """Split the replay of `shard_id` at root block `born`, and add the replay of the new shard `half`."""
        replay = self._replays[shard_id]
        blocks = BlockStore(self._stores[half])
        self._replays[half] = (
            replay.divide(born, blocks, self._empty_store(half)) if replay else None
        )
