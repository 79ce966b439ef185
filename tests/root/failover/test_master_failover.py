"""Whoever may lead has everything that was ever committed, whatever happened to disks, and to etcd."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.root.failover.master_failover import (
    BeginLog,
    CatchUp,
    CopyChain,
    Lead,
    Step,
    Wait,
    check_alone,
)
from quarkparsec.root.root_log import COPYING, position_batch
from quarkparsec.root.store import RootStore, tickets_batch
from tests.root.log_in_memory import LogInMemory, MasterInMemory


def begun() -> tuple[LogInMemory, list[MasterInMemory]]:
    """Three masters of a new chain, the first of which has begun the log."""
    log, masters = LogInMemory(), [MasterInMemory(is_first=number == 0) for number in range(3)]
    step = masters[0].follow(log)
    assert isinstance(step, BeginLog)
    masters[0].begin(log, step)
    return log, masters


def test_only_the_first_master_begins_a_log() -> None:
    assert isinstance(MasterInMemory(is_first=False).follow(LogInMemory()), Wait)
    assert isinstance(MasterInMemory(is_first=True).follow(LogInMemory()), BeginLog)


def test_the_other_masters_of_a_new_chain_join_without_copying_anything() -> None:
    log, masters = begun()
    masters[0].lead(log, tickets_batch(5))
    assert masters[1].follow(log) == Lead()
    assert RootStore(masters[1].store).tickets_bound() == 5


def test_a_master_that_was_interrupted_when_it_began_the_log_finds_its_place() -> None:
    log, masters = begun()
    masters[0].store.write(position_batch(None), sync=True)
    assert masters[0].follow(log) == Lead()


def test_nobody_begins_a_second_log_when_etcd_has_lost_the_first() -> None:
    _, masters = begun()
    with pytest.raises(Corrupt, match=r"has lost the log .* log refill"):
        masters[0].follow(LogInMemory())


def test_nobody_follows_an_older_log_than_its_own() -> None:
    log, masters = begun()
    backup = dict(log.keys)
    masters[0].lead(log, tickets_batch(5))
    log.keys = backup
    with pytest.raises(Corrupt, match="older log"):
        masters[0].follow(log)


def test_a_database_from_another_past_is_copied_anew() -> None:
    log, masters = begun()
    backup = dict(log.keys)
    masters[0].lead(log, tickets_batch(5))
    log.keys = backup
    masters[1].follow(log)
    masters[1].lead(log, tickets_batch(6))
    assert masters[0].follow(log) == CopyChain()
    masters[1].lead(log, tickets_batch(7))
    assert isinstance(masters[0].follow(log), CatchUp), "the next entry doesn't fit"


def test_a_partly_copied_database_never_leads() -> None:
    log, masters = begun()
    masters[0].store.write(position_batch(COPYING), sync=True)
    assert isinstance(masters[0].follow(log), CatchUp)
    with pytest.raises(Corrupt):
        masters[0].follow(LogInMemory())


def test_a_single_master_needs_a_database_that_is_in_no_log() -> None:
    _, masters = begun()
    with pytest.raises(Rejected, match="log leave"):
        check_alone(masters[0].store)
    check_alone(masters[1].store)


def test_only_the_master_that_left_a_log_can_begin_the_next_one() -> None:
    log, masters = begun()
    masters[1].follow(log)
    log.left_by = "master-0"
    masters[0].store.write(position_batch(None), sync=True)
    assert isinstance(masters[1].follow(log), Wait)
    masters[0].store.write(tickets_batch(9), sync=True)
    step = masters[0].follow(log)
    assert isinstance(step, BeginLog)
    masters[0].begin(log, step)
    assert isinstance(masters[1].follow(log), CatchUp), "it has to copy what happened meanwhile"


EVENTS = st.tuples(
    st.sampled_from(["write", "write", "follow", "lose disk", "forget entries", "elect"]),
    st.integers(0, 2),
)


@given(st.lists(EVENTS, max_size=40))
def test_whoever_leads_has_everything_that_was_committed(events: list[tuple[str, int]]) -> None:
    log, masters = begun()
    leading, written = masters[0], 0
    for what, number in events:
        master = masters[number]
        if what == "write":
            written += 1
            leading.lead(log, tickets_batch(written))
        elif what == "lose disk" and master is not leading:
            master.empty()
        elif what == "forget entries":
            log.forget(written + 2 - number)
        elif what in ("follow", "elect") and master is not leading:
            step: Step = master.follow(log)
            if not isinstance(step, Lead):
                assert isinstance(step, CopyChain | CatchUp)
                master.copy(leading)
                assert master.follow(log) == Lead()
            assert RootStore(master.store).tickets_bound() == written
            leading = master if what == "elect" else leading
