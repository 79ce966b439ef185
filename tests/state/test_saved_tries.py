"""However much changes, every earlier state has the proofs that it had then."""

import random

import pytest

from quarkparsec.errors import PrunedHistory
from quarkparsec.state import saved_tries
from quarkparsec.state.proof import prove
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import OLD_NODE, OLD_NODES, SAVED_ROOT
from tests.state.model import ModelEntry, fresh_store
from tests.state.opening import open_state, rows
from tests.state.words import CODES, OTHER_KEY, at_home, slot

TWINS = at_home(1), at_home(2)
"""Two contracts that begin with the same storage, and so with the same nodes."""
SLOTS = [slot(each) for each in range(1, 6)]
WORDS = {slot(number): 2**200 + number for number in range(1, 30)}


@pytest.fixture
def short_periods(monkeypatch):
    monkeypatch.setattr(saved_tries, "PERIOD_BYTES", 1_000)
    monkeypatch.setattr("quarkparsec.state.proof.PROOF_CHANGES_BYTES_MAX", 1_000)


class Shard:
    def __init__(self, seed):
        self.dice = random.Random(seed)
        self.store = fresh_store(
            {each: ModelEntry(OTHER_KEY, 1, 0, CODES[0], WORDS) for each in TWINS}
        )
        self.proofs = {}
        self.restart()

    def restart(self):
        self.state = open_state(self.store, archive=True)

    def proofs_at(self, then):
        return [prove(self.store, each, SLOTS, then) for each in (*TWINS, at_home(3), at_home(40))]

    def sealed(self, changes):
        dice, journal = self.dice, self.state.journal()
        journal.begin_transaction(OTHER_KEY)
        for _ in range(changes):
            journal.add_balance(at_home(dice.randrange(3, 60)), 1)
            word = dice.choice((0, 7, 2**200 + 1))
            journal.set_storage(dice.choice(TWINS), slot(dice.randrange(1, 40)), word)
        journal.end_transaction()
        return self.state.seal(journal, self.state.head + dice.choice((1, 1, 5)))

    def commit(self, changes=None):
        sealed = self.sealed(changes or self.dice.choice((1, 1, 3, 8, 40)))
        before = read_head(self.store)
        self.proofs[before] = self.proofs[before._replace(epoch=sealed.epoch - 1)] = (
            self.proofs_at(None)
        )
        self.store.write(sealed.batch, sync=False)
        self.state.commit(sealed)

    def abort(self):
        self.sealed(40)

    def rewind(self):
        if self.proofs:
            then = self.dice.choice(sorted(self.proofs)[-8:])
            self.store.write(self.state.rewind(then), sync=False)
            self.state.rewound()
            self.proofs = {each: known for each, known in self.proofs.items() if each < then}


@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize("seed", range(6))
def test_every_state_is_proved_through_restarts_aborts_and_rewinds(seed):
    shard = Shard(seed)
    events = [shard.commit] * 12 + [shard.restart, shard.abort, shard.rewind]
    for event in shard.dice.choices(events, k=50):
        event()
    assert len(rows(shard.store, SAVED_ROOT)) > 2
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs


def test_a_shard_that_has_changed_little_saves_nothing():
    shard = Shard(0)
    for _ in range(20):
        shard.commit()
    assert not any(rows(shard.store, table) for table in (SAVED_ROOT, OLD_NODE, OLD_NODES))


@pytest.mark.usefixtures("short_periods")
def test_the_root_is_copied_once_in_a_period():
    shard = Shard(0)
    for _ in range(60):
        shard.commit(1)
    top_nodes = {proofs[0].nodes[0] for proofs in shard.proofs.values()}
    copies = [node for _, node in rows(shard.store, OLD_NODE) if node in top_nodes]
    assert len(copies) == len(rows(shard.store, SAVED_ROOT)) < 10


@pytest.mark.usefixtures("short_periods")
def test_a_rewind_deletes_what_later_epochs_have_saved():
    shard = Shard(0)
    first = read_head(shard.store)
    for _ in range(20):
        shard.commit()
    shard.store.write(shard.state.rewind(first), sync=False)
    assert not any(rows(shard.store, table) for table in (SAVED_ROOT, OLD_NODE, OLD_NODES))


@pytest.mark.usefixtures("short_periods")
def test_missing_nodes_make_a_proof_unavailable_and_are_no_damage():
    shard = Shard(0)
    for _ in range(4):
        shard.commit(40)
    shard.store.write({key: None for key, _ in rows(shard.store, OLD_NODE)}, sync=False)
    with pytest.raises(PrunedHistory, match="no longer available"):
        shard.proofs_at(min(shard.proofs))
