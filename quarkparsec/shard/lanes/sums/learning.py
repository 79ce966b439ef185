"""What the predictor learns from the runs of a leg: new patterns, and which of the known ones are reliable."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from quarkparsec.runners.patterns.pattern import SAMPLES_MAX
from quarkparsec.runners.patterns.study import Study
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.predictor import Predictor, function_of, layout_of
from quarkparsec.shard.lanes.sums.call import Call
from quarkparsec.state.word_table import WordTable


class Learning:
    """Teaches `predictor` from the calls of one leg, which have run on `table`."""

    def __init__(self, predictor: Predictor, table: WordTable, draft: BlockDraft) -> None:
        self._predictor: Final = predictor
        self._table: Final = table
        self._draft: Final = draft

    def learn(self, calls: Sequence[Call], waiting: Mapping[bytes, Sequence[object]]) -> None:
        """Group similar `calls`, and learn from the last few runs of each group, largest group first.

        `waiting`: by layout, the calls that wait for a pattern.
        """
        alike, name_of = defaultdict[object, list[Call]](list), self._predictor.name_of
        # A pattern that has mispredicted may serve several kinds of calls, so those are studied apart.
        suspects = {call.pattern for call in calls if call.is_mispredicted}
        for call in calls:
            alike[name_of(call.transaction) if call.pattern in suspects else call.pattern].append(
                call
            )
        for similar in sorted(alike.values(), key=len, reverse=True):
            unknown = waiting.get(layout_of(similar[0].transaction), ())
            self._learn_from(similar[-SAMPLES_MAX:], len(unknown))

    def _learn_from(self, calls: Sequence[Call], waiting_count: int) -> None:
        """Study one of the similar `calls` if their mispredictions have cost enough. If none was mispredicted, check
        their pattern against their runs.
        """
        predictor, first = self._predictor, calls[0].transaction
        pattern, _ = predictor.match(first)
        # A failed call has usually stopped early, so learn from it only if there is neither a successful call nor a
        # pattern.
        good = [call for call in calls if call.has_succeeded]
        runs = [(call, call.run) for call in (good if good or pattern else calls) if call.run]
        samples = [(call.transaction, run) for call, run in runs]
        if not (wrong := [(call, run) for call, run in runs if call.is_mispredicted]):
            if pattern:
                pattern.check(samples)
            return
        (call, run), wasted = wrong[0], sum([call.runs for call, _ in wrong]) + waiting_count
        # A run finds keys as well as a pattern does, so all kinds of a function's calls share one count.
        lacks_conflict_key = call.changes > 1
        name = function_of(first) + (b"conflict" if lacks_conflict_key else b"keys")
        if predictor.is_due(first, wasted, name if pattern else b""):
            study = Study(call.transaction, self._table.fork(run.seen), self._draft.context)
            predictor.learn(samples, study, lacks_conflict_key=lacks_conflict_key)
            self._draft.journal.faults.extend(study.faults)


def judge_patterns(calls: Sequence[Call]) -> None:
    """Decide whether each pattern with which any of `calls` has run on guesses is reliable.

    The sample is spread evenly over the successful calls, so that a few odd ones decide nothing.
    """
    suspects = {call.pattern: list[Call]() for call in calls if call.is_mispredicted}
    for call in calls if suspects else ():
        if call.pattern in suspects and call.has_succeeded:
            suspects[call.pattern].append(call)
    for pattern, own in suspects.items():
        if pattern and own:
            chosen = own[:: len(own) // SAMPLES_MAX + 1]
            pattern.judge([(call.transaction, call.run) for call in chosen if call.run])
