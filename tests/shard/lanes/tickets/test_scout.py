"""A busy factory costs few batches, and one run for each call if its addresses follow from a formula."""

from collections import Counter
from random import Random

import pytest

from quarkparsec.chain.creation import create2_preimage
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.shard.candidate import REPEATED_MISSES
from quarkparsec.shard.lanes.block_time import LATER_LANE_TIME_MS
from quarkparsec.shard.lanes.predictor import STUDY_RUNS, function_of
from quarkparsec.shard.lanes.tickets import scout
from quarkparsec.shard.lanes.tickets.batcher import SLICE_MS, Batcher
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.shard.lanes.tickets.factories import Factory
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.types import LockType, ShardKey
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, Need
from tests.runners.assembler import assemble
from tests.shard.four_shards import CHAIN, contract_at, number_of, sign
from tests.shard.lanes.tickets.deciding import (
    CREATING,
    FROM,
    OLDER,
    OTHER_SHARD,
    Shard,
    submitted,
)
from tests.shard.lanes.tickets.scenes import CROWD, crowded, statuses
from tests.simulation.contracts import labelled, words

FACTORY, TREASURY = contract_at(1), contract_at(2)
GAS = 300_000
CALLERS = [wallet for shard_id in (0, 2, 3) for wallet in CROWD[shard_id][:12]]
"""None is in the factory's shard, so every call takes a ticket."""

_ARGUMENT = "4 CALLDATALOAD"
_PARENT = assemble("0 0 0 CREATE")
"""Init code that creates a contract itself."""


def factory(program: str) -> bytes:
    """Code that fails unless `program` leaves the address of a new contract."""
    return labelled(f"{program} @done JUMPI 0 0 REVERT :done")


BY_FORMULA = {
    "its nonce": "0 0 0 CREATE",
    "its nonce, twice": "0 0 0 CREATE POP 0 0 0 CREATE",
    "an argument": f"{_ARGUMENT} 0 0 0 CREATE2",
    "the caller and an argument": f"CALLER 0 MSTORE {_ARGUMENT} 32 MSTORE 64 0 SHA3 0 0 0 CREATE2",
    "long data": "CALLDATASIZE 0 0 CALLDATACOPY CALLDATASIZE 0 SHA3 0 0 0 CREATE2",
    "a constructor's argument": f"{_ARGUMENT} 1000 MSTORE 0 1032 0 0 CREATE2",
    "a counter that it advances first": "0 SLOAD 1 ADD DUP1 0 SSTORE 0 0 0 CREATE2",
    "a counter that it advances last": "0 SLOAD 0 0 0 CREATE2 0 SLOAD 1 ADD 0 SSTORE",
    "a child's nonce": (
        f"{int.from_bytes(_PARENT)} 0 MSTORE {_ARGUMENT} {len(_PARENT)} {32 - len(_PARENT)} 0 CREATE2"
    ),
    "its nonce, with a fee": f"0 0 0 0 1 {number_of(TREASURY)} GAS CALL POP 0 0 0 CREATE",
}
BY_RUN = {
    "a product": f"{_ARGUMENT} 3 MUL 0 0 0 CREATE2",
    "a chain of hashes": "0 SLOAD 0 MSTORE 32 0 SHA3 DUP1 0 SSTORE 0 0 0 CREATE2",
}
FACTORIES = BY_FORMULA | BY_RUN


@pytest.fixture
def work(monkeypatch):
    """Counts the runs under tickets, the scout's runs and studies, and the batches."""
    counts = Counter()

    def count(name, owner, method):
        real = getattr(owner, method)
        monkeypatch.setattr(owner, method, lambda *each: counts.update([name]) or real(*each))

    count("runs", Decider, "_run")
    count("scouted", scout._ScratchJournal, "run")
    count("studies", scout.Scout, "_study")
    count("batches", Batcher, "_lock")
    return counts


def chain_with(programs, *, at_home=False):
    shards = crowded(
        {at: factory(program) for at, program in programs.items()} | {TREASURY: b"\0"}
    )
    shards.chain = shards.chain._replace(children_at_home=at_home)
    return shards


