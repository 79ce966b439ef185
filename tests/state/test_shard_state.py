"""A shard's state, rule by rule. test_shard_state_model.py runs random epochs."""

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from threading import Event, Thread

import pytest

from cluster.disk.leveldb import LevelDBStore
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt, Incompatible, InvariantBroken, PrunedHistory
from quarkparsec.primitives.cache import FULL_CACHE_SHARDS
from quarkparsec.primitives.store import MemoryStore, Store
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.shard_state import (
    WORD_CACHE_MAX,
    ShardState,
    create_state,
    is_created,
)
from quarkparsec.state.stored import StateHead
from quarkparsec.state.tables import CHANGED, DIFF, STORAGE, code_key, storage_key
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import (
    Epoch,
    Hash32,
    ShardId,
    ShardKey,
    home_key,
    shard_of,
)
from quarkparsec.versions import FORMAT_ROW
from tests.state.model import ModelEntry, fresh_store, reference_root
from tests.state.opening import (
    HISTORY,
    commit,
    new_state,
    open_state,
    rows,
    transact,
    working_on,
)
from tests.state.words import (
    CODES,
    FRAME_KEY,
    GENESIS_HASH,
    OTHER_KEY,
    PLACE,
    SHARD_COUNT,
    SHARD_ID,
    at_home,
    away,
    slot,
)

ALICE, BOB = at_home(1), at_home(2)


def rich(balance: int) -> GenesisEntry:
    return GenesisEntry(home_key(ALICE), 0, balance, b"", {})


def test_a_state_is_created_once() -> None:
    store = MemoryStore()
    assert not is_created(store)
    create_state(store, GENESIS_HASH, PLACE, {ALICE: rich(5)})
    assert is_created(store)
    with pytest.raises(InvariantBroken):
        create_state(store, GENESIS_HASH, PLACE, {})


class WatchedStore(MemoryStore):
    """Records which writes were synced."""

    def __init__(self) -> None:
        super().__init__()
        self.synced: list[bool] = []

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        self.synced.append(sync)
        super().write(batch, sync=sync)


def test_creation_is_one_synced_batch() -> None:
    store = WatchedStore()
    create_state(store, GENESIS_HASH, PLACE, {ALICE: rich(5)})
    assert store.synced == [True]


def test_another_chains_database_is_refused() -> None:
    store = fresh_store({})
    with pytest.raises(Corrupt, match="genesis"):
        ShardState(store, SHARD_ID, Hash32(bytes(32)), history=HISTORY, archive=False)


def test_a_database_with_another_layout_is_refused() -> None:
    store = fresh_store({})
    store.write({FORMAT_ROW: b"0"}, sync=True)
    with pytest.raises(Incompatible, match="format 0, from an older release"):
        open_state(store)


def test_an_empty_database_is_refused() -> None:
    with pytest.raises(Corrupt):
        open_state(MemoryStore())


def test_genesis_is_epoch_0_and_has_the_reference_root() -> None:
    model = {
        ALICE: ModelEntry(home_key(ALICE), 3, 10),
        BOB: ModelEntry(OTHER_KEY, 1, 0, CODES[0], {slot(1): 7}),
    }
    state = open_state(fresh_store(model))
    assert (state.head, state.root) == (0, reference_root(model))
    account = state.account(BOB)
    assert account is not None
    assert state.code(account.code_hash) == CODES[0]
    assert state.storage(BOB, slot(1)) == 7


def test_an_empty_genesis_has_the_empty_root() -> None:
    assert new_state().root == EMPTY_TRIE_ROOT


def test_only_code_that_an_entry_uses_is_written() -> None:
    state = new_state()
    working = working_on(state)
    working.journal.begin_transaction(FRAME_KEY)
    checkpoint = working.journal.begin()
    working.journal.set_code(ALICE, CODES[0])
    working.journal.rollback(checkpoint)
    working.journal.set_code(ALICE, CODES[1])
    batch = state.seal(working, Epoch(1)).batch
    assert code_key(keccak(CODES[0])) not in batch
    assert batch[code_key(keccak(CODES[1]))] == CODES[1]


def test_unchanged_values_are_not_written() -> None:
    state = new_state({ALICE: rich(5), BOB: rich(6)})
    quiet = state.seal(transact(state, {ALICE: 5}), Epoch(1))
    assert quiet.root == state.root
    assert quiet.accounts == {}
    assert not [key for key in quiet.batch if key[:1] in b"asctud"]


