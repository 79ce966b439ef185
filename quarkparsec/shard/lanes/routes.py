"""Routing by data affinity: a call runs in the shard whose storage it writes, not in that of the contract it enters.

Most traffic enters through a few contracts, such as routers and forwarders. If calls ran there, one shard would
execute them all. So the shard that has executed a call looks at what it wrote (`better_route`), and tells the
sender's shard, which sends similar calls to the better place (`Routes`). Calls are similar if they have

1. the same function, and name the same written contracts in their data, such as the tokens of a swap; or else
2. the same function and the same sender.

A route is a guess, and blocks contain nothing of it. A wrong one only means more borrowing. A call goes back to its
*usual* key, that of its contract, before it would wait for a turn or an absent shard, and if it creates a contract.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Final

from quarkparsec.cache import Cache
from quarkparsec.chain.transaction import Transaction
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import is_variable
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SELECTOR_BYTES,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    shard_of,
)
from quarkparsec.wire.borrowing import is_slot
from quarkparsec.wire.lanes import ROUTE_OFFSETS_MAX, Route

ROUTES_MAX: Final = 32_768
"""The routes that a shard remembers. Each takes about 200 bytes."""

TAKEN_MAX: Final = 16_384
"""The routed calls whose destination a shard remembers: those of several seconds at its full speed."""

LAYOUTS_MAX: Final = 1_024
"""Pairs of a function and a length of data for which a shard remembers where the written contracts are named."""

VARIABLE_WEIGHT: Final = 16
"""A changed variable, such as a pool's reserves, counts as this many entries of mappings, such as balances. All
callers write the same variable, so shards that borrowed it would wait for each other."""

LEFT_BEHIND_MAX: Final = 32
"""A call stays in its usual shard if it uses this many more slots there. Elsewhere it would have to borrow them."""


class Routes:
    """Where one shard sends the calls of its senders."""

    def __init__(self) -> None:
        self._offsets: Final[Cache[bytes, tuple[int, ...]]] = Cache(LAYOUTS_MAX)
        self._keys: Final[Cache[bytes, ShardKey]] = Cache(ROUTES_MAX)
        self.taken: Final[Cache[Hash32, ShardKey]] = Cache(TAKEN_MAX)
        """Where the latest routed calls were sent. Without that, each search for a receipt would ask all slaves."""

    def key_of(self, call: Transaction) -> ShardKey | None:
        """The key under which similar calls should have run; None if nothing is known."""
        for name in self._names_of(call) if self._keys else ():
            if (key := self._keys.get(name)) is not None:
                return key
        return None

    def learn(self, call: Transaction, route: Route) -> None:
        """Remember where an executed call should have run."""
        self._offsets.put(_layout_of(call), route.offsets)
        for name in self._names_of(call):
            self._keys.put(name, route.shard_key)

    def forget(self, call: Transaction) -> None:
        """Let similar calls run in their usual shard again."""
        for name in self._names_of(call):
            self._keys.pop(name)

    def _names_of(self, call: Transaction) -> tuple[bytes, ...]:
        """What a call has in common with similar ones, the best evidence first."""
        layout, by_sender = _layout_of(call), function_of(call) + call.sender
        offsets = self._offsets.get(layout)
        if not offsets:
            return (by_sender,)
        named = [call.data[offset : offset + RECIPIENT_BYTES] for offset in offsets]
        return layout + b"".join(named), by_sender


def function_of(call: Transaction) -> bytes:
    """The contract and the selector."""
    return (call.to or b"") + call.data[:SELECTOR_BYTES]


def _layout_of(call: Transaction) -> bytes:
    """Arrays shift the arguments behind them, so offsets only hold for data of one length."""
    return function_of(call) + len(call.data).to_bytes(4, "big")


def better_route(
    state: WorkingState, call: Transaction, usual_key: ShardKey, shard_count: int
) -> Route | None:
    """The route for the call that the journal has just run; None if it has run in the best shard."""
    written = _written(state.journal)
    key = _best_key(written, usual_key, shard_count)
    if key != usual_key:
        used = _slots_by_shard(state.journal, shard_count)
        more = used[shard_of(usual_key, shard_count)] - used[shard_of(key, shard_count)]
        key = usual_key if more >= LEFT_BEHIND_MAX else key
    return None if state.shard.owns(key) else Route(key, _offsets_of(written, call.data))


def _written(journal: Journal) -> dict[Entry, int]:
    """The contracts whose storage the last transaction has changed, each with the weight of its changes.

    Rows and the parts of spread contracts don't count: they are in all shards.
    """
    weights: dict[Entry, int] = {}
    for key, before in journal.originals.items():
        entry = journal.entries.get(Recipient(key[:RECIPIENT_BYTES]))
        slot = Slot(key[RECIPIENT_BYTES:])
        if entry is not None and entry.storage.get(slot) != before and entry.has_code:
            weights[entry] = weights.get(entry, 0) + (VARIABLE_WEIGHT if is_variable(slot) else 1)
    return weights


def _best_key(written: dict[Entry, int], usual_key: ShardKey, shard_count: int) -> ShardKey:
    """A key of the shard with the greatest weight. The usual shard wins a tie, and with a single variable: that may
    be a counter which all calls change, whatever else they write."""
    weights: dict[ShardId, int] = {}
    for entry, weight in written.items():
        shard_id = shard_of(entry.shard_key, shard_count)
        weights[shard_id] = weights.get(shard_id, 0) + weight
    enough = min(VARIABLE_WEIGHT, max(weights.values(), default=0))
    if weights.get(shard_of(usual_key, shard_count), 0) >= enough:
        return usual_key
    return max(
        (weights[shard_of(entry.shard_key, shard_count)], weight, entry.shard_key)
        for entry, weight in written.items()
    )[-1]


def _slots_by_shard(journal: Journal, shard_count: int) -> Counter[ShardId]:
    """How many slots the last transaction has used in each shard."""
    owners = [Recipient(key[:RECIPIENT_BYTES]) for key in journal.warm if is_slot(key)]
    entries = filter(None, map(journal.entries.get, owners))
    return Counter([shard_of(entry.shard_key, shard_count) for entry in entries])


def _offsets_of(contracts: Iterable[Entry], data: bytes) -> tuple[int, ...]:
    offsets = {data.find(each.recipient) for each in contracts} - {-1}
    return tuple(sorted(offsets)[:ROUTE_OFFSETS_MAX])
