"""The audit of one shard's flat tables, tries and codes."""

import pytest

from quarkparsec.chain.block import SWEPT
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt
from quarkparsec.maintenance.audit.tables import TableAudit
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import create_state
from quarkparsec.state.tables import GARBAGE_STORAGE, PLACE_KEY, SWEEP_KEY, code_key
from quarkparsec.state.visibility import FIRST
from quarkparsec.types import Epoch, Hash32, Recipient, ShardId, ShardKey
from tests.maintenance.audit.chain_databases import put
from tests.state.words import PLACE, slot

CODE = b"\x60\x00"
ACCOUNTS = {
    Recipient(bytes((number,)) * 20): GenesisEntry(
        ShardKey(number), 1, 1_000 + number, CODE, {slot(each): each for each in range(1, number)}
    )
    for number in range(1, 30)
}


def audit(store: MemoryStore, root: Hash32, sweep: bytes = FIRST) -> tuple[list[str], int]:
    """The findings, and the balances of shard 1 of 4. All entries are in this database, as before a split."""
    put(store, SWEEP_KEY, sweep)
    noted: list[str] = []
    balances = TableAudit(store, PLACE, Epoch(0), sweep, noted.append).check(root)
    return noted, balances


def created() -> tuple[MemoryStore, Hash32]:
    store = MemoryStore()
    return store, create_state(store, keccak(b"genesis"), PLACE, ACCOUNTS)


def test_the_sum_covers_only_own_entries() -> None:
    expected = sum(each.balance for each in ACCOUNTS.values() if each.shard_key % 4 == 1)
    assert audit(*created()) == ([], expected)


def test_an_empty_state_has_an_empty_root() -> None:
    store = MemoryStore()
    assert audit(store, create_state(store, keccak(b"genesis"), PLACE, {})) == ([], 0)


def test_code_with_the_wrong_hash_is_reported_once() -> None:
    store, root = created()
    put(store, code_key(keccak(CODE)), b"\x60\x01")
    (words,) = audit(store, root)[0]
    assert "doesn't match its hash" in words


def test_missing_code_ends_the_audit_of_the_state() -> None:
    store, root = created()
    put(store, code_key(keccak(CODE)), None)
    with pytest.raises(Corrupt, match=r"the code \w+ is missing"):
        audit(store, root)


def test_only_entries_before_the_cursor_must_be_swept() -> None:
    store, root = created()
    foreign = sorted(each for each, entry in ACCOUNTS.items() if entry.shard_key % 4 != 1)
    words, _ = audit(store, root, foreign[2])
    assert words == [
        f"{each.hex()} belongs to the other half, but wasn't swept" for each in foreign[:2]
    ]
    assert len(audit(store, root, SWEPT)[0]) == len(foreign)


def test_storage_listed_as_garbage_belongs_to_no_account() -> None:
    store, root = created()
    busy = max(ACCOUNTS)
    put(store, GARBAGE_STORAGE + busy, b"")
    (words,) = audit(store, root)[0]
    assert words.startswith(f"the slots of {busy.hex()} give storage root {EMPTY_TRIE_ROOT.hex()}")


def test_a_database_with_the_wrong_shard_or_cursor_is_found() -> None:
    store, root = created()
    put(store, PLACE_KEY, Place(ShardId(3), 4).encode())
    noted: list[str] = []
    TableAudit(store, PLACE, Epoch(0), FIRST, noted.append).check(root)
    assert noted == [
        "the database belongs to another shard",
        "the database's sweep cursor doesn't match the root block",
    ]
