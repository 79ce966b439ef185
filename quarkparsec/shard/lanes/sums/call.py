"""The record of one call that runs by sums: its prediction, its runs so far, and its state."""

from enum import IntEnum, auto
from typing import Final

from msgspec import Struct, field

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.patterns.pattern import Pattern
from quarkparsec.runners.patterns.word_runner import WordRun
from quarkparsec.shard.candidate import HEAVY_GAS_MIN, Kind, kind_of
from quarkparsec.shard.txpool.debts import DEBT_MS_MIN, PAID_RUNS, cost_ms, paid_run_ms
from quarkparsec.state.word_table import MASKS
from quarkparsec.wire.load import UNKNOWN_GROUP
from quarkparsec.wire.sums import Fate


class State(IntEnum):
    """Where a call stands in its leg. The docstring of `leg` has the transitions."""

    SKIPPED = auto()
    UNFUNDED = auto()
    WAITING = auto()
    EXECUTED = auto()
    # A call in one of the following states has left the leg for good.
    LATER = auto()
    RETURNED = auto()
    UNSETTLED = auto()
    BARRED = auto()


_FATES: Final = {
    State.SKIPPED: Fate.LATER,
    State.UNFUNDED: Fate.RETURNED,  # the ticket's run gives the sender the reason
    State.WAITING: Fate.RETURNED,
    State.EXECUTED: Fate.EXECUTED,
    State.LATER: Fate.LATER,
    State.RETURNED: Fate.RETURNED,
    State.UNSETTLED: Fate.UNSETTLED,
    State.BARRED: Fate.BARRED,
}
"""What a leg reports to the source about a call that ends in each state."""


