"""Routing by data affinity: a call runs in the shard whose storage it writes, not in that of the contract it enters.

Most traffic enters through a few contracts, such as routers and forwarders. If calls ran there, one shard would
execute them all. So the shard that has executed a call looks at what it wrote, and names its *main contract*. The
sender's shard predicts that contract for later calls (`predictor`), and sends them there.

A route is a guess, and blocks contain nothing of it. A wrong one only means more borrowing. A call goes back to its
*usual* key, that of its contract, if it needs a turn or an absent shard, or creates a contract.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import is_variable
from quarkparsec.types import RECIPIENT_BYTES, SELECTOR_BYTES, Recipient, Slot
from quarkparsec.wire.borrowing import is_slot

VARIABLE_WEIGHT: Final = 16
"""A changed variable, such as a pool's reserves, counts as this many entries of mappings, such as balances. All
callers write the same variable, so shards that borrowed it would wait for each other."""

LEFT_BEHIND_MAX: Final = 32
"""A call stays with the contract that it enters if it uses this many more slots of that. Elsewhere it would have to
borrow them."""

_HANDLE_OPS: Final = frozenset(map(bytes.fromhex, ("1fad948c", "765e827f")))
"""The selectors of `handleOps` in ERC-4337's entry points: v0.6, and all later ones."""


def is_bundle(call: Transaction) -> bool:
    """Whether a call is a bundle of ERC-4337, whose main account is its sender.

    Most of what it writes is the entry point's: a nonce and a deposit for each operation. But no other bundle writes
    those, and the standard keeps the operations apart, so it takes long to run and little to borrow.
    """
    return call.data[:SELECTOR_BYTES] in _HANDLE_OPS


def main_contract(journal: Journal, call: Transaction) -> Recipient | None:
    """The contract beside which the journal's last call should run; None if that shares the key of its target."""
    main = call.sender if is_bundle(call) else _most_written(journal, call.to or call.sender)
    used = Counter([key[:RECIPIENT_BYTES] for key in journal.warm if is_slot(key)])
    return None if main is None or used[call.to or b""] - used[main] >= LEFT_BEHIND_MAX else main


def _most_written(journal: Journal, target: Recipient) -> Recipient | None:
    written, usual_key = _written(journal), journal.key_of_code(target)
    # Such a call borrows a variable wherever it runs. In one shard, a single batch does that for all of them.
    if len({each.shard_key for each, weight in written.items() if weight >= VARIABLE_WEIGHT}) > 1:
        return None
    # The usual shard wins a tie, and with a single variable: that may be a counter which all calls change.
    enough = min(VARIABLE_WEIGHT, max(written.values(), default=0))
    if sum([weight for each, weight in written.items() if each.shard_key == usual_key]) >= enough:
        return None
    return max([(weight, entry.recipient) for entry, weight in written.items()])[1]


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
