"""Estimates the gas limit that a transaction needs, by bisection.

**The rule: with its estimate, a transaction does everything that it always does with plenty of gas.**

*Plenty* is the highest limit that the transaction could get, and whose price leaves its sender the ether that the
call spends. *Always* leaves out what follows the exact limit, such as a logged `gasleft()`, or a random number that
it seeds (`is_like`). Success alone, which geth asks for, isn't enough: a contract may continue when an inner call has
run out of gas, or skip work when little is left.

Runs are compared by their *effects*: the slots and accounts that they change, their logs and their output.

A sender *buys* its gas before the call begins. So a wallet whose code sends nearly all its ether away can fail with a
high limit, and succeed with a lower one. Few senders are that short of ether, so the first search compares with a run
that gets the highest limit for free. Only if no limit matches that run does a second search find out how much gas the
sender can buy without harming the call.

The search is geth's (eth/gasestimator). The gas that the run with plenty has used before its refunds is a lower
bound. A good guess, which adds a call's stipend and the 64th that a call can't pass on, is often an upper bound at
once. Then bisection narrows the bounds to within 1.5 %.

Most calls can't notice their limit. Their first run may show the lowest one that suffices, and then the same search
needs no further run.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from functools import partial, reduce
from itertools import pairwise
from operator import or_
from typing import Final, NamedTuple, Protocol, cast

from quarkparsec.chain.fees import TRANSACTION_GAS
from quarkparsec.chain.log import Log
from quarkparsec.errors import NeedsMoreGas, Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import TOLERANCE, CallMessage
from quarkparsec.runners.evm.call import (
    CallResult,
    GasTooLow,
    Trial,
    available,
    call_with_effects,
)
from quarkparsec.runners.evm.faults import OUT_OF_GAS
from quarkparsec.runners.evm.instructions.calls import CALL_STIPEND_GAS
from quarkparsec.runners.evm.instructions.storage import RESET_GAS, SET_GAS, WARM_SLOT_GAS
from quarkparsec.state.journal import Journal
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES, Gas, Wei

SAMPLES_MAX: Final = 12
"""The most further runs with plenty of gas, which show what depends on the exact limit. They miss an effect that has
even odds once in 4,096 times."""
STEP_GAS: Final = 2_501
"""The step between nearby gas limits that are compared. A word that changes with every such step records the gas. One
that changes only with coarser steps may count work that is left undone."""
PURCHASES_MAX: Final = 3
"""How often the search restarts at most, because paying for the gas has changed what the call does."""

BRANCH_GAS: Final = 50
"""Runs whose gas differs by less than this have done the same work. That covers the branch of a `min`, but no write,
log or call."""

SERIES_MIN: Final = 7
"""How many runs must show a word moving steadily with the gas limit. A random word does that once in 2,520 times."""

COMPARED_BYTES_MAX: Final = 4_096
"""A longer log or output is compared as a whole, which bounds the time."""

_BYTE_MASKS: Final = tuple(0xFF << 8 * place for place in range(SLOT_BYTES))


class AlwaysFails(Rejected):
    """The call fails with any gas limit."""

    def __init__(self, result: CallResult) -> None:
        super().__init__(result.error)
        self.result: Final = result
        """`output` is what the code reverted with."""


class ExceedsAllowance(NeedsMoreGas):
    """The error of an estimate, with the limit that didn't suffice."""

    def __init__(self, allowance: int) -> None:
        super().__init__(f"gas required exceeds allowance ({allowance})")
        self.allowance: Final = allowance


class Trials(Protocol):
    """Runs one call again and again on the same state."""

    @property
    def journal(self) -> Journal | None:
        """The journal on which the call runs, if it has one."""

    def funds(self) -> int:
        """Return the wei that the sender can spend."""

    def has_code(self) -> bool:
        """Return whether the call's target has code."""

    def run(self, block: BlockContext, gas_limit: int, bought: int) -> Trial:
        """Run the call in `block` with `gas_limit`, as `call_with_effects` does."""


class JournalTrials(NamedTuple):
    """The `Trials` of any call."""

    journal: Journal
    call: CallMessage
    out_of_time: Callable[[], bool]
    after_run: Callable[[], None] = lambda: None
    """May end the estimate with an error."""

    def funds(self) -> int:
        return available(self.journal, self.call)

    def has_code(self) -> bool:
        return self.call.to is not None and self.journal.has_code(self.call.to)

    def run(self, block: BlockContext, gas_limit: int, bought: int) -> Trial:
        limited = self.call._replace(gas_limit=Gas(gas_limit))
        trial = call_with_effects(self.journal, limited, block, self.out_of_time, bought)
        self.after_run()
        return trial