class Call(Struct, gc=False):
    """A call that runs by sums. Its source and its leg each have such a record, or share one in the same shard."""

    # --- set by the source
    transaction: Transaction
    gas: int
    """The gas that the call will probably use."""
    tip_class: int
    """The tip, rounded on a logarithmic scale."""
    group: int
    """The number of the call's group, or one of the negative constants in `wire.load`."""
    pattern: Pattern | None = None
    """A leg replaces this with the pattern that its own shard knows."""
    is_debtor: bool = False
    fate: Fate = Fate.LATER
    """What the leg has reported in the end."""

    # --- set by the leg
    state: State = State.SKIPPED
    promised: dict[bytes, int] = field(default_factory=dict)
    """The amounts that the call is predicted to add, by key. They stand in for a run while it is WAITING."""
    is_mispredicted: bool = False
    """Whether the call's pattern is missing, has lacked something, or may have another contract's conflict keys."""
    run: WordRun | None = None
    """The last run, unless that has turned out useless or the call has left."""

    # --- about all runs in the leg
    runs: int = 0
    sure_runs: int = 0
    """The runs that have used no guessed word."""
    changes: int = 0
    """The runs that have added other amounts than the one before, apart from those that `Leg._run` expects to."""
    spent_ms: float = 0
    """The time of all runs, and of the unpaid exchanges that the call has caused."""
    runs_ms: float = 0
    """The time of all runs alone."""
    runs_gas: int = 0

    # --- about the last run, even if `run` has been dropped
    has_guessed: bool = False
    """Whether it has used a guessed word."""
    has_changed: bool = False
    """Whether it has added other amounts than the one before."""
    was_barred: bool = False
    """Whether it was barred. A guess may be to blame for that once."""
    took_ms: float = 0
    last_gas: int = 0

    @property
    def has_left(self) -> bool:
        """Whether the call has left its leg, and so will never run there again."""
        return self.state >= State.LATER

    @property
    def lacks_group(self) -> bool:
        """Whether the call has conflict keys, but its source didn't know that and so didn't group it. It would have
        to run again after each earlier leg.
        """
        return self.group == UNKNOWN_GROUP and bool(self.pattern and self.pattern.conflict_names)

    @property
    def has_succeeded(self) -> bool:
        return bool(self.run and self.run.done and self.run.done.status)

    @property
    def outcome(self) -> tuple[Fate, int]:
        """The call's fate for its source, with the gas used if it was executed, and otherwise its runs on guesses."""
        done = self.run.done if self.run and self.state is State.EXECUTED else None
        return _FATES[self.state], done.gas_used if done else self.runs - self.sure_runs

    @property
    def cost_us(self) -> int:
        """The time that the call has cost without paying; negative if its fee covers more.

        A call isn't charged if it has left its leg for a reason that says nothing about it. A slow run on
        guesses does: a crowd of those uses up the leg's time before any counts as unsettled.
        """
        if self.state is State.EXECUTED:
            paid_ms = paid_run_ms(self.took_ms, self.last_gas, self.runs_ms, self.runs_gas)
            # Earlier calls have caused the further runs on true words, so those count only if they took longer.
            excused_ms = max(0, self.sure_runs - 1) * paid_ms
            return int(1_000 * cost_ms(self.spent_ms - excused_ms, paid_ms))
        is_to_blame = self.state in (State.UNSETTLED, State.BARRED)
        is_charged = is_to_blame or (self.is_slow and self.has_guessed)
        return int(1_000 * self.spent_ms) if is_charged else 0

    @property
    def needs_exchange(self) -> bool:
        """Whether the call's last run has found new keys or other amounts, and so needs another exchange."""
        return self.has_guessed or self.has_changed

    @property
    def has_used_paid_runs(self) -> bool:
        """Whether the call has run as often as a fee covers. A debtor's call that has begun gets those runs, too.
        Otherwise an honest debtor whose calls need two runs could never show that it costs nothing.
        """
        return self.runs >= PAID_RUNS

    @property
    def runs_unpaid(self) -> bool:
        """Whether the call's undone runs count against the leg's time for unpaid runs."""
        return self.is_debtor or self.runs > PAID_RUNS

    @property
    def is_unsettled(self) -> bool:
        """Whether the call still needs another exchange after the runs that a fee covers, or after two slow ones."""
        return self.needs_exchange and (
            self.has_used_paid_runs or (self.is_slow and self.runs > 1)
        )

    @property
    def is_slow(self) -> bool:
        """Whether the last run would make a debtor, and not just because the host is slow: the call is heavy, or that
        run has used half as much gas. A few such runs fill a leg's time.
        """
        is_large = kind_of(self.transaction) is Kind.HEAVY or 2 * self.last_gas >= HEAVY_GAS_MIN
        return is_large and self.took_ms >= DEBT_MS_MIN

    def is_as_promised(self, run: WordRun) -> bool:
        """Return whether `run` has added the amounts that were predicted for the call, ignoring the sender's account,
        which pays the fee.
        """
        promised, keys = self.promised, run.added.keys() - {self.transaction.sender}
        return all(promised.get(key, 0) & MASKS[len(key)] == run.added[key] for key in keys)

    def note_run(self, run: WordRun, took_ms: float, *, is_sure: bool) -> None:
        """Make `run` the call's last one. `is_sure`: it has used no guessed word."""
        before, sender = self.run, self.transaction.sender
        # The sender's account doesn't count: its fee changes with the gas that a run uses.
        self.has_changed = bool(self.runs) and (
            before is None
            or any(key != sender for key, _ in before.added.items() ^ run.added.items())
        )
        self.run, self.runs, self.sure_runs = run, self.runs + 1, self.sure_runs + is_sure
        self.last_gas = run.done.gas_used if run.done else self.transaction.gas_limit
        self.took_ms, self.spent_ms = took_ms, self.spent_ms + took_ms
        self.runs_ms, self.runs_gas = self.runs_ms + took_ms, self.runs_gas + self.last_gas
        self.has_guessed, self.is_mispredicted = not is_sure, self.is_mispredicted or not is_sure
