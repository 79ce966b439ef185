"""Access prediction from learned patterns. A *pattern* predicts which keys a call uses, and comes from a *study*,
which profiles one call.

A call gets the pattern of the most similar studied call, which has

1. the same *function*, and the same contracts in its data;
2. the same function: the same contract and layout;
3. the same *layout*: the selector, and the length of the data. So one Safe's pattern serves all others.

Sums and tickets use the same patterns. A study costs as much as many runs, so it is only made after a missing or
wrong pattern has cost as much. A function that no pattern fits is studied less and less often.
"""

from collections.abc import Sequence
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.patterns.pattern import Pattern, Sample
from quarkparsec.runners.patterns.study import Study
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SELECTOR_BYTES,
    WORD_MAX,
    Hash32,
    LockType,
    Recipient,
)
from quarkparsec.wire.borrowing import Need, code_key_of

NAMES_MAX: Final = 4_096
"""The most kinds of calls whose patterns a shard caches. A swap's pattern takes 10 KB, and most kinds share a
pattern."""

VARIANTS_MAX: Final = 4
"""The most patterns that are kept for one layout. They are tried before a call is studied."""

STUDIES_MAX: Final = 4
"""The most studies that a shard makes in one block."""

UNPREDICTED_CALLS_MAX: Final = 8
"""How many similar calls run without a prediction, before the others rely on what those have found. In lane 1, the
others then go to lane 2 without a run. In a leg of sums, they wait for the words or the pattern."""

STUDY_RUNS: Final = 16
"""A study costs about as much as this many runs, and so does a miss under a ticket."""

Prediction = tuple[Pattern | None, bool, Sequence[bytes]]
"""What `Predictor.match` returns for a call, and the call's conflict keys."""