class _Estimator:
    """Searches for the gas limit of one call in one block, and caches its runs."""

    def __init__(
        self, runner: Trials, wanted: CallMessage, block: BlockContext, gas_cap: int
    ) -> None:
        self._runner, self._wanted = runner, wanted
        self._highest = _highest(runner, wanted, block, gas_cap)
        """The limit that counts as plenty. The second search lowers it."""
        # With one block for all runs, they share the interpreter's cache.
        is_free = block.base_fee and not wanted.max_fee_per_gas
        self._block: Final = block._replace(base_fee=Wei(0)) if is_free else block
        self._trials: Final[dict[tuple[int, int], Trial]] = {}
        self._bought = 0
        """The gas that the sender buys in the run with plenty. Only `_estimate_short_of_ether` raises it."""

    def run(self, gas_limit: int, bought: int | None = None) -> Trial | None:
        """Run the call with `gas_limit`, and return None if it fails. The sender pays for `bought` gas; by default
        for all of it, as in a transaction."""
        trial = self._try(gas_limit, gas_limit if bought is None else bought)
        return trial if trial and trial.result.error is None else None

    def estimate(self) -> Gas:
        """Find the lowest limit that `suffices`, within the tolerance."""
        is_plain = _is_plain(self._runner, self._wanted) and self._highest >= TRANSACTION_GAS
        if is_plain and self.run(TRANSACTION_GAS):
            return Gas(TRANSACTION_GAS)
        plenty = self._run_with_plenty()
        suffices = self.suffices if plenty.lowest_gas is None else plenty.lowest_gas.__le__
        spent = plenty.spent
        gas = _bisect(suffices, spent - 1, self._highest, _guess(spent))
        if suffices(gas):
            return gas
        if (affordable := self._highest_that_leaves_ether()) is None:
            return self._estimate_short_of_ether()
        self._highest = affordable
        # A call that is cut short burns its gas, so what the run with plenty has spent is no lower bound here.
        return _bisect(
            self.suffices, TRANSACTION_GAS, affordable, _guess(self._run_with_plenty().spent)
        )

    @property
    def may_read_time(self) -> bool:
        """Whether any run so far may have read the block's time."""
        return any(trial.may_read_time for trial in self._trials.values())

    def suffices(self, gas_limit: int, bought: int | None = None) -> bool:
        """Return whether the call succeeds with `gas_limit`, and has the same effects as with plenty of gas, apart
        from values that merely depend on the limit, such as a logged `gasleft()`. `bought` is as in `run`."""
        plenty = self._run_with_plenty()
        if plenty.lowest_gas is not None:
            return gas_limit >= plenty.lowest_gas
        if (trial := self.run(gas_limit, bought)) is None:
            return False
        if trial.effects == plenty.effects and trial.failed_frames <= plenty.failed_frames:
            return True
        # Each sample costs a run. So only cached ones are used while the call may simply need a little more gas.
        # That is unlikely once it has spent as much as with plenty, or has a limit well above that.
        # A frame that fails only here is the usual sign of too little gas, so the limit must then be higher still.
        has_failures = trial.failed_frames > plenty.failed_frames
        ample = plenty.spent * 3 // 2 if has_failures else _guess(plenty.spent)
        may_run = trial.spent == plenty.spent or gas_limit >= ample
        samples = [plenty]
        for sample in self._samples(plenty, may_run=may_run):
            samples.append(sample)
            if is_like(trial, samples):
                return True
        return does_same_work(trial, plenty) and is_like(
            trial, samples, self._nearby(trial, bought)
        )

    def _highest_that_leaves_ether(self) -> int | None:
        """Find the highest gas limit whose price leaves the sender the ether that the call spends.
        Return None if there is none, or if the sender's funds aren't what limits the call."""
        limits = range(self._highest + 1)
        gas = bisect_left(limits, True, key=lambda limit: self._is_unaffordable(limit, limit)) - 1
        # A contract may begin work that this limit can't finish, and skip that work with a lower one.
        while gas >= TRANSACTION_GAS and (not self.run(gas) or self._is_unaffordable(gas, gas)):
            gas -= gas // 8
        # If even paying for the highest limit doesn't harm this run, it has too little gas to get to the spending.
        return gas if self._is_unaffordable(gas, self._highest) else None

    def _is_unaffordable(self, gas_limit: int, bought: int) -> bool:
        """Return whether paying for `bought` gas makes a run fail or lose effects that it has with free gas."""
        if (free := self.run(gas_limit, 0)) is None:
            return False
        if (trial := self.run(gas_limit, bought)) is None:
            return True
        # A run that pays for one unit of gas reveals the effects that merely record the sender's exact balance.
        return trial.effects != free.effects and not is_like(
            trial, [free, self.run(gas_limit, 1) or free]
        )

    def _estimate_short_of_ether(self) -> Gas:
        """Estimate the gas for a sender that can't afford both the gas and the ether that the call spends: find the
        exact limit for what the call does once the gas is bought. Raises ExceedsAllowance or AlwaysFails.

        Buying more gas may change what the call does, and so what it needs. Then the search begins again.
        """
        for _ in range(PURCHASES_MAX):
            suffices = partial(self.suffices, bought=self._bought)
            gas = bisect_left(range(self._highest), True, self._bought, key=suffices)
            if self.suffices(gas):
                return Gas(gas)
            self._bought = gas
        if not self.run(self._bought):
            self._run_with_plenty()  # raises the reason, if more gas wouldn't help
            raise ExceedsAllowance(self._bought)
        return Gas(self._bought)

    def _samples(self, plenty: Trial, *, may_run: bool) -> Iterator[Trial]:
        """Yield successful runs with the highest limit and with higher ones, to compare with the run `plenty`.
        Without `may_run`, yield only cached runs.

        No lower limit is tried, because the highest may be only just enough. The runs pay for at least 21,000 gas, as
        any transaction does, which reveals the effects that depend on the sender's exact balance.
        """
        unused, bought = self._highest - plenty.spent, max(self._bought, TRANSACTION_GAS)
        # The limits differ in coarse steps and, by `number`, in their lowest bits.
        higher = [
            self._highest + unused // number + number for number in range(1, SAMPLES_MAX + 1)
        ]
        for gas_limit in (self._highest, *higher):
            if not (may_run or self._key(gas_limit, bought) in self._trials):
                return
            if sample := self.run(gas_limit, bought):
                yield sample

    def _nearby(self, trial: Trial, bought: int | None) -> list[Trial]:
        """Return runs with a little more gas than `trial`, for as long as every step changes the effects."""
        runs = [trial]
        while len(runs) < SERIES_MIN and runs[-1].gas_limit + STEP_GAS <= self._highest:
            run = self.run(runs[-1].gas_limit + STEP_GAS, bought)
            if run is None or run.effects == runs[-1].effects or not does_same_work(run, trial):
                break
            runs.append(run)
        return runs[1:]

    def _run_with_plenty(self) -> Trial:
        """Return the run with plenty of gas. Raises ExceedsAllowance or AlwaysFails if it fails."""
        trial = self._try(self._highest, self._bought)
        if trial is None or trial.result.error == OUT_OF_GAS:
            raise ExceedsAllowance(self._highest)
        if trial.result.error is not None:
            raise AlwaysFails(trial.result)
        return trial

    def _try(self, gas_limit: int, bought: int) -> Trial | None:
        """Run the call, or return the cached run. Returns None if `gas_limit` is below the intrinsic gas."""
        if (key := self._key(gas_limit, bought)) not in self._trials:
            try:
                self._trials[key] = self._runner.run(self._block, gas_limit, bought)
            except GasTooLow:
                return None
        return self._trials[key]

    def _key(self, gas_limit: int, bought: int) -> tuple[int, int]:
        """Return a run's key in the cache. Without a gas price, it makes no difference how much gas is bought."""
        return gas_limit, bought * self._wanted.max_fee_per_gas


