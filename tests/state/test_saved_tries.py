"""However much changes, every earlier state has the proofs that it had then."""

import pytest

from quarkparsec.errors import PrunedHistory
from quarkparsec.state import saved_tries
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import OLD_NODE, OLD_NODES, SAVED_ROOT
from quarkparsec.trie.forest import DELTA
from tests.state.opening import rows
from tests.state.random_shard import Shard


@pytest.fixture
def short_periods(monkeypatch):
    monkeypatch.setattr(saved_tries, "PERIOD_BYTES", 1_000)
    monkeypatch.setattr("quarkparsec.state.proof.PROOF_CHANGES_BYTES_MAX", 1_000)


@pytest.mark.slow
@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize("seed", range(6))
def test_every_state_is_proved_through_restarts_aborts_and_rewinds(seed):
    shard = Shard(seed)
    events = [shard.commit] * 12 + [shard.restart, shard.abort, shard.rewind]
    for event in shard.dice.choices(events, k=50):
        event()
    assert len(rows(shard.store, SAVED_ROOT)) > 2
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs


@pytest.mark.slow
@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize("seed", range(4))
def test_deltas_lead_back_through_many_periods_restarts_and_rewinds(seed):
    shard = Shard(seed, words=600)
    events = [shard.commit] * 12 + [shard.restart, shard.abort, shard.rewind]
    for event in shard.dice.choices(events, k=60):
        event()
    forms = [form for _, form in rows(shard.store, OLD_NODE)]
    assert sum(form[0] == DELTA for form in forms) > 50
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs


@pytest.mark.usefixtures("short_periods")
def test_deltas_can_begin_after_whole_copies():
    shard = Shard(0, words=600)
    for shard.makes_deltas in (False, True):
        for _ in range(6):
            shard.commit(8)
        forms = [form for _, form in rows(shard.store, OLD_NODE)]
        assert any(form[0] == DELTA for form in forms) == shard.makes_deltas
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
