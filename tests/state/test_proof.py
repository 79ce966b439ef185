"""Proofs of accounts and storage words, checked by an independent verifier."""

import pytest
import rlp

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt, PrunedHistory
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.state.account import Account
from quarkparsec.state.proof import Proof, prove
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import ACCOUNT_NODE, storage_node_prefix
from quarkparsec.types import Epoch, Recipient, home_key
from tests.state.model import Model, ModelEntry, fresh_store
from tests.state.opening import open_state, rows, working_on
from tests.state.words import CODES, OTHER_KEY, at_home, slot
from tests.trie.stored_trie import proves

CONTRACT, ABSENT = at_home(1), at_home(99)
ROWS = at_home(50)
"""Has only storage (quarkparsec.chain.rows)."""
WORDS = {slot(number): number**9 for number in range(1, 40)}
MODEL: Model = {
    **{
        at_home(number): ModelEntry(home_key(at_home(number)), 1, number)
        for number in range(2, 40)
    },
    CONTRACT: ModelEntry(OTHER_KEY, 1, 0, CODES[0], WORDS),
    ROWS: ModelEntry(home_key(ROWS), storage=WORDS),
}


@pytest.fixture
def store() -> MemoryStore:
    return fresh_store(MODEL)


def is_convincing(store: MemoryStore, recipient: Recipient, proof: Proof) -> bool:
    encoded = proof.account.encode() if proof.account else None
    return proves(read_head(store).root, keccak(recipient), encoded, proof.nodes)


@pytest.mark.parametrize("recipient", [*MODEL, ABSENT])
def test_an_account_or_its_absence_can_be_proven(store: MemoryStore, recipient: Recipient) -> None:
    proof = prove(store, recipient, [])
    assert (proof.account is None) == (recipient == ABSENT)
    assert is_convincing(store, recipient, proof)


def test_a_proof_for_another_account_is_invalid(store: MemoryStore) -> None:
    proof = prove(store, at_home(2), [])
    assert not is_convincing(store, at_home(3), proof)


@pytest.mark.parametrize("recipient", [CONTRACT, ROWS])
def test_words_and_zeros_can_be_proven_against_the_storage_root(
    store: MemoryStore, recipient: Recipient
) -> None:
    slots = [*WORDS, slot(1_000)]
    proof = prove(store, recipient, slots)
    assert isinstance(proof.account, Account)
    assert [word for word, _ in proof.slots] == [*WORDS.values(), 0]
    for slot_, (word, nodes) in zip(slots, proof.slots, strict=True):
        value = rlp.encode(word) if word else None
        assert proves(proof.account.storage_root, keccak(slot_), value, nodes)
        assert not proves(proof.account.storage_root, keccak(slot_), rlp.encode(5), nodes)


@pytest.mark.parametrize("recipient", [at_home(2), ABSENT])
def test_empty_storage_has_empty_proofs(store: MemoryStore, recipient: Recipient) -> None:
    proof = prove(store, recipient, [slot(1)])
    assert proof.slots == [(0, [])]
    assert proof.account is None or proof.account.storage_root == EMPTY_TRIE_ROOT


def test_an_empty_state_has_empty_proofs() -> None:
    assert prove(fresh_store({}), ABSENT, []) == Proof(None, [], [])


def test_a_damaged_trie_gives_no_proof(store: MemoryStore) -> None:
    store.write({ACCOUNT_NODE: store.get(ACCOUNT_NODE + b"\x01")}, sync=True)
    with pytest.raises(Corrupt):
        prove(store, CONTRACT, [])


def change(store: MemoryStore, number: int) -> None:
    """Commit an epoch that adds, changes and deletes."""
    state = open_state(store)
    working = working_on(state)
    working.journal.begin_transaction(OTHER_KEY)
    working.journal.add_balance(ABSENT, 1)
    working.journal.add_balance(at_home(2), 1)
    working.journal.set_storage(CONTRACT, slot(number), 0)
    working.journal.set_storage(CONTRACT, slot(1_000), number)
    working.journal.end_transaction()
    store.write(state.seal(working, Epoch(number)).batch, sync=True)


@pytest.mark.parametrize("recipient", [CONTRACT, ROWS, ABSENT, at_home(2)])
def test_an_earlier_state_has_the_proofs_that_it_had_then(
    store: MemoryStore, recipient: Recipient
) -> None:
    slots, proofs = [slot(1), slot(2), slot(1_000)], {}
    for number in (1, 2, 3):
        proofs[read_head(store)] = prove(store, recipient, slots)
        change(store, number)
    assert {then: prove(store, recipient, slots, then) for then in proofs} == proofs


def test_an_earlier_account_is_proven_although_its_storage_is_gone(store: MemoryStore) -> None:
    then, proof = read_head(store), prove(store, CONTRACT, [])
    change(store, 1)
    store.write({key: None for key, _ in rows(store, storage_node_prefix(CONTRACT))}, sync=True)
    assert prove(store, CONTRACT, [], then) == proof


def test_a_state_is_not_proven_if_too_much_has_changed_since(
    store: MemoryStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quarkparsec.state.proof.PROOF_CHANGES_BYTES_MAX", 100)
    then = read_head(store)
    change(store, 1)
    with pytest.raises(PrunedHistory, match="too much has changed"):
        prove(store, CONTRACT, [], then)


def test_a_root_that_the_history_does_not_lead_to_is_no_damage(store: MemoryStore) -> None:
    before_a_sweep = read_head(store)._replace(root=keccak(b"other"))
    change(store, 1)
    with pytest.raises(PrunedHistory, match="doesn't reproduce"):
        prove(store, CONTRACT, [], before_a_sweep)
