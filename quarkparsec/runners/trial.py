"""What a run of a transaction depends on, apart from the state and the block. In a new block, nothing.

A run is *abandoned* if it turns out that it needs an entry of another shard, or that it touches more than its label
says. All its effects are undone, and the transaction runs again. That costs its sender nothing.

Before revision 1 of the rules, a transaction was *given up* if its abandoned runs had used eight times its gas limit,
or if a run took too long. It failed without a run, and paid for all its gas. Such blocks record the abandoned gas, so
that a replay comes to the same result.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from quarkparsec.chain.rules import ONLY_GAS_DECIDES, ChainRules, revision_of
from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Gas

ABANDONED_RUNS_MAX: Final = 8
"""In blocks before revision 1, a transaction was given up once its abandoned runs had used this many times its gas
limit."""

OutOfTime = Callable[[], bool]
"""Whether a run has used up its time."""


class Trial(NamedTuple):
    """The parameters of one run of a transaction."""

    abandoned_gas: Gas = Gas(0)
    """When an old block is replayed: the gas of the transaction's abandoned runs, as the block records it."""
    out_of_time: OutOfTime | None = None
    """The time limit of a trace. In a block, only gas limits the run."""
    hashed: dict[int, bytes] | None = None
    """A dict that collects the inputs that the run hashes, by their hashes (`prediction`)."""


FIRST_TRIAL: Final = Trial()


def is_given_up(transaction: Transaction, abandoned_gas: int) -> bool:
    """Return whether `transaction` fails without running, because its earlier, undone runs have used `abandoned_gas`.
    That only happens in blocks before revision 1."""
    return abandoned_gas >= ABANDONED_RUNS_MAX * transaction.gas_limit


def find_abandoned_gas_error(abandoned_gas: int, rules: ChainRules | None) -> str | None:
    """Return why a block with `rules` can't have an entry with `abandoned_gas`, or None if it can."""
    if abandoned_gas and revision_of(rules) >= ONLY_GAS_DECIDES:
        return f"was given up or has abandoned gas, which revision {ONLY_GAS_DECIDES} of the rules forbids"
    return None
