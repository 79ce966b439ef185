"""Estimates how many slots a contract has, by sampling its storage trie."""

from quarkparsec.primitives.store import Reader
from quarkparsec.state.tables import storage_node_prefix
from quarkparsec.state.view import StateView
from quarkparsec.trie.counting import estimate_key_count
from quarkparsec.types import Recipient


def estimate_slot_count(snapshot: Reader, contract: Recipient) -> int | None:
    """Estimate the slots in the own storage of `contract`, at the head of a shard's `snapshot`. Return None if the
    contract doesn't live in that shard. Raises Corrupt."""
    view, prefix = StateView(snapshot, None), storage_node_prefix(contract)
    account = view.account(contract)
    if account is None or not view.place.owns(account.shard_key):
        return None
    return estimate_key_count(lambda path: snapshot.get(prefix + path), account.storage_root)
