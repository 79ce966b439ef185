"""Whichever call fails, every committed block is true, no transaction is lost, and the fault is announced."""

from collections import defaultdict
from random import Random

import pytest

from quarkparsec.ordering.program import NoEffect
from quarkparsec.runners.evm import runner
from quarkparsec.shard import machine
from quarkparsec.shard.blocks import replay
from quarkparsec.shard.events import BlockCommitted, RoundFailed
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import Taker
from quarkparsec.shard.lanes.quarantine import ALWAYS_FAILS
from quarkparsec.state.missing import Missing
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.working_state import WorkingState
from tests.plants import Symptom, expect
from tests.serializability.violation import Violation
from tests.settings import amount
from tests.simulation.contracts import words
from tests.simulation.lockstep.injection import (
    Injector,
    calls_in,
    check_chain,
    follow,
    new_cluster,
    plays,
    produce,
)
from tests.simulation.lockstep.scenes import Clients, user
from tests.simulation.scenery import ledger_of, relay_of

SAMPLE = amount("INJECTIONS", 50, gate=12)
"""For each play and role. None has more than 10,000 calls."""


def sample(calls, random):
    """Numbers of calls. Every function has its turn before any has a second one, however rarely it is called."""
    numbers, counts, ranks = list(range(1, len(calls) + 1)), defaultdict(int), {}
    random.shuffle(numbers)
    for number in numbers:
        counts[calls[number - 1]] += 1
        ranks[number] = counts[calls[number - 1]], random.random()
    return sorted(numbers, key=ranks.get)[:SAMPLE]


@pytest.mark.parametrize("role", [produce, follow])
@pytest.mark.parametrize("play", plays())
def test_a_sample_of_calls_may_fail(play, role):
    for number in sample(calls_in(role, play), Random(play)):
        role(play, injector := Injector(number))
        assert injector.has_failed


@pytest.mark.parametrize(
    ("play", "role", "functions"),
    [
        (
            "payments",
            produce,
            {"Taker.take_all", "TransferLane.step", "seal_block", "ShardState.commit"},
        ),
        ("ordinary ones", produce, {"Batches.run", "HostRunner.run_batch"}),
        ("ordinary ones", follow, {"Batches.run", "HostRunner.run_batch"}),
        ("a batch", produce, {"Batcher.advance", "Decider.decide", "WorkingState.take_back"}),
        (
            "a turn",
            produce,
            {"LockEscalation.advance", "EscalatedRun._wait_for", "FetchingLoan.extend"},
        ),
        ("rows", produce, {"Runtime.run", "WorkingState.credit_row"}),
        (
            "a batch",
            follow,
            {
                "divide_legs",
                "finish_import",
                "GivenEntries.recover_next",
                "find_result_error",
                "ShardState.commit",
            },
        ),
    ],
)
def test_the_plays_reach_every_stage(play, role, functions):
    assert functions <= {each.co_qualname for each in calls_in(role, play)}


@pytest.mark.parametrize("role", [produce, follow])
def test_every_call_from_lua_may_fail(role):
    calls = enumerate(calls_in(role, "rows"), 1)
    numbers = [number for number, code in calls if code.co_qualname.startswith("Bridge.")]
    assert numbers
    for number in numbers:
        role("rows", Injector(number))


def test_a_fault_in_a_preview_is_logged_and_costs_no_block():
    names = [code.co_qualname for code in calls_in(follow, "a turn")]
    number = names.index("_divide", names.index("divide_preview")) + 1
    follow("a turn", injector := Injector(number))
    assert injector.calls[-1].co_qualname == "_divide"


# --- planted bugs


def _swallow_errors(monkeypatch):
    take = Taker._take

    def swallowing(*arguments):
        try:
            return take(*arguments)
        except MemoryError, RecursionError, KeyError:
            return NoEffect("it has failed")

    monkeypatch.setattr(Taker, "_take", swallowing)


