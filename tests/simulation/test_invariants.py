"""Each numbered rule of the machines stops a planted bug by itself, before any checker sees the damage."""

import pytest

from quarkparsec.broker import lock_table
from quarkparsec.broker.lock_table import LockTable
from quarkparsec.broker.ticket_states import TicketState
from quarkparsec.errors import InvariantBroken
from quarkparsec.primitives.effects import JobDone, Persisted
from quarkparsec.root import machine as root
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import AwaitingLane
from quarkparsec.shard import machine as shard
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.shard_chain import ShardChain
from quarkparsec.shard.states import Building, Storing
from quarkparsec.types import LockType
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.lanes import Prepare, TryLock
from tests.plants import SEEDS
from tests.simulation.scenarios import epochs, splits

pytestmark = pytest.mark.quick(promise="all shards commit a block, or none does")

KEY = bytes(20)


def stops(rule, scenario=epochs.one_shard_is_slow_to_seal):
    for seed in SEEDS:
        with pytest.raises(InvariantBroken, match=rule):
            scenario.play(seed)


def test_a_shard_that_opens_a_round_of_another_term_stops(monkeypatch):
    def forgets_its_term(self, *arguments):
        self._term = 0
        return begin(self, *arguments)

    begin = ShardMachine._run
    monkeypatch.setattr(ShardMachine, "_run", forgets_its_term)
    stops("shard rule 1")


def test_a_shard_that_reports_a_block_before_it_is_durable_stops(monkeypatch):
    def hasty(self, building, event):
        after = ShardMachine._make_durable(self, building, event)
        if isinstance(after, Storing):
            self._effects.send(after.record.to_message(self.shard_id))
        return after

    monkeypatch.setitem(shard.TRANSITIONS[JobDone], Building, hasty)
    stops("shard rule 2")


def test_a_shard_that_commits_by_itself_stops(monkeypatch):
    def commits(self, storing, _):
        return self._commit(self.root_head, (self.root_head.root_hash,), storing.built)

    monkeypatch.setitem(shard.TRANSITIONS[Persisted], Storing, commits)
    stops("shard rule 3")


def test_a_shard_that_empties_its_pool_for_a_round_stops(monkeypatch):
    def takes_all(self, event, pool, quarantine):
        open_round = begin(self, event, pool, quarantine)
        for item in list(pool):
            pool.drop(item.candidate.transaction.hash)
        return open_round

    begin = ShardChain.begin
    monkeypatch.setattr(ShardChain, "begin", takes_all)
    stops("shard rule 4")


def test_a_shard_that_goes_on_without_its_other_half_stops(monkeypatch):
    monkeypatch.setattr(ShardMachine, "_split", ShardMachine._be_at_the_head)
    stops("shard rule 5", splits.an_idle_cluster_splits)


def test_a_master_that_commits_before_its_write_is_durable_stops(monkeypatch):
    def hasty(self, block, **options):
        self._head = block
        return write(self, block, **options)

    write = RootMachine._write
    monkeypatch.setattr(RootMachine, "_write", hasty)
    stops("root rule 1")


def test_a_master_that_seals_before_all_have_answered_stops(monkeypatch):
    def impatient(self, now):
        return self._seal(now) if now.ended else go_on(self, now)

    go_on = RootMachine._go_on
    monkeypatch.setattr(RootMachine, "_go_on", impatient)
    stops("root rule 2", epochs.one_shard_is_slow_to_end_its_lane)


def test_a_master_that_welcomes_a_shard_in_doubt_stops(monkeypatch):
    monkeypatch.setattr(root, "is_undecided", lambda *_: False)
    stops("root rule 3", epochs.a_shard_comes_back_while_its_block_is_in_doubt)


def test_a_master_that_counts_late_answers_stops(monkeypatch):
    def credulous(self, now, event):
        if event.shard_id in now.plan.participants:
            now.ended.pop(event.shard_id, None)
            now.ended[event.shard_id] = event
        return self._go_on(now)

    monkeypatch.setitem(root.TRANSITIONS[wire.LaneEnded], AwaitingLane, credulous)
    stops("root rule 5", epochs.an_answer_of_the_last_epoch_comes_again)


def ask(table, *tickets):
    for ticket in tickets:
        table.apply(TryLock(ticket, 1, (Need(KEY, 0, LockType.WRITE),)))


def test_a_lock_table_that_admits_two_writers_stops(monkeypatch):
    monkeypatch.setattr(lock_table._Lock, "admits", lambda *_: True)
    with pytest.raises(InvariantBroken, match="lock rule 1"):
        ask(LockTable(), 1, 2)


def test_a_lock_table_whose_queue_is_not_by_age_stops(monkeypatch):
    monkeypatch.setattr(lock_table, "insort", list.append)
    with pytest.raises(InvariantBroken, match="lock rule 2"):
        ask(LockTable(), 2, 3, 1)


def test_a_lock_table_that_lets_the_younger_wound_stops(monkeypatch):
    monkeypatch.setattr(LockTable, "foresee", lambda *_: lock_table.Verdict.PROCEED)
    table = LockTable()
    ask(table, 1)
    with pytest.raises(InvariantBroken, match="lock rule 3"):
        table.judge(2, {KEY: LockType.WRITE})


def test_a_lock_table_that_prepares_a_waiting_ticket_stops(monkeypatch):
    monkeypatch.setattr(LockTable, "_is_barred", lambda *_: False)
    table = LockTable()
    ask(table, 1, 2)
    assert table.tickets()[2] is TicketState.BEGUN
    with pytest.raises(InvariantBroken, match="lock rule 4"):
        table.apply(Prepare(2, 1))
