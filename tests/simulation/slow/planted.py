"""Planted bugs that make valid transactions fail or starve, each with its symptom and a seed that shows it soon."""

from __future__ import annotations

from functools import partial
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from quarkparsec.root.schedule import Pace
from quarkparsec.runners.trial import ABANDONED_RUNS_MAX, Trial
from quarkparsec.shard.candidate import Kind
from quarkparsec.shard.lanes.tickets import decider, submitter
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.shard.lanes.tickets.task import Task
from tests.plants import Symptom
from tests.simulation.sabotage_lanes import Patch

STARVES: Final = Symptom("a transaction starves")


class Planted(NamedTuple):
    patch: Patch
    symptom: Symptom
    first_seed: int = 0


def _gives_up(self: Decider, task: Task, loan: Any) -> Any:
    """Lets a transaction fail and pay, instead of running it in its turn."""
    if task.kind is not Kind.IN_TURN:
        return _RUN(self, task, loan)
    trial = Trial(ABANDONED_RUNS_MAX * task.submitted.gas_limit)
    with patch.object(decider, "run_in_call", partial(_RUN_CALL, trial=trial)):
        return _RUN(self, task, loan)


def _keeps_no_gas(self: Pace, *arguments: Any) -> Any:
    return _SLOW_WORK(self, *arguments)._replace(turn_gas=0)


_RUN, _RUN_CALL, _SLOW_WORK = Decider._run, decider.run_in_call, Pace.slow_work

PLANTED: Final = {
    "gives up instead of taking a turn": Planted(
        Patch(Decider, "_run", _gives_up), Symptom("a transaction is given up")
    ),
    "drops whatever a batch doesn't finish": Planted(
        Patch(submitter, "SETBACKS_MAX", 0), Symptom("a valid transaction is dropped")
    ),
    "gives no turns": Planted(Patch(Pace, "_next_turn", lambda *_: None), STARVES, 2),
    "keeps no gas for a turn": Planted(Patch(Pace, "slow_work", _keeps_no_gas), STARVES, 178),
}
