"""Planted bugs that make valid transactions fail or starve."""

from functools import partial
from typing import Any, Final
from unittest.mock import patch

from quarkparsec.root.schedule import Pace
from quarkparsec.runners.trial import ABANDONED_RUNS_MAX, Trial
from quarkparsec.shard import candidate
from quarkparsec.shard.candidate import Kind
from quarkparsec.shard.lanes.tickets import decider
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.shard.lanes.tickets.task import Task
from tests.simulation.sabotage_lanes import Patch


def _gives_up(self: Decider, task: Task, loan: Any) -> Any:
    """Lets a transaction fail and pay, instead of running it in its turn."""
    if task.kind is not Kind.IN_TURN:
        return _RUN(self, task, loan)
    trial = Trial(ABANDONED_RUNS_MAX * task.submitted.gas_limit)
    with patch.object(decider, "run_in_leg", partial(_RUN_IN_LEG, trial=trial)):
        return _RUN(self, task, loan)


def _keeps_no_gas(self: Pace, *arguments: Any) -> Any:
    return _SLOW_WORK(self, *arguments)._replace(turn_gas=0)


_RUN, _RUN_IN_LEG, _SLOW_WORK = Decider._run, decider.run_in_leg, Pace.slow_work

TURN_PATCHES: Final = {
    "gives up instead of taking a turn": Patch(Decider, "_run", _gives_up),
    "drops whatever a batch doesn't finish": Patch(candidate, "SETBACKS_MAX", 0),
    "gives no turns": Patch(Pace, "_next_turn", lambda *_: None),
    "keeps no gas for a turn": Patch(Pace, "slow_work", _keeps_no_gas),
}
