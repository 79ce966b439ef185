"""Abandoned runs of a transaction, and what they cost.

A run is *abandoned* if it turns out that it needs an entry of another shard, or that it touches more than its label
says. All its effects are undone, and the transaction runs again. That costs its sender nothing: gas is what it is on
Ethereum. A run that is undone because another ticket holds what it touches doesn't count here. Otherwise the callers
of a popular contract would pay for one another.

But a contract whose every run needs something new could keep a shard busy. So a transaction whose abandoned runs used
several times its gas limit is *given up*: it is included in a block as failed, without another run, and pays for all
its gas. The same happens if a run takes longer than a transaction may, or if it crashes the runner. The block records
the abandoned gas, so a replay, which has no clock, comes to the same result.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Gas

ABANDONED_RUNS_MAX: Final = 8
"""Abandoned runs of a transaction, if each uses all its gas. There may be more of shorter ones. An innocent one
uses at most five before its dry run (shard/lanes/decider.py)."""

OutOfTime = Callable[[], bool]
"""Whether a run has used up its time."""


class Trial(NamedTuple):
    """One run of a transaction."""

    abandoned_gas: Gas = Gas(0)
    """Gas that earlier, abandoned runs used."""
    out_of_time: OutOfTime | None = None
    """None means that only gas limits the run."""


FIRST_TRIAL: Final = Trial()


def is_given_up(transaction: Transaction, abandoned_gas: int) -> bool:
    """Whether the abandoned runs used so much gas that the transaction isn't run again."""
    return abandoned_gas >= ABANDONED_RUNS_MAX * transaction.gas_limit


def gas_to_give_up(transaction: Transaction) -> Gas:
    """The abandoned gas from which on a transaction is given up."""
    return Gas(ABANDONED_RUNS_MAX * transaction.gas_limit)