def estimate_gas(
    runner: Trials, wanted: CallMessage, blocks: Sequence[BlockContext], gas_cap: int
) -> Gas:
    """Return a gas limit that suffices in each of `blocks`, the candidates for the next block, which differ in time.

    `wanted.gas_limit` is the sender's own limit; below 21,000 it doesn't count. Raises AlwaysFails, and Rejected as
    `call` does. OutOfTime limits all runs together.
    """
    first = _Estimator(runner, wanted, blocks[0], gas_cap)
    gas = first.estimate()
    if len(blocks) == 1 or not first.may_read_time:
        return gas
    expected = first.run(gas)
    for block in blocks[1:]:
        other = _Estimator(runner, wanted, block, gas_cap)
        # Usually the call behaves the same in the other block, and one run confirms that.
        run = other.run(gas)
        is_alike = (
            run is not None
            and expected is not None
            and (run.spent, run.effects.keys()) == (expected.spent, expected.effects.keys())
        )
        if not (is_alike or other.suffices(gas)):
            gas = max(gas, other.estimate())
    return gas


def _guess(spent: int) -> int:
    """Return a likely upper bound: the gas `spent`, plus a call's stipend and the 64th that a call can't forward."""
    return (spent + CALL_STIPEND_GAS) * 64 // 63