def test_the_head_has_the_committed_values_not_earlier_reads() -> None:
    store = fresh_store({ALICE: ModelEntry(home_key(ALICE), 0, 5)})
    state = open_state(store)
    assert state.account(ALICE) is not None
    commit(store, state, transact(state, {ALICE: 0, BOB: 5}), 1)
    assert state.account(ALICE) is None
    assert state.account(BOB) == state.view().account(BOB) is not None


def test_epochs_must_increase() -> None:
    store = fresh_store({})
    state = open_state(store)
    sealed = commit(store, state, transact(state, {ALICE: 1}), 2)
    with pytest.raises(InvariantBroken):
        state.seal(working_on(state), Epoch(2))
    with pytest.raises(InvariantBroken):
        state.commit(sealed)


def test_a_skipped_epoch_has_the_state_of_the_one_before() -> None:
    store = fresh_store({})
    state = open_state(store)
    commit(store, state, transact(state, {ALICE: 1}), 2)
    commit(store, state, transact(state, {ALICE: 2}), 4)
    balances = [state.view(Epoch(epoch)).account(ALICE) for epoch in range(2, 6)]
    assert [account and account.balance for account in balances] == [1, 1, 2, 2]


def test_a_longer_history_does_not_restore_pruned_epochs() -> None:
    store = fresh_store({})
    state = open_state(store, history=1)
    for epoch in range(1, 6):
        commit(store, state, transact(state, {ALICE: epoch}), epoch)
    longer = open_state(store, history=100)
    commit(store, longer, transact(longer, {ALICE: 6}), 6)
    with pytest.raises(PrunedHistory):
        longer.view(Epoch(3))
    kept = longer.view(Epoch(4)).account(ALICE)
    assert kept is not None
    assert kept.balance == 4


def test_a_shorter_history_is_pruned_gradually() -> None:
    store = fresh_store({})
    state = open_state(store, archive=True)
    for epoch in range(1, 61):
        commit(store, state, transact(state, {ALICE: epoch}), epoch)
    assert len(rows(store, CHANGED)) == 60
    state, kept = open_state(store, history=2), list[int]()
    for epoch in range(61, 67):
        commit(store, state, transact(state, {ALICE: epoch}), epoch)
        kept.append(len(rows(store, CHANGED)))
        assert len(rows(store, CHANGED)) == len(rows(store, DIFF))
    assert kept == [45, 30, 15, 2, 2, 2]


