"""Sealing turns changes into rows: what is deleted, and what the history records."""

from quarkparsec.primitives.store import MemoryStore, Overlay, prefix_stop
from quarkparsec.state.sealing import Sealing
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import (
    ACCOUNT_NODE,
    STORAGE_NODE,
    account_key,
    storage_key,
    storage_node_prefix,
)
from quarkparsec.state.working_state import WorkingState
from quarkparsec.trie.nodes import Leaf, NodeCache, decode
from quarkparsec.types import home_key
from quarkparsec.wire.borrowing import EntryCopy
from tests.state.model import ModelEntry, fresh_store, reference_root
from tests.state.opening import working_on
from tests.state.words import FRAME_KEY, GENESIS_HASH, SHARD_ID, at_home, slot

OWNER, NEIGHBOUR = at_home(1), at_home(2)
WORDS = {slot(number): 2**200 + number for number in range(20)}


def deleted_and(store: MemoryStore, revive: bool) -> WorkingState:
    """A journal in which the storage's account was deleted, and perhaps recreated with one word."""
    state = ShardState(store, SHARD_ID, GENESIS_HASH, history=1, archive=False)
    working = working_on(state)
    working.take_back(EntryCopy(OWNER, b""))
    working.journal.begin_transaction(FRAME_KEY)
    if revive:
        working.journal.set_balance(OWNER, 7)
        working.journal.set_storage(OWNER, slot(3), 5)
    return working


def stored() -> tuple[MemoryStore, Sealing]:
    entry = ModelEntry(home_key(OWNER), 0, 1, storage=WORDS)
    store = fresh_store(
        {OWNER: entry, NEIGHBOUR: ModelEntry(home_key(NEIGHBOUR), 1, 1, b"", WORDS)}
    )
    return store, Sealing(store, NodeCache())


def test_deleting_an_entry_only_deletes_its_own_storage() -> None:
    store, sealing = stored()
    working = deleted_and(store, revive=False)
    root, accounts = sealing.run(read_head(store).root, working.changes())
    assert accounts == {OWNER: None}
    assert root == reference_root({NEIGHBOUR: ModelEntry(home_key(NEIGHBOUR), 1, 1, b"", WORDS)})
    assert all(sealing.batch[storage_key(OWNER, slot_)] is None for slot_ in WORDS)
    store.write(sealing.batch, sync=False)
    left = [key for key, _ in store.scan(STORAGE_NODE, prefix_stop(STORAGE_NODE))]
    assert left
    assert all(key.startswith(storage_node_prefix(NEIGHBOUR)) for key in left)


def test_a_recreated_entry_only_has_its_new_words() -> None:
    store, sealing = stored()
    working = deleted_and(store, revive=True)
    root, _ = sealing.run(read_head(store).root, working.changes())
    revived = ModelEntry(home_key(OWNER), 0, 7, storage={slot(3): 5})
    neighbour = ModelEntry(home_key(NEIGHBOUR), 1, 1, b"", WORDS)
    assert root == reference_root({OWNER: revived, NEIGHBOUR: neighbour})
    written = {slot_: sealing.batch[storage_key(OWNER, slot_)] for slot_ in WORDS}
    assert written == {**dict.fromkeys(WORDS), slot(3): b"\x05"}


def test_the_history_records_the_values_of_deleted_slots() -> None:
    store, sealing = stored()
    sealing.run(read_head(store).root, deleted_and(store, revive=True).changes())
    held = {slot_: sealing.before[storage_key(OWNER, slot_)] for slot_ in WORDS}
    assert held == {slot_: word.to_bytes(26, "big") for slot_, word in WORDS.items()}
    assert sealing.before[account_key(OWNER)] == store.get(account_key(OWNER))


def test_changed_words_and_accounts_are_sealed_without_reading_their_leaves() -> None:
    store, _ = stored()
    working = working_on(ShardState(store, SHARD_ID, GENESIS_HASH, history=1, archive=False))
    working.journal.begin_transaction(FRAME_KEY)
    for slot_ in WORDS:
        working.journal.set_storage(OWNER, slot_, 5)
    nodes = store.scan(ACCOUNT_NODE, prefix_stop(STORAGE_NODE))
    leaves = [key for key, node in nodes if isinstance(decode(node), Leaf)]
    assert len(leaves) == 2 * len(WORDS) + 2
    sealing = Sealing(Overlay(store, dict.fromkeys(leaves)), NodeCache())
    root, _ = sealing.run(read_head(store).root, working.changes())
    changed = ModelEntry(home_key(OWNER), 0, 1, storage=dict.fromkeys(WORDS, 5))
    neighbour = ModelEntry(home_key(NEIGHBOUR), 1, 1, b"", WORDS)
    assert root == reference_root({OWNER: changed, NEIGHBOUR: neighbour})
