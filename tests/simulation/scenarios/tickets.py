"""Scenarios of lane 2.

A ledger takes (payee, amount, fail, watched), and a relay (target, arguments …): see `contracts`. Of the first
tickets of two shards, that of the lower shard is older.
"""

from functools import partial

from quarkparsec.types import home_key, shard_of
from quarkparsec.wire.epoch import Seal
from quarkparsec.wire.lanes import (
    CommitTicket,
    Locked,
    Prepare,
    Prepared,
    Submit,
    TicketCommitted,
    TryLock,
    Wounded,
)
from tests.simulation.scenarios.scene import Scene, scenario
from tests.simulation.scenery import factory_of, ledger_of, relay_of


@scenario(shards=4)
def a_call_borrows_a_contract(scene):
    scene.call(scene.user(0), relay_of(1), ledger_of(2), 0)
    scene.settle()
    scene.until_seen(CommitTicket, scene.shards[2])


@scenario(shards=4)
def a_call_reads_a_word_that_only_another_senders_call_has_needed(scene):
    """The executing shard has a stale copy of the word, and the prediction locks the rest of the ledger."""
    first, second = scene.user(0), scene.user(0, 1)
    for user, watched in ((first, first), (second, 0), (second, second)):
        scene.call(user, relay_of(1), ledger_of(2), 0, 0, 0, watched)
        scene.settle()


@scenario(shards=4)
def a_sender_calls_two_shards_in_one_epoch(scene):
    calls = [scene.call(scene.user(0), ledger_of(shard), 0) for shard in (2, 2, 2, 1)]
    scene.settle()
    assert len({scene.checker.committed[each.hash] for each in calls}) == 1


@scenario(shards=4, stage=partial(Scene, shuffle="none"))
def a_miss_divides_a_batch(scene):
    """The last call reads the balance that the first one has changed."""
    first = scene.user(0)
    scene.call(first, ledger_of(1), 0)
    scene.call(scene.user(0, 1), relay_of(1), ledger_of(2), 0)
    scene.call(scene.user(0, 2), ledger_of(1), 0, 0, 0, first)
    scene.settle()
    commit = scene.until_seen(CommitTicket, scene.shards[0])
    assert sum(bool(each.returned) for each in commit.by_calls) == 2


# --- lost, late and repeated messages


@scenario(shards=2)
def the_answer_to_a_commit_is_lost(scene):
    committed = scene.hold(TicketCommitted)
    scene.call(scene.user(0), ledger_of(1), 0)
    committed.until_caught().drop()


@scenario(shards=4)
def a_submission_comes_twice_and_its_commit_is_lost(scene):
    locked, commit = scene.hold(Locked), scene.hold(CommitTicket, scene.shards[2])
    scene.call(scene.user(0), ledger_of(1), scene.user(2), 1)
    locked.until_caught()
    scene.repeat(Submit)
    locked.release()
    commit.until_caught().drop()


@scenario(shards=4)
def one_of_two_lenders_is_slow_to_grant(scene):
    locked = scene.hold(Locked, source=2)
    scene.call(scene.user(0), relay_of(1), ledger_of(2), 0)
    locked.until_caught()
    scene.wait(100)
    locked.release()


# --- tickets that meet


def lend(scene, lender, borrower, rival, calls):
    """Let the rival shard get its call while the borrower's commit is on its way to the lender. Returns that commit.

    `calls` sends the calls of both. It does so twice, so that the first attempts predict every lock.
    """
    calls()
    scene.settle()
    scene.forget()
    commit = scene.hold(CommitTicket, scene.shards[lender], source=borrower)
    submit = scene.hold(Submit, scene.shards[rival])
    calls()
    commit.until_caught()
    submit.until_caught().release()
    return commit


@scenario(shards=4)
def a_shard_runs_a_contract_that_it_has_lent(scene):
    def calls():
        scene.call(scene.user(0), relay_of(1), ledger_of(2), 0)
        scene.call(scene.user(3), ledger_of(2), 0, 0, 0, scene.user(3))

    commit = lend(scene, 2, borrower=1, rival=2, calls=calls)
    scene.until_seen(Prepared, scene.shards[2])
    scene.wait(20)
    commit.release()


@scenario(shards=4)
def an_older_ticket_wants_what_a_prepared_one_holds(scene):
    def calls():
        scene.call(scene.user(0), relay_of(3), ledger_of(2), 0)
        scene.call(scene.user(0, 1), relay_of(1), ledger_of(2), 0)

    commit = lend(scene, 2, borrower=3, rival=1, calls=calls)
    prepare = scene.hold(Prepare, scene.shards[2], source=1)
    scene.until_seen(TryLock, scene.shards[2], source=1)
    scene.wait(20)
    commit.release()
    scene.wait(20)
    prepare.release()


@scenario(shards=4)
def two_tickets_pay_an_account_that_both_have_locked_for_reading(scene):
    payee, executors = scene.user(2), (1, 3)
    for shard in executors:
        scene.call(scene.user(0, shard // 2), ledger_of(shard), 0, 0, 0, payee)
    scene.settle()
    prepared = scene.hold(Prepared, source=2)
    for shard in executors:
        scene.call(scene.user(0, shard // 2), ledger_of(shard), payee, 1, 0, payee)
    prepared.until_caught(2).release()


@scenario(shards=4)
def a_call_changes_what_an_earlier_batch_has_only_read(scene):
    writer, submit = scene.user(2), scene.hold(Submit, scene.shards[1])
    for _ in range(3):
        scene.call(scene.user(0), ledger_of(3), 0, 0, 0, writer)
    scene.call(writer, ledger_of(1), 0)
    scene.until_seen(TicketCommitted, source=2)
    submit.until_caught().release()


@scenario(shards=2)
def two_prepared_tickets_need_each_others_senders(scene):
    prepared = scene.hold(Prepared)
    for shard in (0, 1):
        scene.call(scene.user(shard), ledger_of(1 - shard), 0, 0, 0, scene.user(1 - shard))
    prepared.until_caught(2).release()


@scenario(shards=4)
def a_ticket_is_wounded_while_it_prepares(scene):
    victim = scene.user(2)
    prepare = scene.hold(Prepare, scene.shards[2], source=3, attempt=2)
    submit = scene.hold(Submit, scene.shards[1])
    scene.call(scene.user(0), ledger_of(3), victim, 1, value=1)
    scene.call(victim, ledger_of(1), 0)
    prepare.until_caught()
    submit.until_caught().release()
    scene.until_seen(Wounded, scene.shards[3])
    prepare.release()


# --- contracts away from the homes of their addresses


@scenario(shards=4)
def a_factory_in_another_shard_creates_contracts(scene):
    for salt in range(4):
        scene.call(scene.user(0), factory_of(1), salt)
    scene.until(lambda: scene.checker.acknowledged, "the first creation")
    created = scene.checker.roots[-1].summaries[1].created
    assert any(shard_of(home_key(each.recipient), 4) > 1 for each in created)


@scenario(shards=4)
def a_contract_is_created_away_from_home_and_called(scene):
    contract = scene.deploy(scene.user(0), home=1)
    scene.settle()
    scene.call(scene.user(2), relay_of(3), contract, 0)


@scenario(shards=2)
def the_round_of_a_creation_is_aborted(scene):
    seal = scene.hold(Seal)
    scene.deploy(scene.user(0), home=1)
    scene.until_seen(TicketCommitted, source=1)
    seal.until_caught(2).drop()
    scene.restart(scene.master)