def _trust_the_journal(monkeypatch):
    monkeypatch.setattr(runner, "_must_end_run", lambda _: False)


def _forget_the_stand_ins(monkeypatch):
    fault = runner.Fault

    def forgetting(*fields):
        monkeypatch.setattr(Missing, "__bool__", lambda _: monkeypatch.undo() or False)
        return fault(*fields)

    monkeypatch.setattr(runner, "Fault", forgetting)


def _blame_the_block(monkeypatch):
    monkeypatch.setattr(replay, "ExecutionFault", replay.InvalidBlock)


def _keep_quiet(monkeypatch):
    monkeypatch.setattr(machine, "RoundFailed", lambda *_: None)


FALSE_BLOCK = "an honest producer signs a false block"

PLANTS = {
    _swallow_errors: (produce, "payments", "BlockDraft.include", f"{FALSE_BLOCK}|no liveness"),
    _trust_the_journal: (produce, "a batch", "_set_field", FALSE_BLOCK),
    _forget_the_stand_ins: (
        produce,
        "a creation",
        "gas_after_refund|World.rollback|_deploy",
        FALSE_BLOCK,
    ),
    _blame_the_block: (follow, "payments", "BlockDraft.include", "own fault becomes evidence"),
    _keep_quiet: (produce, "payments", "seal_block", r"the log has \[\]"),
}


@pytest.mark.parametrize("plant", PLANTS)
def test_a_planted_bug_is_found(monkeypatch, plant):
    role, play, functions, words = PLANTS[plant]
    calls = enumerate(calls_in(role, play), 1)
    numbers = [number for number, code in calls if code.co_qualname in functions.split("|")]
    for number in numbers:
        role(play, Injector(number))

    def run(number):
        plant(monkeypatch)
        try:
            role(play, Injector(number))
        finally:
            monkeypatch.undo()

    expect(Symptom(words), run, numbers)


# --- a transaction that always raises


def _crowd(clients):
    """Ordinary transactions of all lanes."""
    people = [user(shard_id, index) for shard_id in (2, 3) for index in range(3)]
    payments = [clients.pay(each, other.recipient) for each in people for other in people[2:4]]
    return [*payments, clients.call(user(2), relay_of(1), words(ledger_of(0), 0, 0))]


POISONS = {
    "lane 1": lambda it: it.call(user(0), ledger_of(0), words(0)),
    "a batch": lambda it: it.call(user(0), relay_of(1), words(ledger_of(0), 0)),
    "a turn": lambda it: it.in_turn(user(0), relay_of(1), words(ledger_of(0), 0)),
    "lane 3": lambda it: it.pay(user(0), user(1).recipient),
}


def _fail_to_include(monkeypatch, raws):
    include = BlockDraft.include

    def failing(draft, transaction, *rest):
        if transaction.raw in raws:
            raise MemoryError
        include(draft, transaction, *rest)

    monkeypatch.setattr(BlockDraft, "include", failing)


def _fail_to_seal(monkeypatch, raws):
    seal = machine.seal_block

    def failing(state, work, *rest):
        if raws & {each.raw for each in work.draft.entries}:
            raise MemoryError
        return seal(state, work, *rest)

    monkeypatch.setattr(machine, "seal_block", failing)


def dropped(producer):
    return dict(it for each in producer.of_kind(BlockCommitted) for it in each.invalid)


@pytest.mark.parametrize("fail", [_fail_to_include, _fail_to_seal])
@pytest.mark.parametrize("where", [*zip(POISONS), ("lane 1", "a batch")], ids=" and ".join)
def test_transactions_that_always_raise_are_dropped_and_stop_no_shard(monkeypatch, where, fail):
    producer, crowd = new_cluster(), _crowd(Clients())
    poisons = [POISONS[where[0]](Clients())]
    if where[1:]:
        poisons.append(Clients().call(user(1), relay_of(1), words(ledger_of(0), 0)))
    fail(monkeypatch, {each.transaction.raw for each in poisons})
    producer.send([*crowd[:5], *poisons, *crowd[5:]])
    assert producer.stops == []
    assert dropped(producer) == {each.transaction.hash: ALWAYS_FAILS for each in poisons}
    assert len(producer.faults) <= 8 * len(poisons)
    check_chain(producer, crowd)


