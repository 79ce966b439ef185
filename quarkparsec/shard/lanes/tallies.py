"""Counts what the calls of a block change, and what they cost. The master chooses routes by that (`root.load`).

A slot is *shared* if several senders have changed it in the block, or a call had to wait for it. A call counts for
the shared slot that most calls have changed. So a pool's reserves stand for its balances, too, which change with
them.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from itertools import chain
from typing import Final

from msgspec import Struct

from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import is_variable
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId, ShardKey, Slot, shard_of
from quarkparsec.wire.borrowing import is_slot
from quarkparsec.wire.routing import OTHER_CONTRACTS, Tally

UNSAMPLED_MAX: Final = 128
"""After so many calls, a block looks only at a sample. Looking costs a thirtieth of a simple call."""

SAMPLE_STRIDE: Final = 5
"""One in so many calls is in the sample. Batches alternate among 2ⁿ shards, so it is odd."""

SHARED_MAX: Final = 64
"""The shared slots that a block reports. Calls that change only a colder one count as if they shared none."""

CONTRACTS_MAX: Final = 32
"""A contract gets tallies of its own if it has at least one in so many of a block's calls."""

HOLDERS_MAX: Final = 8
"""The shared slots whose holders are looked up. Each takes as long as a prediction."""

Changes = Mapping[bytes, Entry]
"""The slots that a call has changed, and the accounts whose balances it has. Each with the entry that has it."""


class _Call(Struct, gc=False):
    """An executed call."""

    transaction: Transaction
    changes: Changes
    usual_key: ShardKey
    gas: int
    took_ms: float
    was_hindered: bool
    weight: int = 1
    """For how many calls it stands: itself, and those that follow it."""


class Tallies:
    """The calls of one block."""

    def __init__(self, draft: BlockDraft) -> None:
        self._draft: Final = draft
        self._journal: Final = draft.journal
        self._shard_count: Final = draft.state.shard_count
        self._calls: Final[list[_Call]] = []
        self._spread: Final[dict[bytes, Recipient]] = {}
        """For the slots of parts, their spread contracts."""
        self.contended: Final[set[bytes]] = set()
        """The slots that calls have waited for, because a ticket of another shard held them."""

    def note(
        self,
        call: Transaction,
        usual_key: ShardKey,
        time: BlockTime,
        *,
        was_hindered: bool = False,
    ) -> None:
        """Count the call that the block has just included."""
        if len(self._calls) >= UNSAMPLED_MAX and (last := self._calls[-1]).weight < SAMPLE_STRIDE:
            last.weight += 1
            return
        journal, gas = self._journal, self._draft.receipts[-1].gas_used
        changes = changes_of(journal, call)
        self._calls.append(_Call(call, changes, usual_key, gas, time.run_ms, was_hindered))
        if journal.contracts.spread_slots:
            self._spread.update(journal.contracts.spread_slots)

    def report(self, holder_of: Callable[[Transaction, bytes], bytes]) -> tuple[Tally, ...]:
        """The tallies. `holder_of` gives the holder of a slot that a call has changed, or b""."""
        ranks = self._shared()
        entered = Counter([each.transaction.to or OTHER_CONTRACTS for each in self._calls])
        least = len(self._calls) / CONTRACTS_MAX
        named = {contract for contract, count in entered.items() if count >= least}
        groups = defaultdict[tuple[bytes, bytes, ShardId], list[_Call]](list)
        for each in self._calls:
            shared = ranks.keys() & each.changes
            slot = min(shared, key=ranks.__getitem__) if shared else b""
            entry = each.changes[slot] if shared else main_contract(each.changes, each.usual_key)
            home = shard_of(
                each.usual_key if entry is None else entry.shard_key, self._shard_count
            )
            to = each.transaction.to
            groups[to if to in named else OTHER_CONTRACTS, slot, home].append(each)
        tallies = []
        for (contract, slot, home), calls in groups.items():
            name = self._spread.get(slot, slot[:RECIPIENT_BYTES]) + slot[RECIPIENT_BYTES:]
            is_asked = ranks.get(slot, HOLDERS_MAX) < HOLDERS_MAX and not _is_variable(slot)
            time_us = int(1_000 * sum([each.weight * each.took_ms for each in calls]))
            hindered = sum([each.weight * each.was_hindered for each in calls])
            holder = holder_of(calls[0].transaction, name) if is_asked else b""
            count = sum([each.weight for each in calls])
            fill = sum([each.weight * each.gas for each in calls]) / self._draft.context.gas_limit
            is_lone = all(each.transaction.sender == calls[0].transaction.sender for each in calls)
            tallies.append(
                Tally(contract, name, home, count, time_us, hindered, holder, fill, is_lone)
            )
        return tuple(tallies)

    def _shared(self) -> dict[bytes, int]:
        """The shared slots with their ranks. That of the slot that most calls have changed is 0."""
        counts = Counter(chain.from_iterable([each.changes for each in self._calls]))
        repeated = {key for key, count in counts.items() if count > 1}
        shared, senders = self.contended & counts.keys(), dict[bytes, Recipient]()
        for each in self._calls if shared else ():
            if not self.contended.isdisjoint(each.changes):
                shared.update(filter(_is_variable, each.changes))
        for each in self._calls if repeated else ():
            sender = each.transaction.sender
            for key in repeated.intersection(each.changes):
                if senders.setdefault(key, sender) != sender:
                    shared.add(key)
                    repeated.remove(key)
        ranked = sorted(shared, key=lambda key: (-counts[key], not _is_variable(key), key))
        if len(ranked) > SHARED_MAX:
            ranked = _leading(ranked, [each.changes for each in self._calls])[:SHARED_MAX]
        return {key: rank for rank, key in enumerate(ranked)}


def changes_of(journal: Journal, call: Transaction) -> Changes:
    """What the journal's last call has changed, apart from its sender's account."""
    entries = journal.entries
    changes = {
        key: entry
        for key, before in journal.originals.items()
        if (entry := entries[Recipient(key[:RECIPIENT_BYTES])]).storage.get(
            Slot(key[RECIPIENT_BYTES:])
        )
        != before
    }
    if len(journal.touched) > 1:
        changes.update({each: entries[each] for each in sorted(journal.touched - {call.sender})})
    return changes


def main_contract(changes: Changes, usual_key: ShardKey) -> Entry | None:
    """The contract in whose shard a call has its home; None if that is its usual shard.

    It is one whose variables the call has changed, such as a pool's reserves, because all its callers change those.
    Without one, it is the contract with the most changed slots. Rows and parts don't count: they are in all shards.
    """
    for entry in changes.values():
        if entry.shard_key != usual_key:
            break
    else:
        return None
    slots = {key: entry for key, entry in changes.items() if is_slot(key) and entry.has_code}
    variables = {entry: 1 for key, entry in slots.items() if _is_variable(key)}
    counts = variables or Counter(slots.values())
    main = max(counts, key=lambda it: (counts[it], it.shard_key == usual_key), default=None)
    return None if main is None or main.shard_key == usual_key else main


def _leading(ranked: list[bytes], calls: Iterable[Changes]) -> list[bytes]:
    """The ranked slots that come first in any call."""
    ranks = {key: rank for rank, key in enumerate(ranked)}
    firsts = {min([ranks[key] for key in each if key in ranks], default=-1) for each in calls}
    return [key for key in ranked if ranks[key] in firsts]


def _is_variable(key: bytes) -> bool:
    return is_variable(Slot(key[RECIPIENT_BYTES:]))
