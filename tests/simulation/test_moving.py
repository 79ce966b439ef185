"""Each process crashes at each of its steps while a shard moves or a slave is drained. The move happens completely or
not at all."""

from collections.abc import Callable, Set
from random import Random
from typing import Any, Final

import pytest

from quarkparsec.replication.moves import arrival, mover
from quarkparsec.replication.moves.mover import Mover
from quarkparsec.replication.moves.states import SlaveDown, WritingTopology
from quarkparsec.root.topology import Move
from quarkparsec.types import ShardId
from quarkparsec.wire.moves import MoveStage
from tests import plants
from tests.settings import setting
from tests.simulation.moving.facts import MASTER, SLAVES, Wrong
from tests.simulation.moving.world import Crash, World

IS_DEEP: Final = setting("SIMULATION_SEEDS") is not None
SEEDS: Final = range(100 if IS_DEEP else 6)
PAIRS: Final = 20_000 if IS_DEEP else 1_000
"""Runs in which two processes crash."""


def move(it: Mover) -> list[Any]:
    return it.begin(0, Move(ShardId(2), "slave-1"))


def drain(it: Mover) -> list[Any]:
    return it.dismiss(0, "slave-0")


ASKED: Final[dict[str, Callable[[Mover], list[Any]]]] = {"move": move, "drain": drain}


def run(seed: int, asked: str, crashes: Set[Crash] = frozenset()) -> World:
    world = World(seed, crashes)
    world.run(ASKED[asked])
    return world


def crashes_of(seed: int, asked: str) -> list[Crash]:
    """Every process at every step from the request to the end of a run without faults."""
    world = World(seed)
    world.settle()
    first = world.steps + 1
    world.run(ASKED[asked])
    steps = range(first, world.steps + 1)
    return [Crash(step, name) for step in steps for name in (MASTER, *SLAVES)]


@pytest.mark.parametrize("seed", SEEDS)
def test_without_a_crash_a_shard_moves(seed: int) -> None:
    world = run(seed, "move")
    assert world.master.disk.topology.holder(ShardId(2)) == "slave-1"
    assert [status.stage for status in world.master.mover.statuses] == [MoveStage.DONE]


@pytest.mark.parametrize("seed", SEEDS)
def test_without_a_crash_a_drained_slave_leaves_the_topology(seed: int) -> None:
    world = run(seed, "drain")
    assert world.master.disk.topology.slave("slave-0") is None
    assert len(world.master.mover.statuses) == 2


@pytest.mark.parametrize("asked", ASKED)
@pytest.mark.parametrize("seed", SEEDS)
def test_no_shard_is_lost_wherever_a_process_crashes(seed: int, asked: str) -> None:
    for crash in crashes_of(seed, asked):
        run(seed, asked, {crash})


@pytest.mark.parametrize("asked", ASKED)
def test_no_shard_is_lost_wherever_two_processes_crash(asked: str) -> None:
    chance = Random(1)
    for seed in range(PAIRS):
        run(seed, asked, set(chance.sample(crashes_of(seed % 10, asked), 2)))


def is_found() -> bool:
    """Whether, with every seed, some crash exposes the bug."""
    return all(
        any(_is_wrong(seed, crash) for crash in crashes_of(seed, "move")) for seed in plants.SEEDS
    )


def _is_wrong(seed: int, crash: Crash) -> bool:
    try:
        run(seed, "move", {crash})
    except Wrong:
        return True
    return False


def test_a_target_that_discards_a_complete_copy_is_found(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    usual = arrival.Arrival._next

    def discarding(self, now, event):
        is_alone = isinstance(event, arrival.MasterDown)
        return self._discard(now) if is_alone else usual(self, now, event)

    monkeypatch.setattr(arrival.Arrival, "_next", discarding)
    assert is_found()


def test_a_target_that_reports_its_arrival_only_once_is_found(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    usual = arrival.Arrival._next

    def silent(self, now, event):
        return now if isinstance(event, arrival.MasterUp) else usual(self, now, event)

    monkeypatch.setattr(arrival.Arrival, "_next", silent)
    assert is_found()


def test_a_master_that_cancels_a_move_while_writing_the_topology_is_found(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(
        mover.TRANSITIONS,
        SlaveDown,
        _also(mover.TRANSITIONS[SlaveDown], WritingTopology),
    )
    assert is_found()


def _also(moves: Any, state: type) -> Any:
    """Allow the same move in one more state."""
    return {**moves, state: next(iter(moves.values()))}
