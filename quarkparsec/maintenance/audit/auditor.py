"""A whole audit: which checks are made for a range of epochs.

The root chain is always checked from genesis to the last of these epochs, because only then does its supply mean
genesis supply + minted − burned. In each epoch of the range, every shard block is compared with its header, and the
state of every shard is either

- rebuilt from the flat tables, back to the oldest epoch that all shards can still show, or
- recomputed by running every block since genesis again, for older epochs and on request.

Either way, all own balances and the pending fees must be the supply, to the wei. Between two consecutive epochs, each
shard's balances must change by what its legs say. If a root block splits the shards, its blocks and legs belong to
the old number of shards, and the states after it to the new one.

A migrated chain is run again from its first block (`Genesis.first_block`). Of earlier blocks, the hashes, the roots
of transactions and receipts, and the states that are still kept are checked.

A pruned chain is checked from its first kept block, and run again from the oldest state that all shards show. What
was burned before is taken from the root chain.

If a shard has several replicas, the blocks and the state of each are checked. Whatever is summed, compared or run
again comes from the first one, because the others have the same hashes. A replica that lags is checked up to its last
block.

The databases are copies. A shard that was killed is first brought to the end of its last epoch.
"""

from __future__ import annotations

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
from quarkparsec.maintenance.audit.tables import TableAudit, check_codes_and_diffs, is_shown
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
    """The replicas of each shard, by slave. The leader's comes first, if it is there."""
    missing: Sequence[tuple[ShardId, str]]
    """Further replicas that aren't here, with their slaves."""
    at_rest: bool
    """Whether nothing was written while the databases were copied, so no shard may be ahead of the root chain."""
    empty_store: Callable[[ShardId], Store]
    """Makes an empty store, in which a shard's blocks are run again."""