@pytest.fixture
def eager_threads() -> Iterator[None]:
    """Make threads switch fifty times as often as usual."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(before / 50)
    yield
    sys.setswitchinterval(before)


@pytest.mark.slow
@pytest.mark.usefixtures("eager_threads")
def test_a_view_has_one_consistent_epoch_while_another_thread_commits(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path / "shard")
    create_state(store, GENESIS_HASH, PLACE, {ALICE: rich(100_000)})
    state, stop, torn, seen = open_state(store), Event(), list[object](), set[int]()

    def read() -> None:
        while not stop.is_set():
            view = state.view()
            alice, bob = view.account(ALICE), view.account(BOB)
            moved = bob.balance if bob else 0
            seen.add(moved)
            if alice is None or alice.balance != 100_000 - moved or moved != view.epoch:
                torn.append((view.epoch, alice, bob))

    reader, epoch = Thread(target=read), 0
    reader.start()
    while len(seen) < 200 and epoch < 50_000:
        epoch += 1
        commit(store, state, transact(state, {ALICE: 100_000 - epoch, BOB: epoch}), epoch)
    stop.set()
    reader.join()
    store.close()
    assert torn == []
    assert len(seen) >= 200


def test_a_view_never_changes() -> None:
    store = fresh_store({})
    state = open_state(store, history=1)
    commit(store, state, transact(state, {ALICE: 1}), 1)
    view = state.view(Epoch(1))
    for epoch in range(2, 9):
        commit(store, state, transact(state, {ALICE: epoch}), epoch)
    account = view.account(ALICE)
    assert account is not None
    assert account.balance == 1


def test_the_own_supply_only_counts_own_entries() -> None:
    foreign = GenesisEntry(ShardKey(2), 0, 1_000, b"", {})
    state = new_state({ALICE: rich(5), BOB: rich(6), away(1): foreign})
    assert state.own_supply() == 11
    assert shard_of(ShardKey(2), SHARD_COUNT) == ShardId(2)


# --- accounts that only have storage (quarkparsec.chain.rows)


def write_words(working: WorkingState, *words: int) -> WorkingState:
    """One transaction for each word, all at the same slot."""
    for word in words:
        working.journal.begin_transaction(FRAME_KEY)
        working.journal.set_storage(ALICE, slot(1), word)
        working.journal.end_transaction()
    return working


def test_storage_alone_keeps_an_account_until_its_last_word_is_gone() -> None:
    store = fresh_store({})
    state = open_state(store)
    sealed = commit(store, state, write_words(working_on(state), 5), 1)
    assert sealed.root == reference_root(
        {ALICE: ModelEntry(home_key(ALICE), storage={slot(1): 5})}
    )
    working = working_on(state)
    working.journal.begin_transaction(FRAME_KEY)
    working.journal.touch(ALICE)  # an empty account without storage would be deleted (EIP-161)
    working.journal.add_balance(ALICE, 0)
    working.journal.end_transaction()
    assert working.journal.is_dead(ALICE)
    assert commit(store, state, working, 2).root == sealed.root
    assert commit(store, state, write_words(working_on(state), 6, 0), 3).root == EMPTY_TRIE_ROOT
    assert rows(store, b"a") == rows(store, b"s") == rows(store, b"t") == rows(store, b"u") == []


def test_a_word_that_is_written_and_cleared_in_one_epoch_leaves_no_account() -> None:
    state = new_state()
    working = write_words(working_on(state), 5, 0)
    assert state.seal(working, Epoch(1)).root == EMPTY_TRIE_ROOT


# --- cached words


class CountingStore(MemoryStore):
    words_read = 0

    def get(self, key: bytes) -> bytes | None:
        self.words_read += key.startswith(STORAGE)
        return super().get(key)


def with_a_word(store: Store) -> ShardState:
    """A state in which ALICE has 5 in slot 1."""
    alice = GenesisEntry(home_key(ALICE), 1, 0, b"", {slot(1): 5})
    create_state(store, GENESIS_HASH, PLACE, {ALICE: alice})
    return open_state(store)


def test_a_word_is_read_from_the_database_once() -> None:
    store = CountingStore()
    state = with_a_word(store)
    for epoch, word in enumerate((6, 0, 7), 1):
        commit(store, state, write_words(working_on(state), word), epoch)
        assert state.storage(ALICE, slot(1)) == word
    assert store.words_read == 1


def test_a_word_that_is_only_sealed_is_not_seen() -> None:
    state = with_a_word(MemoryStore())
    state.seal(write_words(working_on(state), 6), Epoch(1))
    assert state.storage(ALICE, slot(1)) == 5


def test_a_cached_word_goes_back_with_the_state() -> None:
    store = MemoryStore()
    state = with_a_word(store)
    then = StateHead(state.head, state.root)
    commit(store, state, write_words(working_on(state), 6), 1)
    store.write(state.rewind(then), sync=False)
    state.rewound()
    assert state.storage(ALICE, slot(1)) == 5


def test_a_cached_word_is_deleted_with_its_account() -> None:
    store = MemoryStore()
    state = with_a_word(store)
    assert state.storage(ALICE, slot(1)) == 5
    working = working_on(state)
    working.journal.begin_transaction(FRAME_KEY)
    working.journal.create_contract(ALICE)
    working.journal.destroy(ALICE)
    commit(store, state, working, 1)
    assert state.storage(ALICE, slot(1)) == 0


def test_a_cached_word_does_not_outlive_a_split() -> None:
    store = MemoryStore()
    state = with_a_word(store)
    assert state.storage(ALICE, slot(1)) == 5
    state.divide(2 * SHARD_COUNT)
    store.write({storage_key(ALICE, slot(1)): None}, sync=False)  # as garbage, without an epoch
    assert state.storage(ALICE, slot(1)) == 0


def test_the_cached_words_are_limited() -> None:
    state = with_a_word(MemoryStore())
    state.share_memory(WORD_CACHE_MAX * FULL_CACHE_SHARDS // 10)
    for number in range(100):
        state.storage(ALICE, slot(number))
    assert 0 < len(state._words) <= 10
