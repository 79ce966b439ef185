"""Compares the effects of one call's runs with different gas limits, for `estimate`.

A run may differ from the run with plenty of gas only in what *follows the limit*, such as a stored `gasleft()` or a
die that it seeds. Other runs show which bits those are. So a flag in the same log or slot still counts.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import reduce
from itertools import pairwise
from operator import or_
from typing import Final, NamedTuple, cast

from quarkparsec.chain.log import Log
from quarkparsec.runners.evm.call import Trial
from quarkparsec.runners.evm.instructions.storage import RESET_GAS, SET_GAS, WARM_SLOT_GAS
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES

BRANCH_GAS: Final = 50
"""Runs that differ by less have done the same work. That covers the branch of a `min`, but no write, log or call."""

SERIES_MIN: Final = 7
"""The runs that show a word moving steadily with the limit. A random word does that once in 2,520 times."""

COMPARED_BYTES_MAX: Final = 4_096
"""A longer log or output is compared as a whole, which bounds the time."""

_BYTE_MASKS: Final = tuple(0xFF << 8 * place for place in range(SLOT_BYTES))


class _Word(NamedTuple):
    """A word of an effect, in the run with one limit."""

    gas_limit: int
    value: int


def does_same_work(trial: Trial, plenty: Trial) -> bool:
    """Whether two runs cost the same, apart from writes that happen to change nothing in one of them."""
    is_as_dear = abs(_work(trial) - _work(plenty)) < BRANCH_GAS
    return is_as_dear and trial.failed_frames == plenty.failed_frames


def is_like(trial: Trial, samples: Sequence[Trial], nearby: Sequence[Trial] = ()) -> bool:
    """Whether `trial` does the work of the first sample, and differs only in what follows the limit.

    `samples` have had plenty of gas. The runs in `nearby` have had a little more than `trial`.
    """
    plenty = samples[0]
    if not (does_same_work(trial, plenty) or _works_as_much(trial, samples)):
        return False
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
    """The gas of a run, less what its SSTOREs cost for changing a word, or for filling an empty one (EIP-2929)."""
    prices = (RESET_GAS if word else SET_GAS for word in trial.replaced.values())
    return trial.spent - sum(price - WARM_SLOT_GAS for price in prices)


def _works_as_much(trial: Trial, samples: Sequence[Trial]) -> bool:
    counts = [len(sample.effects) for sample in samples]
    return (
        min(counts) <= len(trial.effects) <= max(counts)
        and trial.spent >= min(sample.spent for sample in samples)
        and trial.failed_frames <= max(sample.failed_frames for sample in samples)
    )


def _adds_other_amounts(trial: Trial, samples: Sequence[Trial]) -> bool:
    """Whether all samples add the same amounts to the slots that their limits choose, and `trial` doesn't."""
    fixed = set.intersection(*({*sample.replaced} for sample in samples))
    own, first, *others = (
        sorted(
            cast("int", run.effects[key]) - run.replaced[key] for key in {*run.replaced} - fixed
        )
        for run in (trial, *samples)
    )
    return bool(first) and own != first and all(amounts == first for amounts in others)


def _unused_by(trial: Trial, names: Sequence[object]) -> list[bytes]:
    """The accounts and slots among `names` that `trial` neither changes nor reads."""
    # Without their accounts, because a spread contract's effects have the addresses of its parts.
    slots = {key[RECIPIENT_BYTES:] for key in trial.result.accessed} - {b""}
    keys = (name for name in names if isinstance(name, bytes) and name not in trial.effects)
    return [key for key in keys if key[RECIPIENT_BYTES:] not in slots]


def _follows_limit(
    name: object, trial: Trial, samples: Sequence[Trial], nearby: Sequence[Trial]
) -> bool:
    """Whether the limit explains every bit in which an effect of `trial` differs from the first sample's."""
    runs = trial, *samples, *nearby
    unchanged = next((run.replaced[name] for run in runs if name in run.replaced), None)
    values = [run.effects.get(name, unchanged) for run in runs]
    texts = [_bytes_of(value) for value in values]
    size = len(texts[0])
    if not 0 < size <= COMPARED_BYTES_MAX or any(len(text) != size for text in texts):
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
    """Whether the changes of a word among low limits, and among high ones, explain how the first of both differ."""
    own, wanted = low[0], high[0]
    # Runs with the same limit differ only in the gas that their sender has bought.
    records_balance = any(word != wanted for word in high if word.gas_limit == wanted.gas_limit)
    if own.value == wanted.value or records_balance:
        return True
    # A record of the gas may have a cap, which all plentiful limits reach. Unlike a count, it has fine steps.
    fine = low if len({word.value for word in low}) >= SERIES_MIN else ()
    explained = reduce(or_, [word.value ^ wanted.value for word in high])
    for byte in _BYTE_MASKS:
        # Among low limits, a flag has two values if its threshold lies between them.
        if not explained & byte and len({word.value & byte for word in fine}) > 2:
            explained |= byte
    # A number's highest bits change only between distant limits.
    reach = 2 * max(_slope(high), _slope(fine)) * abs(wanted.gas_limit - own.gas_limit)
    if abs(wanted.value - own.value) <= reach:
        explained |= -explained  # all bits from the lowest one up
    return not (own.value ^ wanted.value) & ~explained


def _slope(words: Sequence[_Word]) -> float:
    """How much a word changes for each gas of the limit, in its flattest step; 0 unless it keeps one direction."""
    slopes = [
        (after.value - before.value) / (after.gas_limit - before.gas_limit)
        for before, after in pairwise(sorted({*words}))
        if after.value != before.value and after.gas_limit != before.gas_limit
    ]
    is_steady = len({*words}) >= SERIES_MIN and len({slope > 0 for slope in slopes}) == 1
    return min(map(abs, slopes)) if is_steady else 0


def _bytes_of(value: object) -> bytes:
    match value:
        case Log(recipient, topics, data):
            return (bytes([len(topics)]) + recipient).rjust(SLOT_BYTES) + b"".join(topics) + data
        case int():
            return value.to_bytes(SLOT_BYTES)
        case bytes():
            return value
    return b""