def test_a_transaction_that_always_raises_in_the_evm_fails_no_round(monkeypatch):
    producer, crowd, poison = (new_cluster(), _crowd(Clients()), POISONS["lane 1"](Clients()))
    run = runner._run

    def failing(world, transaction, *rest):
        result = run(world, transaction, *rest)
        return result if transaction.raw != poison.transaction.raw else 1 / 0

    monkeypatch.setattr(runner, "_run", failing)
    producer.send([poison, *crowd])
    assert producer.stops == producer.of_kind(RoundFailed) == []
    assert list(dropped(producer)) == [poison.transaction.hash]
    assert {type(each) for each in producer.faults} == {ZeroDivisionError}
    check_chain(producer, crowd)


def test_a_shard_that_can_seal_nothing_stops_and_drops_nothing(monkeypatch):
    producer = new_cluster()
    monkeypatch.setattr(machine, "seal_block", lambda *_: 1 / 0)
    with pytest.raises(Violation, match="no liveness"):
        producer.send(plays()["lane 1"])
    assert {type(each) for each in producer.stops} == {ZeroDivisionError}
    assert producer.of_kind(BlockCommitted) == []


# --- a transaction that always raises in another shard

VICTIM = b"\xbd" * 16 + (1).to_bytes(4, "big")
"""An account in shard 1."""
FOREIGN_POISONS = {
    "a credit": (WorkingState, "credit", lambda it: it.pay(user(0), VICTIM)),
    "a write set": (
        WorkingState,
        "take_back",
        lambda it: it.call(user(0), ledger_of(0), words(VICTIM, 1)),
    ),
    "a loan": (ShardReader, "lend", lambda it: it.call(user(0), ledger_of(0), words(VICTIM, 1))),
    "a write set of a turn": (
        WorkingState,
        "take_back",
        lambda it: it.in_turn(user(0), ledger_of(0), words(VICTIM, 1)),
    ),
}


def _fail_on_the_victim(monkeypatch, owner, name):
    method = getattr(owner, name)

    def failing(self, first, *rest, **named):
        if first.recipient == VICTIM:
            raise MemoryError
        return method(self, first, *rest, **named)

    monkeypatch.setattr(owner, name, failing)


@pytest.mark.parametrize(
    "others", [0, 1, 99], ids=["alone", "beside one of the failing shard", "in a crowd"]
)
@pytest.mark.parametrize("kind", FOREIGN_POISONS)
def test_a_transaction_that_always_raises_in_another_shard_is_dropped_and_no_other(
    monkeypatch, kind, others
):
    owner, name, write = FOREIGN_POISONS[kind]
    producer, poison = new_cluster(), write(Clients())
    crowd = [Clients().pay(user(1), user(1, 1).recipient), *_crowd(Clients())][:others]
    _fail_on_the_victim(monkeypatch, owner, name)
    producer.send([poison, *crowd])
    assert producer.stops == []
    assert dropped(producer) == {poison.transaction.hash: ALWAYS_FAILS}
    check_chain(producer, crowd)


def test_a_payment_to_a_shard_that_can_seal_nothing_is_not_dropped(monkeypatch):
    producer, seal = new_cluster(), machine.seal_block
    monkeypatch.setattr(
        machine, "seal_block", lambda state, *rest: 1 / 0 if state.shard_id else seal(state, *rest)
    )
    with pytest.raises(Violation, match="no liveness"):
        producer.send([Clients().pay(user(0), VICTIM)])
    assert {type(each) for each in producer.stops} == {ZeroDivisionError}
    assert dropped(producer) == {}
