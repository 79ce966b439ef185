"""A call in a leg of sums: its prediction, its runs so far, and its fate."""

from msgspec import Struct

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.patterns.pattern import Pattern
from quarkparsec.runners.patterns.word_runner import WordRun
from quarkparsec.shard.candidate import HEAVY_GAS_MIN, Kind, kind_of
from quarkparsec.shard.txpool.debts import DEBT_MS_MIN, PAID_RUNS, cost_ms
from quarkparsec.state.word_table import MASKS
from quarkparsec.wire.load import UNKNOWN_GROUP
from quarkparsec.wire.sums import Fate


class Call(Struct, gc=False):
    """A call in a leg of sums, with its prediction and its last run."""

    transaction: Transaction
    gas: int
    """The gas that the call will probably use."""
    tip_class: int
    group: int
    pattern: Pattern | None = None
    fate: Fate = Fate.LATER
    promised: dict[bytes, int] | None = None
    """The amounts that the call is predicted to add, by key, which are used while it is pending. None once it has
    left the leg."""
    run: WordRun | None = None
    runs: int = 0
    sure_runs: int = 0
    """The runs that have used no guessed word."""
    changes: int = 0
    is_debtor: bool = False
    spent_ms: float = 0
    """The time of all runs, and of the late exchanges that the call has caused."""
    has_guessed: bool = False
    """Whether the last run has used a guessed word."""
    has_changed: bool = False
    """Whether the last run has added other amounts than the one before."""
    was_barred: bool = False
    """Whether the last run was barred. A guess may be to blame for that once."""
    has_missed: bool = False
    """Whether the call's pattern is missing, has lacked something, or may have another contract's conflict keys."""
    took_ms: float = 0
    last_gas: int = 0
    """The gas that the last run has used."""

    @property
    def is_stray(self) -> bool:
        """Whether the call has conflict keys, but its source didn't know that and so didn't group it. It would have
        to wait for each earlier leg.
        """
        return self.group == UNKNOWN_GROUP and bool(self.pattern and self.pattern.conflict_names)

    @property
    def has_succeeded(self) -> bool:
        return bool(self.run and self.run.done and self.run.done.status)

    @property
    def outcome(self) -> tuple[Fate, int]:
        """The call's fate for its source, with the gas used if it was executed, and otherwise its runs on guesses."""
        done = self.run.done if self.run and self.fate is Fate.EXECUTED else None
        return self.fate, done.gas_used if done else self.runs - self.sure_runs

    @property
    def cost_us(self) -> int:
        """The time that the call has cost without paying; negative if its fee covers more.

        A call isn't charged if it has left its leg for a reason that says nothing about it. A slow run on
        guesses does: a crowd of those uses up the leg's time before any counts as unsettled.
        """
        if self.fate is Fate.EXECUTED:
            # Earlier calls have caused the further runs on true words, so those count only if they took longer.
            excused_ms = max(0, self.sure_runs - 1) * self.took_ms
            return int(1_000 * cost_ms(self.spent_ms - excused_ms, self.took_ms))
        is_charged = self.fate >= Fate.UNSETTLED or (self.is_slow and self.has_guessed)
        return int(1_000 * self.spent_ms) if is_charged else 0

    @property
    def is_restless(self) -> bool:
        """Whether the call's last run has found new keys or other amounts, and so needs another exchange."""
        return self.has_guessed or self.has_changed

    @property
    def has_used_paid_runs(self) -> bool:
        """Whether the call has run as often as a fee covers. A debtor's call that has begun gets those runs, too.
        Otherwise an honest debtor whose calls need two runs could never show that it costs nothing.
        """
        return self.runs >= PAID_RUNS

    @property
    def is_unsettled(self) -> bool:
        """Whether the call still needs another exchange after the runs that a fee covers, or after two slow ones."""
        return self.is_restless and (self.has_used_paid_runs or (self.is_slow and self.runs > 1))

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
        promised, keys = self.promised or {}, run.added.keys() - {self.transaction.sender}
        return all(promised.get(key, 0) & MASKS[len(key)] == run.added[key] for key in keys)

    def note_run(self, run: WordRun, took_ms: float, *, is_sure: bool) -> None:
        """Make `run` the call's last one. `is_sure`: it has used no guessed word."""
        before, sender = self.run, self.transaction.sender
        self.has_changed = bool(self.runs) and (
            before is None
            or any(key != sender for key, _ in before.added.items() ^ run.added.items())
        )
        self.run, self.runs, self.sure_runs = run, self.runs + 1, self.sure_runs + is_sure
        self.last_gas = run.done.gas_used if run.done else self.transaction.gas_limit
        self.took_ms, self.spent_ms = took_ms, self.spent_ms + took_ms
        self.has_guessed, self.has_missed = not is_sure, self.has_missed or not is_sure
