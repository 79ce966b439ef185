"""The supervisor assigns executors at once, and lets the lowest fingerprints run first."""

from random import Random
from typing import Any

import pytest

from quarkparsec.ordering.messages import (
    Ended,
    ExecuteTransaction,
    ExecutionSummary,
    ExecutorFinished,
    ExecutorPIDAssigned,
    KVSRead,
    KVSReadRequest,
    KVSWrite,
    SpawnExecutor,
    Strand,
    Writing,
)
from quarkparsec.ordering.program import Label, Miss, NoEffect, Outcome, Success
from quarkparsec.ordering.supervisor import Supervisor
from tests.ordering.any_order import RIGHT, verdict
from tests.ordering.places import at, candidate

A = b"a"
READ_A = Label(eager={A}, will={A})


def increment(_: Any, known: Any) -> Outcome:
    return Success({A: known[A] + 1}, "done")


def spawn(*places: int, after: int | None = None) -> SpawnExecutor:
    return SpawnExecutor(tuple(map(at, places)), None if after is None else at(after))


def execute(n: int, label: Label = READ_A) -> ExecuteTransaction:
    return ExecuteTransaction(((at(n), Strand((candidate(n, label),), label)),))


def read(n: int, value: int = 0) -> KVSRead:
    return KVSRead(((at(n), {A: value}),))


def written(replies: list[Any]) -> list[int]:
    return [
        writing.fingerprint.n
        for reply in replies
        if isinstance(reply, KVSWrite)
        for writing in reply.writings
    ]


def test_r5_every_transaction_gets_a_new_executor_at_once() -> None:
    supervisor: Any = Supervisor(increment)
    (first,) = supervisor.step(spawn(0, 1))
    (second,) = supervisor.step(spawn(2, after=1))
    assigned = [*first.executors, *second.executors]
    assert [fingerprint for fingerprint, _ in assigned] == [at(0), at(1), at(2)]
    assert len({number for _, number in assigned}) == 3
    assert supervisor.step(spawn(0, 1)) == [ExecutorPIDAssigned(first.executors)]


def test_a_transaction_runs_once_even_if_messages_are_repeated() -> None:
    supervisor: Any = Supervisor(increment)
    first: list[Any] = [spawn(0), execute(0), execute(0)]
    for message in first:
        supervisor.step(message)
    assert written(supervisor.step(read(0))) == [0]
    for message in [*first, read(0)]:
        assert written(supervisor.step(message)) == []


@pytest.mark.parametrize("seed", range(20))
def test_messages_for_an_executor_may_arrive_before_it_is_spawned(seed: int) -> None:
    supervisor: Any = Supervisor(increment)
    messages: list[Any] = [spawn(0), spawn(1, after=0), execute(0), execute(1), read(0), read(1)]
    Random(seed).shuffle(messages)
    done = [n for message in messages for n in written(supervisor.step(message))]
    assert done == [0, 1]


def test_r5_a_pool_of_one_runs_in_fingerprint_order() -> None:
    supervisor: Any = Supervisor(increment)
    supervisor.step(spawn(0, 1, 2))
    for n in (2, 1, 0):
        supervisor.step(execute(n))
    assert written(supervisor.step(read(2))) == []
    assert written(supervisor.step(read(0))) == [0]
    assert written(supervisor.step(read(1))) == [1, 2]


def test_r5_a_larger_pool_runs_the_lowest_fingerprints_without_a_gap() -> None:
    supervisor: Any = Supervisor(increment, pool=2)
    supervisor.step(spawn(1, 2, after=0))
    for n in (1, 2, 3):
        supervisor.step(execute(n))
        supervisor.step(read(n))
    assert written(supervisor.step(execute(0))) == []
    assert written(supervisor.step(spawn(0))) == [1, 2]
    assert written(supervisor.step(read(0))) == [0]


def test_writes_are_sent_before_reports() -> None:
    supervisor: Any = Supervisor(lambda *_: Success({}))
    supervisor.step(spawn(0))
    replies = supervisor.step(execute(0, Label(lazy={b"z"}, may={A})))
    kinds = [type(reply) for reply in replies]
    assert kinds == [KVSReadRequest, KVSWrite, ExecutorFinished, ExecutionSummary]


@pytest.mark.parametrize("ending", [NoEffect("no"), Miss(Label())], ids=["failure", "miss"])
def test_r14_r15_a_failed_transaction_resolves_its_markers_and_writes_nothing(ending: Any) -> None:
    supervisor: Any = Supervisor(lambda *_: ending)
    supervisor.step(spawn(0))
    (write, _, summary) = supervisor.step(execute(0, Label(will={A})))
    assert write == KVSWrite((Writing(at(0), {}, True),))
    assert summary.ended[0].endings == (ending,)


def test_a_failure_of_one_program_does_not_stop_the_others() -> None:
    def program(one: Any, _: Any) -> Outcome:
        return Success({}) if one.executable else NoEffect("it fails")

    supervisor: Any = Supervisor(program)
    supervisor.step(spawn(0, 1))
    executions = (
        (at(0), Strand((candidate(0, executable=False),), Label())),
        (at(1), Strand((candidate(1, executable=True),), Label())),
    )
    assert written(supervisor.step(ExecuteTransaction(executions))) == [0, 1]


def test_a_summary_has_the_reads_writes_and_result() -> None:
    supervisor: Any = Supervisor(increment)
    supervisor.step(spawn(0))
    supervisor.step(execute(0))
    *_, summary = supervisor.step(read(0, 7))
    assert summary.ended == (Ended(at(0), (Success({A: 8}, "done"),), {A: 7}),)


@pytest.mark.parametrize("crash", range(9))
def test_a_crashed_supervisor_repeats_its_writes_when_messages_are_replayed(crash: int) -> None:
    messages: list[Any] = [spawn(0, 1), execute(1), read(0), execute(0), read(1, 1)]
    told: list[Any] = []
    said: list[Any] = []
    supervisor: Any = Supervisor(increment)
    for number, message in enumerate(messages):
        if number == crash:
            supervisor = Supervisor(increment)
            said += [reply for each in told for reply in supervisor.step(each)]
        told.append(message)
        said += supervisor.step(message)
    said_again: dict[Any, Writing] = {}
    for reply in said:
        for writing in reply.writings if isinstance(reply, KVSWrite) else ():
            assert said_again.setdefault(writing.fingerprint, writing) == writing
    assert list(said_again.values()) == [
        Writing(at(0), {A: 1}, False),
        Writing(at(1), {A: 2}, False),
    ]


class CrashesOnce(Supervisor):
    """Loses its memory at one message, then gets all earlier messages again."""

    at_message = 0

    def __init__(self, program: Any, pool: int) -> None:
        super().__init__(program, pool)
        self.program = program
        self.pool = pool
        self.told: list[Any] = []

    def step(self, message: Any) -> list[Any]:
        self.told.append(message)
        if len(self.told) != self.at_message:
            return super().step(message)
        told = self.told
        self.__init__(self.program, self.pool)  # type: ignore[misc]
        self.told = told
        return [reply for each in told for reply in super(CrashesOnce, self).step(each)]


@pytest.mark.slow
@pytest.mark.parametrize("at_message", range(1, 41))
def test_every_transaction_has_one_effect_wherever_the_supervisor_crashes(
    at_message: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(CrashesOnce, "at_message", at_message)
    kinds = RIGHT._replace(supervisor=CrashesOnce)
    for seed in range(8):
        assert verdict(seed, kinds) == "ok", f"seed {seed}"