class Auditor:
    """One audit of one cluster."""

    def __init__(self, databases: Databases, track: Track) -> None:
        self.findings: Final = Findings()
        self.checked: Final[Counter[str]] = Counter()
        """How many of each kind were checked."""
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
        """The epochs that should have been run again, but are from before a migration or the oldest kept state."""
        self.has_proved_landmarks = True
        """False if the chain has members, who haven't certified what it keeps of pruned blocks."""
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
        """The last root block. Raises Corrupt if there is none."""
        return self._chain.head().number

    @cached_property
    def first_kept(self) -> Epoch:
        """The first block that no database has pruned; 0 if none has. Running shards were copied later."""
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

        With `replay`, or if the state of `first` is no longer kept, every block up to `last` is run again.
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
        oldest = self._oldest_shown(first, last)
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
        """Check the states of a pruned chain, where a replay can only begin with what the tables still show."""
        oldest = self._oldest_shown(Epoch(first - 1), last)
        checkable = oldest + 1 if replay else oldest
        self.unreplayable = range(first, min(last + 1, checkable))
        self._check_tables(max(oldest, last if replay else first), last)
        if replay and oldest < last:
            self._replay(oldest, first, last)

    def check_stored(self, *, builds_genesis: bool = True) -> None:
        """Check every kept block, and the last state. That needs no block to be run again."""
        self._check_blocks(self.first_kept, self.head(), builds_genesis=builds_genesis)
        self.check_last_state()
        if (first_block := self._genesis.first_block) and not self.first_kept:
            self._replay(first_block, first_block, first_block)

    def can_replay_after(self, trusted: Epoch) -> bool:
        """Whether a state is kept from which the blocks after a trusted one can be run again."""
        return not self.first_kept or self._shows(trusted) or self._is_idle_after(trusted)

    def replay_after(self, trusted: Epoch) -> bool:
        """Run the blocks after a trusted one again, and check its state. Returns `can_replay_after`."""
        for shard_id, store in self._stores.items():
            with self.findings.at(trusted, shard_id, "state") as report:
                check_codes_and_diffs(store, trusted, report)
        if not self.can_replay_after(trusted):
            return False
        is_idle = self._is_idle_after(trusted)
        first = trusted if is_idle or self._shows(trusted) else self._genesis.first_block
        if not first:  # a shard without blocks is compared with nothing else
            check_root_chain(self._chain, self._genesis, [0], self.findings)
        if not is_idle:
            self._replay(first, self.head(), self.head())
        return True

    def _shows(self, epoch: Epoch) -> bool:
        return epoch >= max(self._genesis.first_block, *map(read_oldest, self._stores.values()))

    def _is_idle_after(self, epoch: Epoch) -> bool:
        return all(each.shard_header().number <= epoch for each in self._chain.head().summaries)

    def check_last_state(self) -> None:
        """Check only the state of all shards at the head, and the supply."""
        self._check_tables(self.head(), self.head())

    # --- the databases

    def _all_replicas(self) -> Iterator[tuple[ShardId, str, Store]]:
        for shard_id, replicas in self._replicas.items():
            for slave, store in replicas.items():
                yield shard_id, slave, store

    def _catch_up(self, shard_id: ShardId, slave: str, store: Store) -> None:
        head = self._chain.head()
        number = head.summaries[shard_id].shard_header().number
        with self.findings.at(head.number, shard_id, "state", slave) as report:
            if not catch_up(self._genesis, self._chain, shard_id, store, report):
                if store is self._stores[shard_id]:
                    report(
                        f"the root chain holds block {number} of this shard, which the shard has lost"
                    )
                else:
                    self._note_lag(shard_id, slave, store, report)
            ahead = read_head(store).epoch - number
            if self._at_rest and ahead > 0:
                report(f"the shard is {ahead} epochs ahead of the root chain")

    def _note_lag(
        self, shard_id: ShardId, slave: str, store: Store, report: ReportFinding
    ) -> None:
        """The other replicas have more blocks. That is no error, if this one has the same root block as they had."""
        epoch, root_hash = BlockStore(store).last_root() or (Epoch(0), None)
        self.lagging[shard_id, slave] = epoch
        root = self._root(epoch)
        if epoch < self._chain.oldest():
            return  # it will be copied anew
        if root is None or (root_hash is not None and root.hash != root_hash):
            report(f"the replica has applied another root block {epoch} than the root chain has")

    def _has(self, shard_id: ShardId, slave: str, epoch: Epoch) -> bool:
        """Whether a replica has got as far as this root block."""
        return epoch <= self.lagging.get((shard_id, slave), epoch)

    def _oldest_shown(self, first: Epoch, last: Epoch) -> Epoch:
        """The oldest of these epochs whose state every shard can show; if there is none, the epoch after them."""
        oldest = first
        for shard_id, store in self._stores.items():
            with self.findings.at(self.head(), shard_id, "state"):
                oldest = max(oldest, self._first_shown(shard_id, store, range(first, last + 1)))
        return oldest

    def _first_shown(self, shard_id: ShardId, store: Store, epochs: range) -> Epoch:
        """A shard that can show an epoch can show all later ones."""

        def shows(epoch: int) -> bool:
            root = self._root(epoch)
            return root is None or is_shown(store, shard_id, root)

        return Epoch(epochs.start + bisect_left(epochs, True, key=shows))

    # --- blocks

    def _check_blocks(self, first: Epoch, last: Epoch, *, builds_genesis: bool = True) -> None:
        for shard_id, slave, store in self._all_replicas():
            self._catch_up(shard_id, slave, store)
        numbers = self._track("root blocks", self._stored(self._chain.oldest(), last))
        check_root_chain(
            self._chain, self._genesis, numbers, self.findings, builds_genesis=builds_genesis
        )
        if not self.findings.count:  # it would report a damaged block again
            with self.findings.at(self.head(), None, "root chain"):
                self.has_proved_landmarks = check_certified(self._genesis, self._master)
        self.checked["root blocks"] = last + 1 - self._chain.oldest()
        self._check_bodies(first, last)

    def _check_bodies(self, first: Epoch, last: Epoch) -> None:
        rows = self._chain.rows(max(first, 1), last + 1)
        was_empty = False
        for _, (number, row) in zip(
            self._track("shard blocks", self._stored(max(first, 1), last)), rows, strict=False
        ):
            # Two empty blocks have no bodies, and the root chain's check has compared their money.
            is_skipped, was_empty = was_empty and row[:1] == EMPTY, row[:1] == EMPTY
            epoch = None if is_skipped else self._epoch(number)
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
        summaries = undivided(root, parent)
        for shard_id, slave, store in self._all_replicas():
            if shard_id in root.participants and self._has(shard_id, slave, root.number):
                with self.findings.at(root.number, shard_id, "block", slave) as report:
                    self.checked["shard blocks"] += 1
                    audit = BodyAudit(
                        self._genesis, BlockStore(store), summaries[shard_id], report
                    )
                    audit.check(fees_allowed(root, parent, shard_id), root.rules)
        if root.is_true:
            with self.findings.at(root.number, None, "root chain") as report:
                stores = {each: BlockStore(self._stores[each]) for each in root.participants}
                check_list_roots(root, stores, report)

    def _legs(self, root: RootBlock, shard_count: int) -> EpochLegs:
        """The legs of an epoch that had `shard_count` shards. Raises Corrupt."""
        return EpochLegs(self._blocks(root), shard_count)

    def _blocks(self, root: RootBlock) -> dict[ShardId, ShardBlock]:
        return {
            shard_id: read_block(BlockStore(self._stores[shard_id]), root.number)
            for shard_id in root.participants
        }

    # --- states

    def _check_tables(self, first: Epoch, last: Epoch) -> None:
        for number in self._track("states", self._stored(first, last)):
            root = self._root(number)
            if root is not None:
                # a bar for each block would cost more
                track = self._track if number == last else untracked
                sums = {
                    each.shard_id: self._check_replicas(root, each.shard_id)
                    for each in track("shards of the state", root.summaries)
                }
                self._money.check(root, sums)
        for (shard_id, slave), epoch in self.lagging.items():
            root = self._root(epoch)
            if root is not None and epoch < first and shard_id < root.shard_count:
                self._table_sum(root, shard_id, slave)

    def _check_replicas(self, root: RootBlock, shard_id: ShardId) -> Wei | None:
        """Check the state of all replicas that still show it. Returns the sum of the first one."""
        first, *others = self._replicas[shard_id]
        for slave in others:
            with self.findings.at(root.number, shard_id, "state", slave):
                store = self._replicas[shard_id][slave]
                is_latest = root.number == self.head()
                if self._has(shard_id, slave, root.number) and (
                    is_latest or is_shown(store, shard_id, root)
                ):
                    self._table_sum(root, shard_id, slave)
        return self._table_sum(root, shard_id, first)

    def _table_sum(self, root: RootBlock, shard_id: ShardId, slave: str) -> Wei | None:
        """Check a replica's state and return the sum of its own balances; None if they can't be read."""
        self.checked["states"] += 1
        with self.findings.at(root.number, shard_id, "state", slave) as report:
            summary, store = root.summaries[shard_id], self._replicas[shard_id][slave]
            place = Place(shard_id, root.shard_count)
            tables = TableAudit(store, place, root.number, summary.sweep, report)
            return tables.check(summary.shard_header().state_root)
        return None

    def _replay(self, first_block: Epoch, first: Epoch, last: Epoch) -> None:
        """Run the blocks after `first_block` again, and check the money from `first` on."""
        replay = ClusterReplay(
            self._genesis, self._chain, self._stores, self._empty_store, self.findings, first_block
        )
        if first_block and (begun := self._root(first_block)) is not None:
            self._money.check(begun, replay.sums)
        for number in self._track("blocks run again", self._stored(first_block + 1, last)):
            epoch = self._epoch(number)
            if epoch is None:
                return
            root, parent = epoch
            self.checked["blocks run again"] += replay.follow(root, parent)
            if number < first:
                self._money.remember(root.number, replay.sums)
            else:
                self._money.check(root, replay.sums)

    def _stored(self, first: int, last: int) -> Collection[int]:
        return self._chain.outside_gaps(range(first, last + 1))

    def _epoch(self, number: int) -> tuple[RootBlock, RootBlock] | None:
        """A root block and its parent; None if one of them is unusable, or they don't fit together."""
        root, parent = self._root(number), self._root(number - 1)
        if root is None or parent is None or not is_successor(root, parent):
            return None
        return root, parent

    def _root(self, number: int) -> RootBlock | None:
        """A root block; None if it is unusable, which the check of the root chain reports.

        It is missing or unreadable, or has more shards than there are even now.
        """
        try:
            root = self._chain.block(Epoch(number))
        except Corrupt:
            return None
        return root if root is not None and root.shard_count <= len(self._stores) else None