def _bisect(suffices: Callable[[int], bool], too_low: int, enough: int, guess: int) -> Gas:
    """Return a limit in (`too_low`, `enough`] that `suffices`, within TOLERANCE of the lowest. `guess` is tried
    first.
    """
    if guess < enough:
        if suffices(guess):
            enough = guess
        else:
            too_low = guess
            # Nested calls keep several 64ths back. Bisection would need six runs to reach this limit.
            near = guess + guess // 32
            if near < enough and suffices(near):
                enough = near
    step = int(enough * TOLERANCE)
    if step < enough - too_low <= 3 * step:
        # A large call usually needs nearly all of `enough`. One run confirms that, where bisection takes two.
        if suffices(enough - step):
            enough -= step
        else:
            too_low = enough - step
    while too_low + 1 < enough and (enough - too_low) / enough >= TOLERANCE:
        # Most transactions need little more gas than they use, so search near the lower bound first.
        middle = min((enough + too_low) // 2, too_low * 2)
        if suffices(middle):
            enough = middle
        else:
            too_low = middle
    return Gas(enough)


def _highest(runner: Trials, wanted: CallMessage, block: BlockContext, gas_cap: int) -> int:
    """Return the lowest of: the sender's own limit or else the block's, what the sender can pay for, and
    `gas_cap`."""
    highest = wanted.gas_limit if wanted.gas_limit >= TRANSACTION_GAS else block.gas_limit
    if wanted.max_fee_per_gas:
        left = runner.funds() - wanted.value
        if left < 0:
            raise Rejected("insufficient funds for transfer")
        highest = Gas(min(highest, left // wanted.max_fee_per_gas))
    return min(highest, gas_cap)


def _is_plain(runner: Trials, wanted: CallMessage) -> bool:
    """Return whether `wanted` is a payment without data to an account without code."""
    return wanted.to is not None and not wanted.data and not runner.has_code()


class _Word(NamedTuple):
    """The value of one word of an effect, in the run with `gas_limit`."""

    gas_limit: int
    value: int


def does_same_work(trial: Trial, plenty: Trial) -> bool:
    """Return whether the runs `trial` and `plenty` have as many failed frames, and spent nearly the same gas, not
    counting the extra price of stores that change a word."""
    costs_the_same = abs(_work(trial) - _work(plenty)) < BRANCH_GAS
    return costs_the_same and trial.failed_frames == plenty.failed_frames


def is_like(trial: Trial, samples: Sequence[Trial], nearby: Sequence[Trial] = ()) -> bool:
    """Return whether the run `trial` does the same work as `samples[0]`, and its effects differ only in values that
    depend on the gas limit, such as a stored `gasleft()` or a random number that it seeds.

    `samples` are runs with plenty of gas, and `nearby` runs with a little more than `trial`. They show which bits
    depend on the limit, so a flag in the same log or slot still counts as a difference.
    """
    plenty = samples[0]
    if not (does_same_work(trial, plenty) or _works_as_much(trial, samples)):
        return False
    # The effects whose difference the gas limit doesn't explain.
    differing = [
        name
        for name in trial.effects.keys() | plenty.effects.keys()
        if trial.effects.get(name) != plenty.effects.get(name)
        and not _follows_limit(name, trial, samples, nearby)
    ]
    if any(name in plenty.effects for name in differing) or _adds_other_amounts(trial, samples):
        return False
    # The limit may also choose a slot or an address. Then the two runs each change one that the other never uses.
    added = _unused_by(plenty, differing)
    return len(differing) == len(added) <= len(_unused_by(trial, list(plenty.effects)))


def _work(trial: Trial) -> int:
    """Return the gas that `trial` has spent, less the surcharge of its SSTOREs for changing or filling a word
    (EIP-2929)."""
    prices = (RESET_GAS if word else SET_GAS for word in trial.replaced.values())
    return trial.spent - sum(price - WARM_SLOT_GAS for price in prices)


def _works_as_much(trial: Trial, samples: Sequence[Trial]) -> bool:
    """Return whether `trial`'s number of effects, gas and failed frames are no worse than the variation among
    `samples` allows.
    """
    counts = [len(sample.effects) for sample in samples]
    return (
        min(counts) <= len(trial.effects) <= max(counts)
        and trial.spent >= min(sample.spent for sample in samples)
        and trial.failed_frames <= max(sample.failed_frames for sample in samples)
    )


def _adds_other_amounts(trial: Trial, samples: Sequence[Trial]) -> bool:
    """Return whether, in slots that differ between runs because the gas limit selects them, all `samples` add the
    same amounts, but `trial` adds others."""
    fixed = set.intersection(*({*sample.replaced} for sample in samples))
    own, first, *others = (
        sorted(
            cast("int", run.effects[key]) - run.replaced[key] for key in {*run.replaced} - fixed
        )
        for run in (trial, *samples)
    )
    return bool(first) and own != first and all(amounts == first for amounts in others)


def _unused_by(trial: Trial, names: Sequence[object]) -> list[bytes]:
    """Return the accounts and slots among `names` that `trial` neither changes nor reads."""
    # Slots are compared without their accounts, because a spread contract's effects name its storage partitions.
    slots = {key[RECIPIENT_BYTES:] for key in trial.result.accessed} - {b""}
    keys = (name for name in names if isinstance(name, bytes) and name not in trial.effects)
    return [key for key in keys if key[RECIPIENT_BYTES:] not in slots]


def _follows_limit(
    name: object, trial: Trial, samples: Sequence[Trial], nearby: Sequence[Trial]
) -> bool:
    """Return whether the effect `name` differs between `trial` and `samples[0]` only in bits that depend on the gas
    limit, judging by how it varies among `samples` and the `nearby` runs."""
    runs = trial, *samples, *nearby
    # A run that doesn't change a slot has no effect for it, and leaves the word that the others have replaced.
    unchanged = next((run.replaced[name] for run in runs if name in run.replaced), None)
    values = [run.effects.get(name, unchanged) for run in runs]
    texts = [_bytes_of(value) for value in values]
    size = len(texts[0])
    if not 0 < size <= COMPARED_BYTES_MAX or any(len(text) != size for text in texts):
        # These can't be compared bit by bit. It is enough that the effect varies among the samples at all.
        return any(value != values[1] for value in values[2 : 1 + len(samples)])
    for start in range(0, size, SLOT_BYTES):
        own, *others = (
            _Word(run.gas_limit, int.from_bytes(text[start : start + SLOT_BYTES]))
            for run, text in zip(runs, texts, strict=True)
        )
        if not _explains([own, *others[len(samples) :]], others[: len(samples)]):
            return False
    return True


def _explains(low: Sequence[_Word], high: Sequence[_Word]) -> bool:
    """Return whether the difference between `low[0]` and `high[0]` is due to the gas limit alone. `low` are one
    word's values in runs with low limits, and `high` in runs with plenty of gas. Each differing bit must also vary
    within one of the two series, or lie within the reach of a steady trend."""
    own, wanted = low[0], high[0]
    # Runs with the same limit differ only in the gas that their sender has bought. So a word that differs between
    # them records the sender's balance, which any other limit changes, too.
    records_balance = any(word != wanted for word in high if word.gas_limit == wanted.gas_limit)
    if own.value == wanted.value or records_balance:
        return True
    # A recorded gas value may have a cap, which all high limits reach. Unlike a count of work, it changes in fine
    # steps among the low limits.
    fine = low if len({word.value for word in low}) >= SERIES_MIN else ()
    # The mask of the bits that are known to vary with the limit.
    explained = reduce(or_, [word.value ^ wanted.value for word in high])
    for byte in _BYTE_MASKS:
        # Among low limits, even a flag takes two values if its threshold lies between them, so three are required.
        if not explained & byte and len({word.value & byte for word in fine}) > 2:
            explained |= byte
    # A number's highest bits change only between distant limits.
    reach = 2 * max(_slope(high), _slope(fine)) * abs(wanted.gas_limit - own.gas_limit)
    if abs(wanted.value - own.value) <= reach:
        explained |= -explained  # all bits from the lowest one up
    return not (own.value ^ wanted.value) & ~explained


def _slope(words: Sequence[_Word]) -> float:
    """Return the smallest change of a word's value per unit of gas limit between neighbouring `words`. Return 0
    unless there are enough of them, and all changes have the same direction."""
    slopes = [
        (after.value - before.value) / (after.gas_limit - before.gas_limit)
        for before, after in pairwise(sorted({*words}))
        if after.value != before.value and after.gas_limit != before.gas_limit
    ]
    is_steady = len({*words}) >= SERIES_MIN and len({slope > 0 for slope in slopes}) == 1
    return min(map(abs, slopes)) if is_steady else 0


def _bytes_of(value: object) -> bytes:
    """Return an effect's `value` (a log, a word or an output) as bytes for comparing; b"" for anything else."""
    match value:
        case Log(recipient, topics, data):
            return (bytes([len(topics)]) + recipient).rjust(SLOT_BYTES) + b"".join(topics) + data
        case int():
            return value.to_bytes(SLOT_BYTES)
        case bytes():
            return value
    return b""