class Predictor:
    """Caches the access patterns of calls, and learns new patterns from calls that were mispredicted."""

    def __init__(self) -> None:
        self._patterns: Final = Cache[bytes, Pattern](NAMES_MAX)
        self._variants: Final = Cache[bytes, list[Pattern]](NAMES_MAX // VARIANTS_MAX)
        """By layout, the patterns learned for it, newest first."""
        self._misses: Final = Cache[bytes, int](NAMES_MAX)
        self._studies = 0
        self._predictions: dict[Hash32, Prediction] = {}
        """The results of the last `predict_all`, until a pattern is learned or dropped."""

    def share_memory(self, sharers: int) -> None:
        """Limit the caches, because `sharers` shards share the process's memory."""
        self._patterns.share(NAMES_MAX, sharers)
        self._variants.share(NAMES_MAX // VARIANTS_MAX, sharers)
        self._misses.share(NAMES_MAX, sharers)

    def begin_block(self) -> None:
        """Reset the count of studies, which is limited for each block."""
        self._studies = 0

    def match(self, call: Transaction) -> tuple[Pattern | None, bool]:
        """Return the access pattern for `call`, or None; and whether it was learned from the same contract's
        function.

        If not, it comes from another contract with the same layout, whose conflict keys may differ.
        """
        function = function_of(call)
        if (pattern := self._patterns.get(function)) is None:
            variants = self._variants.get(function[RECIPIENT_BYTES:])
            return variants[0] if variants else None, False
        special = (pattern.named and self._patterns.get(_name(call, pattern))) or pattern
        # Only some paths of a function may show its conflict keys, so a pattern that has some wins.
        return special if special.conflict_names or not pattern.conflict_names else pattern, True

    def predict_all(self, calls: Sequence[Transaction], table: WordTable) -> list[Prediction]:
        """Return the pattern and the conflict keys of each of `calls`. Under a backlog, most were predicted in the
        last epoch, too."""
        known = self._predictions.get
        found = [known(call.hash) or self._predict(call, table) for call in calls]
        self._predictions = dict(zip([call.hash for call in calls], found, strict=True))
        return found

    def _predict(self, call: Transaction, table: WordTable) -> Prediction:
        pattern, is_own = self.match(call)
        if pattern and is_own and pattern.conflict_names:
            return pattern, is_own, pattern.conflict_keys(call, table)
        return pattern, is_own, ()

    def name_of(self, call: Transaction) -> bytes:
        """Return the cache key that all calls with the same pattern as `call` share."""
        return _name(call, self._patterns.get(function_of(call)))

    def is_due(self, call: Transaction, runs: int = STUDY_RUNS, name: bytes = b"") -> bool:
        """Count `runs` mispredicted runs for calls like `call`, and return whether to study such a call now.

        That is so when the count reaches the cost of a study, and each time it doubles, unless the block has had
        STUDIES_MAX. `name` chooses another count than that of the call's pattern.
        """
        if self._studies >= STUDIES_MAX:
            return False
        name = name or self.name_of(call)
        before = self._misses.get(name) or 0
        self._misses.put(name, after := before + min(runs, STUDY_RUNS))
        return (after // STUDY_RUNS).bit_length() > (before // STUDY_RUNS).bit_length()

    def learn(
        self, samples: Sequence[Sample], study: Study, *, lacks_conflict_key: bool = False
    ) -> None:
        """Store for calls like `samples` the pattern that predicts their runs best: a known pattern, or a new one
        from `study`.

        The study is only made if every known pattern has errors, or with `lacks_conflict_key`: the calls have kept
        changing each other's results, so a pattern with conflict keys is preferred.
        """
        call, function = samples[0][0], function_of(samples[0][0])
        variants, self._predictions = self._variants.get(layout_of(call)) or [], {}
        errors = {
            known: known.errors(samples)
            for known in filter(None, [self.match(call)[0], *variants])
        }
        if lacks_conflict_key or all(errors.values()):
            self._studies += 1
            (new := study.pattern()).check(samples)
            new.judge(samples)
            new.gas = max([run.done.gas_used for _, run in samples if run.done])
            errors[new] = new.errors(samples)
        pattern = min(
            errors,
            key=lambda known: (lacks_conflict_key and not known.conflict_names, errors[known]),
        )
        self._variants.put(layout_of(call), [*dict.fromkeys([pattern, *variants])][:VARIANTS_MAX])
        general = self._patterns.get(function)
        # A function may have several paths, and only some may show its conflict keys.
        if general is None or pattern.conflict_names or not general.conflict_names:
            self._patterns.put(function, general := pattern)
        if general.named:
            self._patterns.put(_name(call, general), pattern)

    def learn_before_run(self, call: Transaction, table: WordTable, draft: BlockDraft) -> None:
        """Count a misprediction for `call`, which is about to run outside a leg of sums. If a study is due, profile
        the call on `table` and learn its pattern.
        """
        # A table of words can't express creations, explicit shard keys or delegations.
        if (
            call.to is not None
            and call.from_key is None
            and not call.authorizations
            and self.is_due(call)
        ):
            study = Study(call, table, draft.context)
            _, run = sample = study.sample()
            if run.done is not None and run.done.status and not run.is_barred:
                self.learn([sample], study)
            draft.journal.faults.extend(study.faults)

    def forget(self, call: Transaction) -> None:
        """Drop the pattern of `call`, because the call used nothing that was borrowed for it. The next such call may
        then try lane 1.
        """
        self._predictions = {}
        for name in self.name_of(call), function_of(call):
            self._patterns.pop(name)
            self._misses.pop(name)

    def needs(self, call: Transaction, table: WordTable) -> list[Need]:
        """Predict which accounts, slots and codes `call` must borrow from other shards if it runs here; [] without a
        pattern.

        Counters that the call increments are advanced in `table`, so that the prediction for the next call continues
        from there.
        """
        pattern, is_own = self.match(call)
        if pattern is None:
            return []

        def read(key: bytes, step: int) -> int:
            table.words[key] = ((word := table.word(key)) + step) & WORD_MAX
            return word

        values, needs = pattern.formulas.values(call, read), []
        # If the pattern is another contract's, ignore its fixed addresses: they say nothing about this contract.
        is_alien = (lambda _: False) if is_own else pattern.formulas.is_constant
        for callee in [
            Recipient(values[number]) for number in pattern.callees if not is_alien(number)
        ]:
            contract, (_, key) = table.look_up(callee), table.place(callee)
            if callee not in table.at_hand:
                has_code = contract is not None and table.shard.code(contract)
                needs.append(Need(callee if has_code else code_key_of(callee), key))
        for use in [use for use in pattern.uses if not is_alien(use.account)]:
            holder, key = table.place(use.key(values))
            needs.append(Need(holder + values[use.slot], key, LockType(use.amount is not None)))
        return [need for need in needs if not table.shard.owns(need.shard_key)]


def layout_of(call: Transaction) -> bytes:
    """Return the *layout* of `call`: its selector ‖ the length of its data. The length matters because arrays shift
    the arguments.
    """
    return call.data[:SELECTOR_BYTES] + len(call.data).to_bytes(4)


def function_of(call: Transaction) -> bytes:
    """Return the key that identifies the function of `call`: its target ‖ its selector ‖ the length of its data."""
    return (call.to or b"") + call.data[:SELECTOR_BYTES] + len(call.data).to_bytes(4)


def _name(call: Transaction, general: Pattern | None) -> bytes:
    """Return the cache key for `call`: its function, and the contracts that its data names where the pattern
    `general` expects them.
    """
    named = [call.data[at : at + RECIPIENT_BYTES] for at in general.named] if general else ()
    return b"".join([function_of(call), *named])
