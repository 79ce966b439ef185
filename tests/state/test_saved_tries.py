"""However much changes, every earlier state has the proofs that it had then."""

from itertools import groupby, islice

import pytest

from quarkparsec.errors import PrunedHistory
from quarkparsec.state import saved_tries
from quarkparsec.state.history import changes_bytes
from quarkparsec.state.proof import prove
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import GENERATION, OLD_NODE, SAVED_ROOT, SAVED_TRIES
from quarkparsec.trie.forest import DELTA
from tests.state.opening import working_on
from tests.state.random_shard import TWINS, Shard, saved_forms, saved_rows
from tests.state.words import OTHER_KEY, slot


@pytest.fixture
def short_periods(monkeypatch):
    monkeypatch.setattr(saved_tries, "PERIOD_BYTES", 1_000)
    monkeypatch.setattr(saved_tries, "LARGE_EPOCH_BYTES", 1_000)
    monkeypatch.setattr(saved_tries, "GENERATION_BYTES", 640)
    monkeypatch.setattr("quarkparsec.state.proof.PROOF_CHANGES_BYTES_MAX", 1_000)


@pytest.mark.slow
@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize("seed", range(6))
def test_every_state_is_proved_through_restarts_aborts_and_rewinds(seed):
    shard = Shard(seed)
    events = [shard.commit] * 12 + [shard.restart, shard.abort, shard.rewind]
    for event in shard.dice.choices(events, k=50):
        event()
    assert len(saved_rows(shard.store, SAVED_ROOT)) > 2
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs


@pytest.mark.slow
@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize("seed", range(4))
def test_deltas_lead_back_through_many_periods_restarts_and_rewinds(seed):
    shard = Shard(seed, words=600)
    events = [shard.commit] * 12 + [shard.restart, shard.abort, shard.rewind]
    for event in shard.dice.choices(events, k=60):
        event()
    forms = saved_forms(shard.store)
    assert sum(form[0] == DELTA for form in forms) > 50
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs


@pytest.mark.usefixtures("short_periods")
def test_deltas_can_begin_after_whole_copies():
    shard = Shard(0, words=600)
    for shard.makes_deltas in (False, True):
        for _ in range(6):
            shard.commit(8)
        forms = saved_forms(shard.store)
        assert any(form[0] == DELTA for form in forms) == shard.makes_deltas
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs


@pytest.mark.usefixtures("short_periods")
def test_large_epochs_are_packed_and_deltas_lead_through_both_layouts(monkeypatch):
    monkeypatch.setattr(saved_tries, "GENERATION_BYTES", 10**9)
    shard = Shard(0, words=600)
    first = read_head(shard.store)
    for changes in (40, 3, 40, 40, 8, 1, 40, 3, 8):
        before = set(saved_rows(shard.store, GENERATION))
        shard.commit(changes)
        new = set(saved_rows(shard.store, GENERATION)) - before
        assert {saved_tries.is_bucket_key(key) for key, _ in new} == {changes == 40}
    assert len(saved_forms(shard.store)) > len(saved_rows(shard.store, GENERATION))
    layouts = [saved_tries.is_bucket_key(key) for key, _ in saved_rows(shard.store, GENERATION)]
    assert max(len([*run]) for _, run in groupby(layouts)) < len(layouts) // 5, "they are mixed"
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs
    shard.store.write(shard.state.rewind(first), sync=False)
    assert not any(saved_rows(shard.store, table) for table in SAVED_TRIES)


def generations(shard):
    return sorted({key[1:9] for key, _ in saved_rows(shard.store, GENERATION)})


@pytest.mark.usefixtures("short_periods")
def test_generations_can_begin_after_copies_without_any_and_a_rewind_deletes_both():
    shard = Shard(0, words=600)
    first = read_head(shard.store)
    for shard.has_generations in (False, True):
        for _ in range(10):
            shard.commit(8)
        assert saved_rows(shard.store, OLD_NODE)
        assert (len(generations(shard)) > 2) == shard.has_generations
    assert {then: shard.proofs_at(then) for then in shard.proofs} == shard.proofs
    shard.store.write(shard.state.rewind(first), sync=False)
    assert not any(saved_rows(shard.store, table) for table in SAVED_TRIES)


