"""Runs an audit: selects the checks for a range of epochs.

The root chain is always checked from genesis to the last of these epochs, because only then does its supply mean
genesis supply + minted − burned. In each epoch of the range, every shard block is compared with its header, and the
state of every shard is either

- rebuilt from the flat tables, back to the oldest epoch that all shards still keep, or
- recomputed by re-executing every block since genesis, for older epochs and on request.

Either way, the balances and the pending fees must equal the supply, to the wei. Between two consecutive epochs, each
shard's balances must change by what its legs say. If a root block splits the shards, its blocks and legs belong to
the old number of shards, and the states after it to the new one.

A migrated chain is replayed from its first block (`Genesis.first_block`). Of earlier blocks, the hashes, the roots
of transactions and receipts, and the states that are still kept are checked.

A pruned chain is checked from its first kept block, and replayed from the oldest state that all shards keep. What
was burned before is taken from the root chain.

If a shard has several replicas, the blocks and the state of each are checked. Sums, comparisons and replays use the
first replica, because the others have the same hashes. A lagging replica is checked up to its last block.

The databases are copies. A shard that was killed is first brought to the end of its last epoch.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, PrunedHistory, ReportFinding
from quarkparsec.maintenance.audit.bodies import (
    BodyAudit,
    check_fees,
    check_inclusions,
    check_list_roots,
    check_spreading,
    read_block,
)
from quarkparsec.maintenance.audit.catching_up import catch_up
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.money import EpochLegs, Money, MoneyAudit
from quarkparsec.maintenance.audit.replaying import ClusterReplay
from quarkparsec.maintenance.audit.root_chain import (
    check_root_chain,
    fees_allowed,
)
from quarkparsec.maintenance.audit.tables import TableAudit, check_codes_and_diffs, has_state_at
from quarkparsec.network.certified_chain import check_certified
from quarkparsec.primitives.progress import Track, untracked
from quarkparsec.primitives.store import Store
from quarkparsec.root.block_rows import EMPTY
from quarkparsec.root.blocks import undivided
from quarkparsec.root.importing.successor import fees_credited, is_successor
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_first_kept, read_head, read_oldest
from quarkparsec.types import Epoch, ShardId, Wei


class Databases(NamedTuple):
    """Copies of all databases of a cluster. The root chain was copied before the shards."""

    genesis: Genesis
    master: Store
    shards: Mapping[ShardId, Mapping[str, Store]]
    """The replicas of each shard, by slave. The leader's replica comes first, if it is available."""
    missing: Sequence[tuple[ShardId, str]]
    """The replicas that aren't available here, as (shard, slave)."""
    at_rest: bool
    """Whether nothing was written while the databases were copied, so no shard may be ahead of the root chain."""
    empty_store: Callable[[ShardId], Store]
    """Creates an empty store, in which a shard's blocks are replayed."""


