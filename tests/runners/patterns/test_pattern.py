"""A pattern keeps the keys that a third of its samples use, and the amounts that most of them add."""

import pytest

from quarkparsec.runners.patterns.pattern import Amount
from quarkparsec.runners.patterns.word_runner import WordRun
from tests.runners.patterns.studied import pattern_of
from tests.runners.scene import Scene, recipient

CALL = Scene().transaction(recipient(1))
SLOT = 2**255 + 1
COUNTER = recipient(1) + SLOT.to_bytes(32)


def uses_after(amounts):
    """The amounts that a counter's pattern predicts after runs that have added these. None hasn't used the key."""
    pattern = pattern_of(f"{SLOT} SLOAD 1 ADD {SLOT} SSTORE")
    added = [{} if amount is None else {COUNTER: amount} for amount in amounts]
    pattern.check([(CALL, WordRun(None, dict.fromkeys(own, 0), own, False)) for own in added])
    return [use.amount for use in pattern.uses if use.amount]


@pytest.mark.parametrize(("amounts", "kept"), [((1, 1, 2), 1), ((1, 1, 2, 2), 0)])
def test_an_amount_needs_more_than_half_of_the_samples(amounts, kept):
    assert uses_after(amounts) == [Amount(kept)]


def test_a_key_needs_a_third_of_the_samples():
    assert uses_after((1, None, None))
    assert not uses_after((1, None, None, None))


@pytest.mark.parametrize(("words", "reads"), [((5, 5, 5, 0), True), ((5, 5, 0), False)])
def test_a_key_that_a_stored_word_chooses_must_be_filled_in_over_two_thirds(
    words, reads, monkeypatch
):
    pattern = pattern_of(f"{SLOT} SLOAD")
    monkeypatch.setattr(type(pattern.formulas), "reads_storage", lambda *_: True)
    pattern.check([(CALL, WordRun(None, {COUNTER: word}, {}, False)) for word in words])
    assert pattern.reads_storage == reads
