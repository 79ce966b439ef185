"""Access prediction from learned patterns. A call gets the pattern of the most similar studied call, which has

1. the same *function*, and the same contracts in its data;
2. the same function: the same contract and layout;
3. the same *layout*: the selector, and the length of the data. So one Safe's pattern serves all others.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.patterns.pattern import Pattern, Sample
from quarkparsec.runners.patterns.study import Study
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import RECIPIENT_BYTES, SELECTOR_BYTES, WORD_MAX, LockType, Recipient
from quarkparsec.wire.borrowing import Need, code_key_of

NAMES_MAX: Final = 4_096
"""The kinds of calls whose patterns a shard keeps. A swap's pattern takes 10 KB, and most kinds share one."""

VARIANTS_MAX: Final = 4
"""The patterns of a layout that are tried before a call is studied."""

STUDIES_MAX: Final = 4
"""The studies of a shard in a block."""

STUDY_RUNS: Final = 16
"""A study costs about so many runs, and so does a miss under a ticket."""


class Predictor:
    """Finds patterns, and learns new ones."""

    def __init__(self) -> None:
        self._patterns: Final = Cache[bytes, Pattern](NAMES_MAX)
        self._variants: Final = Cache[bytes, list[Pattern]](NAMES_MAX // VARIANTS_MAX)
        """By layout, the newest first."""
        self._misses: Final = Cache[bytes, int](NAMES_MAX)
        self._studies = 0

    def share_memory(self, sharers: int) -> None:
        """Limit the caches, because `sharers` shards share the process's memory."""
        self._patterns.share(NAMES_MAX, sharers)
        self._variants.share(NAMES_MAX // VARIANTS_MAX, sharers)
        self._misses.share(NAMES_MAX, sharers)

    def begin_block(self) -> None:
        """Allow further studies."""
        self._studies = 0

    def match(self, call: Transaction) -> tuple[Pattern | None, bool]:
        """Return a call's pattern, and whether that is its function's own. Another contract may have other
        conflict keys.
        """
        function = function_of(call)
        if (pattern := self._patterns.get(function)) is None:
            variants = self._variants.get(function[RECIPIENT_BYTES:])
            return variants[0] if variants else None, False
        special = (pattern.named and self._patterns.get(_name(call, pattern))) or pattern
        return special if special.conflict_names or not pattern.conflict_names else pattern, True

    def name_of(self, call: Transaction) -> bytes:
        """Return the cache key that all calls with the same pattern as `call` share."""
        return _name(call, self._patterns.get(function_of(call)))

    def is_due(self, call: Transaction, runs: int = STUDY_RUNS) -> bool:
        """Count mispredicted runs. Returns whether they are worth a study, and have doubled since the last one."""
        if self._studies >= STUDIES_MAX:
            return False
        name = self.name_of(call)
        before = self._misses.get(name) or 0
        self._misses.put(name, after := before + min(runs, STUDY_RUNS))
        return (after // STUDY_RUNS).bit_length() > (before // STUDY_RUNS).bit_length()

    def learn(
        self, samples: Sequence[Sample], study: Study, *, lacks_conflict_key: bool = False
    ) -> None:
        """Give calls like these the pattern that fits their runs best: a known one, or else a new one."""
        call, function = samples[0][0], function_of(samples[0][0])
        variants = self._variants.get(layout_of(call)) or []
        errors = {
            known: known.errors(samples)
            for known in filter(None, [self.match(call)[0], *variants])
        }
        if lacks_conflict_key or all(errors.values()):
            self._studies += 1
            (new := study.pattern()).check(samples)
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
        """Learn from a call that is about to run outside a leg of sums, if that is due."""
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
        """Drop the pattern of `call`, which used nothing that was borrowed for it, so that the next such call may
        take lane 1.
        """
        for name in self.name_of(call), function_of(call):
            self._patterns.pop(name)
            self._misses.pop(name)

    def needs(self, call: Transaction, table: WordTable) -> list[Need]:
        """Return what a call will probably borrow if it runs here under a ticket. The table's counters continue."""
        pattern, is_own = self.match(call)
        if pattern is None:
            return []

        def read(key: bytes, step: int) -> int:
            table.words[key] = ((word := table.word(key)) + step) & WORD_MAX
            return word

        values, needs = pattern.formulas.values(call, read), []
        # The accounts that another contract always uses say nothing about this one.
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
    """Return a call's selector, and the length of its data, because arrays shift the arguments."""
    return call.data[:SELECTOR_BYTES] + len(call.data).to_bytes(4)


def function_of(call: Transaction) -> bytes:
    """Return a call's contract ‖ layout."""
    return (call.to or b"") + call.data[:SELECTOR_BYTES] + len(call.data).to_bytes(4)


def _name(call: Transaction, general: Pattern | None) -> bytes:
    named = [call.data[at : at + RECIPIENT_BYTES] for at in general.named] if general else ()
    return b"".join([function_of(call), *named])