class Auditor:
    """One audit of one cluster. Its results accumulate in `findings` and the other public attributes."""

    def __init__(self, databases: Databases, track: Track) -> None:
        self.findings: Final = Findings()
        self.checked: Final[Counter[str]] = Counter()
        """The number of checked items, by kind."""
        self.missing: Final = databases.missing
        self._genesis: Final = databases.genesis
        self._replicas: Final = databases.shards
        self._stores: Final = {
            shard_id: next(iter(replicas.values()))
            for shard_id, replicas in databases.shards.items()
        }
        """The first replica of each shard."""
        self.lagging: Final[dict[tuple[ShardId, str], Epoch]] = {}
        """Replicas that lack blocks, with the last root block that each has applied."""
        self.unreplayable = range(0)
        """The epochs that needed a replay, but precede a migration or the oldest kept state."""
        self.has_proved_landmarks = True
        """False if the chain has members, and they haven't certified the landmarks that it keeps of pruned blocks."""
        self._empty_store: Final = databases.empty_store
        self._at_rest: Final = databases.at_rest
        self._master: Final = databases.master
        self._chain: Final = RootStore(databases.master)
        self._track: Final = track
        self._money: Final = MoneyAudit(databases.genesis, self._legs, self.findings)

    @property
    def money(self) -> Money | None:
        """The sums at the last epoch for which every shard could be summed."""
        return self._money.latest

    def head(self) -> Epoch:
        """Return the number of the last root block. Raises Corrupt if there is none."""
        return self._chain.head().number

    @cached_property
    def first_kept(self) -> Epoch:
        """The first block that no database has pruned, or 0.

        Running shards were copied after the root chain, so they may have pruned more. In a stopped cluster, that is a
        finding.
        """
        found = [self._chain.first_kept()]
        for shard_id, slave, store in self._all_replicas():
            with self.findings.at(self.head(), shard_id, "state", slave) as report:
                found.append(read_first_kept(store))
                if self._at_rest and found[-1] > found[0]:
                    report(
                        f"the shard has pruned the blocks before {found.pop()}, but the root chain keeps more"
                    )
        return max(found)

    def check(self, first: Epoch, last: Epoch, *, replay: bool) -> None:
        """Check root blocks `first` to `last`, at most the head, and everything that they commit to.

        With `replay`, or if the state of `first` is no longer kept, every block up to `last` is re-executed.
        """
        if last < self.first_kept:
            raise PrunedHistory(
                f"the blocks before {self.first_kept} are pruned, so block {last} can't be audited"
            )
        first = max(first, self.first_kept)
        self._check_blocks(first, last)
        if self.first_kept:
            self._check_kept_states(first, last, replay=replay)
            return
        oldest = self._oldest_readable(first, last)
        replay |= first < oldest
        first_block = self._genesis.first_block
        if replay and first < first_block:
            self.unreplayable = range(first, min(last, first_block) + 1)
            before = Epoch(self.unreplayable[-1] - 1)
            self._check_tables(max(oldest, before), before)
        self._check_tables(max(oldest, last if replay else first), last)
        if replay and last >= first_block:
            self._replay(first_block, first, last)

    def _check_kept_states(self, first: Epoch, last: Epoch, *, replay: bool) -> None:
        """Check the states `first` to `last` of a pruned chain, where a replay can only start from a kept state."""
        oldest = self._oldest_readable(Epoch(first - 1), last)
        checkable = oldest + 1 if replay else oldest
        self.unreplayable = range(first, min(last + 1, checkable))
        self._check_tables(max(oldest, last if replay else first), last)
        if replay and oldest < last:
            self._replay(oldest, first, last)

    def check_stored(self, *, builds_genesis: bool = True) -> None:
        """Check every kept block and the latest state, without re-executing any block."""
        self._check_blocks(self.first_kept, self.head(), builds_genesis=builds_genesis)
        self.check_last_state()
        if (first_block := self._genesis.first_block) and not self.first_kept:
            self._replay(first_block, first_block, first_block)

    def can_replay_after(self, trusted: Epoch) -> bool:
        """Return whether a state is kept from which the blocks after `trusted` can be replayed."""
        return (
            not self.first_kept or self._all_have_state_at(trusted) or self._is_idle_after(trusted)
        )

    def replay_after(self, trusted: Epoch) -> bool:
        """Re-execute the blocks after block `trusted`, and check that block's state. Errors go into `findings`.

        Returns False if no state is kept from which those blocks could be replayed.
        """
        for shard_id, store in self._stores.items():
            with self.findings.at(trusted, shard_id, "state") as report:
                check_codes_and_diffs(store, trusted, report)
        if not self.can_replay_after(trusted):
            return False
        is_idle = self._is_idle_after(trusted)
        first = (
            trusted if is_idle or self._all_have_state_at(trusted) else self._genesis.first_block
        )
        if not first:  # nothing else checks a shard that has no blocks
            check_root_chain(self._chain, self._genesis, [0], self.findings)
        if not is_idle:
            self._replay(first, self.head(), self.head())
        return True

    def _all_have_state_at(self, epoch: Epoch) -> bool:
        return epoch >= max(self._genesis.first_block, *map(read_oldest, self._stores.values()))

    def _is_idle_after(self, epoch: Epoch) -> bool:
        """Return whether no shard has made a block after `epoch`."""
        return all(
            summary.shard_header().number <= epoch for summary in self._chain.head().summaries
        )

    def check_last_state(self) -> None:
        """Check only the state of all shards at the head, and the supply."""
        self._check_tables(self.head(), self.head())

    # --- the databases

    def _all_replicas(self) -> Iterator[tuple[ShardId, str, Store]]:
        for shard_id, replicas in self._replicas.items():
            for slave, store in replicas.items():
                yield shard_id, slave, store

    def _catch_up(self, shard_id: ShardId, slave: str, store: Store) -> None:
        """Complete the last commit of one replica, and report if it is then behind or ahead of the root chain."""
        head = self._chain.head()
        number = head.summaries[shard_id].shard_header().number
        with self.findings.at(head.number, shard_id, "state", slave) as report:
            if not catch_up(self._genesis, self._chain, shard_id, store, report):
                if store is self._stores[shard_id]:
                    report(
                        f"the root chain holds block {number} of this shard, but the shard's database lacks it"
                    )
                else:
                    self._record_lag(shard_id, slave, store, report)
            ahead = read_head(store).epoch - number
            if self._at_rest and ahead > 0:
                report(f"the shard is {ahead} epochs ahead of the root chain")

    def _record_lag(
        self, shard_id: ShardId, slave: str, store: Store, report: ReportFinding
    ) -> None:
        """Record a replica that lacks blocks.

        That is an error only if its last root block isn't on the root chain.
        """
        epoch, root_hash = BlockStore(store).last_root() or (Epoch(0), None)
        self.lagging[shard_id, slave] = epoch
        root = self._usable_root(epoch)
        if epoch < self._chain.oldest():
            return  # it will be copied anew
        if root is None or (root_hash is not None and root.hash != root_hash):
            report(
                f"the replica has applied a root block {epoch} that differs from the root chain's"
            )

    def _has_applied(self, shard_id: ShardId, slave: str, epoch: Epoch) -> bool:
        """Return whether the replica of `shard_id` on `slave` has applied root block `epoch`."""
        return epoch <= self.lagging.get((shard_id, slave), epoch)

    def _oldest_readable(self, first: Epoch, last: Epoch) -> Epoch:
        """Return the oldest epoch from `first` to `last` whose state all shards keep, or else `last` + 1."""
        oldest = first
        for shard_id, store in self._stores.items():
            with self.findings.at(self.head(), shard_id, "state"):
                oldest = max(oldest, self._first_readable(shard_id, store, range(first, last + 1)))
        return oldest

    def _first_readable(self, shard_id: ShardId, store: Store, epochs: range) -> Epoch:
        """Find the first of `epochs` whose state `store` keeps, by bisection: it then keeps all later states."""

        def has_state(epoch: int) -> bool:
            root = self._usable_root(epoch)
            return root is None or has_state_at(store, shard_id, root)

        return Epoch(epochs.start + bisect_left(epochs, True, key=has_state))

    # --- blocks

    def _check_blocks(self, first: Epoch, last: Epoch, *, builds_genesis: bool = True) -> None:
        """Check the root chain up to `last`, its certificates, and the shard blocks from `first` to `last`."""
        for shard_id, slave, store in self._all_replicas():
            self._catch_up(shard_id, slave, store)
        numbers = self._track("root blocks", self._stored_numbers(self._chain.oldest(), last))
        check_root_chain(
            self._chain, self._genesis, numbers, self.findings, builds_genesis=builds_genesis
        )
        if not self.findings.count:  # it would report a damaged block again
            with self.findings.at(self.head(), None, "root chain"):
                self.has_proved_landmarks = check_certified(self._genesis, self._master)
        self.checked["root blocks"] = last + 1 - self._chain.oldest()
        self._check_bodies(first, last)

    def _check_bodies(self, first: Epoch, last: Epoch) -> None:
        """Check the shard blocks of epochs `first` to `last`, and that their cross-shard records agree."""
        rows = self._chain.rows(max(first, 1), last + 1)
        was_empty = False
        for _, (number, row) in zip(
            self._track("shard blocks", self._stored_numbers(max(first, 1), last)),
            rows,
            strict=False,
        ):
            # Two empty blocks have no bodies, and the root chain's check has compared their money.
            is_skipped, was_empty = was_empty and row[:1] == EMPTY, row[:1] == EMPTY
            epoch = None if is_skipped else self._block_and_parent(number)
            if epoch is not None:
                self._check_epoch(*epoch)
                root, parent = epoch
                with self.findings.at(root.number, None, "legs") as report:
                    if number > self._genesis.first_block:
                        blocks = self._blocks(root)
                        EpochLegs(blocks, parent.shard_count).check(report)
                        check_fees(fees_credited(root, parent), blocks.values(), report)
                        check_spreading(root, parent, blocks, report)

    def _check_epoch(self, root: RootBlock, parent: RootBlock) -> None:
        """Check each replica's block of the epoch of `root`, and the root block's transaction and receipt roots."""
        summaries = undivided(root, parent)
        for shard_id, slave, store in self._all_replicas():
            if shard_id in root.participants and self._has_applied(shard_id, slave, root.number):
                with self.findings.at(root.number, shard_id, "block", slave) as report:
                    self.checked["shard blocks"] += 1
                    blocks = BlockStore(store)
                    audit = BodyAudit(self._genesis, blocks, summaries[shard_id], report)
                    audit.check(fees_allowed(root, parent, shard_id), root.rules)
                    check_inclusions(root, shard_id, blocks, report)
        if root.is_true:
            with self.findings.at(root.number, None, "root chain") as report:
                stores = {
                    participant: BlockStore(self._stores[participant])
                    for participant in root.participants
                }
                check_list_roots(root, stores, report)

    def _legs(self, root: RootBlock, shard_count: int) -> EpochLegs:
        """Read the cross-shard records of all shard blocks of `root`, an epoch of `shard_count` shards.

        Raises Corrupt.
        """
        return EpochLegs(self._blocks(root), shard_count)

    def _blocks(self, root: RootBlock) -> dict[ShardId, ShardBlock]:
        return {
            shard_id: read_block(BlockStore(self._stores[shard_id]), root.number)
            for shard_id in root.participants
        }

    # --- states

    def _check_tables(self, first: Epoch, last: Epoch) -> None:
        """Check the states after the epochs `first` to `last`, their money, and the heads of lagging replicas."""
        for number in self._track("states", self._stored_numbers(first, last)):
            root = self._usable_root(number)
            if root is not None:
                # A progress bar for every block would cost more than the check.
                track = self._track if number == last else untracked
                sums = {
                    summary.shard_id: self._check_replicas(root, summary.shard_id)
                    for summary in track("shards of the state", root.summaries)
                }
                self._money.check(root, sums)
        for (shard_id, slave), epoch in self.lagging.items():
            root = self._usable_root(epoch)
            if root is not None and epoch < first and shard_id < root.shard_count:
                self._table_sum(root, shard_id, slave)

    def _check_replicas(self, root: RootBlock, shard_id: ShardId) -> Wei | None:
        """Check the state at `root` in each replica of `shard_id` that keeps it.

        Returns the sum of the balances in the first replica, or None if that is unreadable.
        """
        first, *others = self._replicas[shard_id]
        for slave in others:
            with self.findings.at(root.number, shard_id, "state", slave):
                store = self._replicas[shard_id][slave]
                is_latest = root.number == self.head()
                if self._has_applied(shard_id, slave, root.number) and (
                    is_latest or has_state_at(store, shard_id, root)
                ):
                    self._table_sum(root, shard_id, slave)
        return self._table_sum(root, shard_id, first)

    def _table_sum(self, root: RootBlock, shard_id: ShardId, slave: str) -> Wei | None:
        """Check one replica's state at `root`. Return the sum of the balances that it owns, or None if unreadable."""
        self.checked["states"] += 1
        with self.findings.at(root.number, shard_id, "state", slave) as report:
            summary, store = root.summaries[shard_id], self._replicas[shard_id][slave]
            place = Place(shard_id, root.shard_count)
            tables = TableAudit(store, place, root.number, summary.sweep, report)
            return tables.check(summary.shard_header().state_root)
        return None

    def _replay(self, first_block: Epoch, first: Epoch, last: Epoch) -> None:
        """Replay the blocks after `first_block` up to `last`, and check the money from `first` on."""
        replay = ClusterReplay(
            self._genesis, self._chain, self._stores, self._empty_store, self.findings, first_block
        )
        if first_block and (first_root := self._usable_root(first_block)) is not None:
            self._money.check(first_root, replay.sums)
        for number in self._track("blocks run again", self._stored_numbers(first_block + 1, last)):
            epoch = self._block_and_parent(number)
            if epoch is None:
                return
            root, parent = epoch
            self.checked["blocks run again"] += replay.follow(root, parent)
            if number < first:
                self._money.remember(root.number, replay.sums)
            else:
                self._money.check(root, replay.sums)

    def _stored_numbers(self, first: int, last: int) -> Collection[int]:
        """Return the block numbers from `first` to `last`, without those in a development chain's gaps."""
        return self._chain.outside_gaps(range(first, last + 1))

    def _block_and_parent(self, number: int) -> tuple[RootBlock, RootBlock] | None:
        """Return root block `number` and its parent; None if either is unusable, or if they aren't linked."""
        root, parent = self._usable_root(number), self._usable_root(number - 1)
        if root is None or parent is None or not is_successor(root, parent):
            return None
        return root, parent

    def _usable_root(self, number: int) -> RootBlock | None:
        """Return root block `number`; None if it is missing, unreadable, or has more shards than the cluster.

        The check of the root chain reports such a block.
        """
        try:
            root = self._chain.block(Epoch(number))
        except Corrupt:
            return None
        return root if root is not None and root.shard_count <= len(self._stores) else None