@pytest.mark.usefixtures("short_periods")
def test_new_copies_never_sort_among_those_of_an_ended_generation():
    shard = Shard(0, words=600)
    for _ in range(20):
        ended = [
            row
            for row in saved_rows(shard.store, GENERATION)
            if row[0][1:9] < generations(shard)[-1]
        ]
        shard.commit(8)
        assert saved_rows(shard.store, GENERATION)[: len(ended)] == ended
    assert len(generations(shard)) > 4


@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize(("spare_bytes", "count"), [(0, 2), (1, 1)])
@pytest.mark.parametrize(("changes", "factor"), [(40, 1), (1, 8)])
def test_a_generation_ends_once_it_is_full_and_later_on_a_calm_chain(
    changes, factor, spare_bytes, count, monkeypatch
):
    (shard := Shard(0)).commit(40)
    size_bytes = sum(map(len, saved_forms(shard.store)))
    monkeypatch.setattr(saved_tries, "GENERATION_BYTES", (size_bytes + spare_bytes) / factor)
    shard.commit(changes)
    assert len(generations(shard)) == count


@pytest.mark.usefixtures("short_periods")
def test_restarts_and_rewinds_begin_no_generation(monkeypatch):
    monkeypatch.setattr(saved_tries, "GENERATION_BYTES", 10**9)
    (shard := Shard(0)).commit(40)
    for _ in range(3):
        shard.restart()
        shard.commit(40)
        then = read_head(shard.store)
        shard.commit(40)
        shard.store.write(shard.state.rewind(then), sync=False)
        shard.state.rewound()
    assert len(generations(shard)) == 1


def test_a_shard_saves_nothing_until_it_has_changed_more_than_a_period():
    shard = Shard(0)
    while changes_bytes(shard.store, 0, None, 10**9) <= saved_tries.PERIOD_BYTES:
        assert not any(saved_rows(shard.store, table) for table in SAVED_TRIES)
        shard.commit(8)
    assert len(saved_rows(shard.store, SAVED_ROOT)) == 1


def test_the_proof_of_a_small_block_before_large_ones_searches_for_few_nodes(monkeypatch):
    shard, searched = Shard(0, words=3_000), []
    unused = map(slot, range(100, 3_100))

    def commit(words):
        working = working_on(shard.state)
        working.journal.begin_transaction(OTHER_KEY)
        for key in words:
            working.journal.set_storage(TWINS[0], key, 2 + shard.state.head)
        working.journal.end_transaction()
        sealed = shard.state.seal(
            working, shard.state.head + 1, makes_deltas=True, has_generations=True
        )
        shard.store.write(sealed.batch, sync=False)
        shard.state.commit(sealed)
        return read_head(shard.store)

    small = [commit(islice(unused, 50)) for _ in range(40)]
    commit(map(slot, range(100, 3_100)))
    find = saved_tries.SavedNodes.find_replaced
    monkeypatch.setattr(
        saved_tries.SavedNodes, "find_replaced", lambda *given: searched.append(1) or find(*given)
    )
    for then in small[::7]:
        searched.clear()
        prove(shard.store, TWINS[0], [slot(100)], then)
        assert 0 < len(searched) < 400


@pytest.mark.usefixtures("short_periods")
def test_the_root_is_copied_once_in_a_period():
    shard = Shard(0)
    for _ in range(60):
        shard.commit(1)
    top_nodes = {proofs[0].nodes[0] for proofs in shard.proofs.values()}
    copies = [node for _, node in saved_rows(shard.store, GENERATION) if node in top_nodes]
    assert len(copies) == len(saved_rows(shard.store, SAVED_ROOT)) < 10


@pytest.mark.usefixtures("short_periods")
def test_a_rewind_deletes_what_later_epochs_have_saved():
    shard = Shard(0)
    first = read_head(shard.store)
    for _ in range(20):
        shard.commit()
    shard.store.write(shard.state.rewind(first), sync=False)
    assert not any(saved_rows(shard.store, table) for table in SAVED_TRIES)


@pytest.mark.usefixtures("short_periods")
def test_missing_nodes_make_a_proof_unavailable_and_are_no_damage():
    shard = Shard(0)
    for _ in range(4):
        shard.commit(40)
    shard.store.write({key: None for key, _ in saved_rows(shard.store, GENERATION)}, sync=False)
    with pytest.raises(PrunedHistory, match="no longer available"):
        shard.proofs_at(min(shard.proofs))
