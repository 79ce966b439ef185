"""A pattern keeps the keys that a third of its samples use, and the amounts that most of them add."""

from random import Random

import pytest

from quarkparsec.runners.patterns.pattern import Amount
from quarkparsec.runners.patterns.word_runner import WordRun
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.word_table import WordTable
from tests.runners.patterns.studied import pattern_of
from tests.runners.scene import Scene, recipient
from tests.simulation.contracts import words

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


@pytest.mark.parametrize(("count", "is_reliable"), [(8, True), (7, False)])
def test_a_pattern_is_reliable_if_at_most_one_run_in_eight_has_other_keys(count, is_reliable):
    pattern = pattern_of(f"{SLOT} SLOAD")
    usual, odd = ({key: 0} for key in (COUNTER, recipient(1) + bytes(32)))
    pattern.judge(
        [(CALL, WordRun(None, seen, {}, False)) for seen in [odd] + [usual] * (count - 1)]
    )
    assert pattern.is_reliable == is_reliable


def test_a_conflict_name_does_not_depend_on_the_order_in_which_a_study_found_its_arguments():
    scene, names = Scene(), []
    call = scene.transaction(recipient(1), data=b"swap" + words(recipient(7), recipient(8)))
    table = WordTable(scene.working.shard, StaleCopies(), {})
    for starts in ([4, 36], [36, 4]):
        loads = [f"{start} CALLDATALOAD {start - 4} MSTORE" for start in starts]
        touches = [f"{start} CALLDATALOAD 64 MSTORE 64 64 SHA3 SLOAD POP" for start in starts]
        pool = "64 0 SHA3 DUP1 SLOAD 3 MUL 100 ADD SWAP1 SSTORE"
        pattern = pattern_of(" ".join([*touches, *loads, pool]), call.data)
        names.append(pattern.conflict_keys(call, table))
    assert names[0] == names[1] == [recipient(1) + recipient(7) + recipient(8)]


def test_the_promises_of_many_calls_are_those_of_each_call_alone():
    entry = "0 MSTORE 64 0 SHA3"
    code = (
        f"36 CALLDATALOAD 4 CALLDATALOAD {entry} SWAP1 DUP2 SLOAD ADD SWAP1 SSTORE"
        f" CALLER {entry} 32 MSTORE 4 CALLDATALOAD {entry} 1 ADD SLOAD"
    )
    scene, random = Scene(), Random(1)
    pattern = pattern_of(code, b"send" + words(recipient(9), 12_345))
    table = WordTable(scene.working.shard, StaleCopies(), {})
    # Payees repeat, and some data ends early.
    texts = [b"send" + words(recipient(random.randrange(7, 12)), count) for count in range(40)]
    calls = [
        scene.transaction(recipient(1), data=text[: random.choice([20, 68, 68])]) for text in texts
    ]
    promises = pattern.promise(calls, table)
    assert promises == [pattern.promise_on_words(call, table) for call in calls]
    assert len({key for promised in promises for key in promised}) > 10