def calls_of(shards, random, targets=(FACTORY,), callers=CALLERS):
    def call(wallet):
        data = b"make" + words(*[random.getrandbits(255) for _ in range(10)])
        nonce = shards.nonce(wallet.recipient)
        return sign(wallet, nonce, random.choice(targets), data=data, gas_limit=GAS)

    return [*map(call, callers)]


def cost_of(shards, calls, work):
    work.clear()
    assert statuses(shards, calls) == [1] * len(calls)
    return work


@pytest.mark.parametrize("at_home", [False, True])
@pytest.mark.parametrize("name", FACTORIES)
def test_a_busy_factory_needs_no_batch_for_each_call(work, name, at_home):
    shards, random = chain_with({FACTORY: FACTORIES[name]}, at_home=at_home), Random(1)
    first = cost_of(shards, calls_of(shards, random), work)
    assert first["batches"] <= 5
    assert first["runs"] <= 2 * len(CALLERS)
    cost_of(shards, calls_of(shards, random), work)
    later = cost_of(shards, calls_of(shards, random), work)
    assert later["batches"] <= 3
    assert later["runs"] == len(CALLERS)
    assert later["scouted"] - later["studies"] == (len(CALLERS) if name in BY_RUN else 0)


@pytest.mark.parametrize("seed", range(6))
def test_any_mixture_of_factories_soon_runs_each_call_about_once(work, seed):
    random = Random(seed)
    names = random.sample(sorted(FACTORIES), 3)
    programs = {contract_at(1, 1 + index): FACTORIES[name] for index, name in enumerate(names)}
    shards, runs = chain_with(programs, at_home=bool(seed % 2)), []
    for _ in range(5):
        callers = random.sample(CALLERS, random.randint(len(CALLERS) // 2, len(CALLERS)))
        calls = calls_of(shards, random, [*programs], callers)
        runs.append(cost_of(shards, calls, work)["runs"] / len(calls))
    assert max(runs[1:]) <= 1.25


def test_a_formula_that_fails_is_replaced_by_runs_after_few_misses(work):
    switched = f"{_ARGUMENT} SELFBALANCE 1 AND 2 MUL 1 ADD MUL 0 0 0 CREATE2"
    program = f"CALLVALUE @done JUMPI {switched}"
    shards, random = chain_with({FACTORY: program}), Random(1)
    for _ in range(3):
        cost_of(shards, calls_of(shards, random), work)
    assert not work["scouted"]
    switch = sign(CROWD[1][0], 0, FACTORY, value=1)
    assert statuses(shards, [switch]) == [1]
    cost = cost_of(shards, calls_of(shards, random), work)
    assert len(CALLERS) < cost["runs"] <= 1.5 * len(CALLERS)
    assert cost_of(shards, calls_of(shards, random), work)["runs"] == len(CALLERS)


def test_a_function_that_stops_creating_is_soon_scouted_no_more(work):
    program = f"SELFBALANCE 1 AND @done JUMPI {BY_RUN['a product']}"
    shards, random = chain_with({FACTORY: program}), Random(1)
    assert cost_of(shards, calls_of(shards, random), work)["scouted"] > STUDY_RUNS
    assert statuses(shards, [sign(CROWD[1][0], 0, FACTORY, value=1)]) == [1]
    scouted = [cost_of(shards, calls_of(shards, random), work)["scouted"] for _ in range(2)]
    assert scouted == [STUDY_RUNS, 0]


@pytest.mark.parametrize("beyond", [0, 1])
def test_a_pattern_keeps_no_more_than_the_bytes_of_one_init_code(work, beyond):
    size = CHAIN.permissions.initcode_size_limit - len(create2_preimage(FACTORY, 0, b"")) + beyond
    shards, random = chain_with({FACTORY: f"{_ARGUMENT} {size} 0 0 CREATE2"}), Random(1)
    for _ in range(3):
        cost_of(shards, calls_of(shards, random), work)
    assert work["scouted"] - work["studies"] == beyond * len(CALLERS)


def test_shards_that_take_turns_at_a_factory_run_no_call_on_its_old_nonce(work):
    shards, random = chain_with({FACTORY: BY_FORMULA["its nonce"]}, at_home=True), Random(1)

    def cost_in(shard_id):
        calls = calls_of(shards, random, callers=CROWD[shard_id][:24])
        pinned = [shards.candidate(call).pinned(call.origin_key) for call in calls]
        work.clear()
        settled = shards.run(*pinned)
        assert {done.shard_id for call in calls for done in settled.places(call)} == {shard_id}
        assert all(map(settled.places, calls))
        return work["runs"]

    assert [cost_in(shard_id) for shard_id in (0, 2) * 3][-2:] == [24, 24]


# --- one executing shard


class ScoutingShard(Shard):
    """A shard that knows a factory, and whose lenders don't answer. Each of the scout's runs takes `run_ms`."""

    def __init__(self, work, run_ms=0.0):
        super().__init__()
        self.time.renew()
        self.unanswered = (lanes.TryLock, lanes.Prepare)
        self.factory, self._work, self._run_ms = Factory(credit=1), work, run_ms
        task = Task(0, submitted(CREATING), CHAIN.chain_id)
        self.caches.factories.put(function_of(task.transaction), self.factory)

    def call(self, count, **fields):
        calls = [submitted(CREATING, nonce=each, gas_limit=GAS, **fields) for each in range(count)]
        self.job((FROM, lanes.Submit(1, tuple(calls))))

    def job(self, *items):
        before = self._work["scouted"]
        watch = Stopwatch(lambda: self._run_ms * (self._work["scouted"] - before), lambda: 0)
        with self.time.job(watch):
            self.step(*items)


@pytest.mark.parametrize(
    ("calls", "misses", "scouted"),
    [(1, 0, 0), (2, 0, 2), (2, REPEATED_MISSES - 1, 2), (2, REPEATED_MISSES, 0)],
)
def test_no_run_is_spent_on_a_lone_call_or_on_one_that_keeps_missing(work, calls, misses, scouted):
    ScoutingShard(work).call(calls, misses=misses)
    assert (work["scouted"], work["batches"]) == (scouted, 1)


@pytest.mark.parametrize(
    ("calls", "studies"),
    [(STUDY_RUNS - 1, 0), (STUDY_RUNS, 1), (2 * STUDY_RUNS - 1, 1), (2 * STUDY_RUNS, 2)],
)
def test_a_call_is_studied_each_time_that_the_unpredicted_runs_have_doubled(work, calls, studies):
    ScoutingShard(work).call(calls)
    assert work["studies"] == studies


def test_the_scout_pauses_like_a_batch_and_leaves_the_draft_alone(work):
    shard = ScoutingShard(work, SLICE_MS)
    nonce = shard.draft.state.shard.row(CREATING).nonce
    shard.call(3)
    assert (shard.lane.is_paused, work["scouted"], work["batches"]) == (True, 1, 0)
    shard.job()
    assert (shard.lane.is_paused, work["scouted"], work["batches"]) == (False, 3, 1)
    assert shard.draft.state.shard.row(CREATING).nonce == nonce
    assert not shard.draft.state.changes()


@pytest.mark.parametrize(("more_ms", "scouted"), [(0, 6), (0.01, 5)])
def test_a_batch_ends_where_the_scout_has_used_a_quarter_of_the_time(work, more_ms, scouted):
    shard = ScoutingShard(work, LATER_LANE_TIME_MS / 4 / 5 + more_ms)
    shard.call(10)
    while shard.lane.is_paused:
        shard.job()
    assert work["scouted"] == len(shard.lane._batcher._batch.calls) == scouted


def test_the_scout_reads_nothing_while_an_escalation_holds_the_shard(work):
    shard = ScoutingShard(work, SLICE_MS)
    shard.call(3)
    whole = Need(WHOLE_SHARD_KEY, ShardKey(0), LockType.WRITE)
    shard.job((OTHER_SHARD, lanes.TryLock(OLDER, 1, (whole,))))
    assert shard.sent(lanes.Locked, OTHER_SHARD)
    assert (work["scouted"], work["batches"]) == (1, 1)
