"""Compares the effects of one call's runs with different gas limits, for `estimate`.

A run may differ from the run with plenty of gas only in what *follows the limit*, such as a stored `gasleft()` or a
die that it seeds. Other runs show which bytes those are. So a flag in the same log or slot still counts.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from quarkparsec.chain.log import Log
from quarkparsec.runners.evm.call import Trial
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES

BRANCH_GAS: Final = 50
"""Runs that differ by less have done the same work. That covers the branch of a `min`, but no write, log or call."""

TIERS_MAX: Final = 3
"""A byte with more values among lower limits follows the limit. With fewer, it depends on thresholds."""

COMPARED_BYTES_MAX: Final = 4_096
"""A longer log or output is compared as a whole, which bounds the time."""


def does_same_work(trial: Trial, plenty: Trial) -> bool:
    """Whether two runs cost the same, apart from writes that happen to change nothing in one of them."""
    is_as_dear = abs(_work(trial) - _work(plenty)) < BRANCH_GAS
    return is_as_dear and trial.failed_frames == plenty.failed_frames


def is_like(trial: Trial, samples: Sequence[Trial], lower: Sequence[Trial] = ()) -> bool:
    """Whether `trial` does the work of the first sample, and differs only in what follows the limit.

    `samples` have had plenty of gas. The runs in `lower` have had less, and have done the same work.
    """
    plenty = samples[0]
    if not (does_same_work(trial, plenty) or _works_as_much(trial, samples)):
        return False
    differing = [
        name
        for name in trial.effects.keys() | plenty.effects.keys()
        if trial.effects.get(name) != plenty.effects.get(name)
        and not _follows_limit(name, trial, samples, lower)
    ]
    if any(name in plenty.effects for name in differing):
        return False
    # The limit may also choose a slot or an address. Then the two runs each change one that the other never uses.
    added = _unused_by(plenty, differing)
    return len(differing) == len(added) <= len(_unused_by(trial, list(plenty.effects)))


def _work(trial: Trial) -> int:
    """The gas of a run, less what its SSTOREs cost for changing a word, or for filling an empty one (EIP-2929)."""
    return trial.spent - sum(2_800 if word else 19_900 for word in trial.replaced.values())


def _works_as_much(trial: Trial, samples: Sequence[Trial]) -> bool:
    counts = [len(sample.effects) for sample in samples]
    return (
        min(counts) <= len(trial.effects) <= max(counts)
        and trial.spent >= min(sample.spent for sample in samples)
        and trial.failed_frames <= max(sample.failed_frames for sample in samples)
    )


def _unused_by(trial: Trial, names: Sequence[object]) -> list[bytes]:
    """The accounts and slots among `names` that `trial` neither changes nor reads."""
    # Without their accounts, because a spread contract's effects have the addresses of its parts.
    slots = {key[RECIPIENT_BYTES:] for key in trial.result.accessed} - {b""}
    keys = (name for name in names if isinstance(name, bytes) and name not in trial.effects)
    return [key for key in keys if key[RECIPIENT_BYTES:] not in slots]


def _follows_limit(
    name: object, trial: Trial, samples: Sequence[Trial], lower: Sequence[Trial]
) -> bool:
    """Whether the limit explains every byte in which an effect of `trial` differs from the first sample's."""
    runs = trial, *samples, *lower
    unchanged = next((run.replaced[name] for run in runs if name in run.replaced), None)
    for word in _words([run.effects.get(name, unchanged) for run in runs]):
        may_carry = False
        for values in word:
            varies = _count(values[1 : 1 + len(samples)]) > 1 or _count(values) > TIERS_MAX
            differs = values[0] != values[1]
            if differs and not (varies or may_carry):
                return False
            # A number's highest bytes differ only between distant limits.
            may_carry = varies or differs
    return True


def _words(values: Sequence[object]) -> Iterator[Sequence[Sequence[object]]]:
    """Yield the words in which the first two values differ. A word lists its bytes in all values, lowest byte first.

    Values that can't be aligned count as one byte.
    """
    texts = [_bytes_of(value) for value in values]
    size = len(texts[0])
    if not 0 < size <= COMPARED_BYTES_MAX or any(len(text) != size for text in texts):
        yield [values]
        return
    for start in range(0, size, SLOT_BYTES):
        words = [text[start : start + SLOT_BYTES] for text in texts]
        if words[0] != words[1]:
            yield list(zip(*words, strict=True))[::-1]


def _bytes_of(value: object) -> bytes:
    match value:
        case Log(recipient, topics, data):
            return (bytes([len(topics)]) + recipient).rjust(SLOT_BYTES) + b"".join(topics) + data
        case int():
            return value.to_bytes(SLOT_BYTES)
        case bytes():
            return value
    return b""


def _count(values: Sequence[object]) -> int:
    """Count the different values, which may be unhashable."""
    return sum(values.index(value) == index for index, value in enumerate(values))
