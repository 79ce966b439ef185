"""What a table of words guesses for the slots of other shards."""

from unittest.mock import MagicMock

import pytest

from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.word_table import WordTable
from quarkparsec.wire.borrowing import EntryCopy

CONTRACT, SLOT, INSTRUCTION = b"\1" * 20, b"\xee" * 32, 7
USUAL, UNSEEN = 500, 900


@pytest.mark.parametrize(
    ("recent", "stale", "usual", "guess"),
    [
        (3, 4, USUAL, 3),
        (None, 4, USUAL, 4),
        (None, None, USUAL, USUAL),
        (None, None, None, UNSEEN),
        (0, 4, USUAL, USUAL),
        (None, 0, USUAL, USUAL),
        (None, 0, None, 0),
    ],
)
def test_the_last_word_is_guessed_unless_that_was_zero(recent, stale, usual, guess):
    shard, copies = MagicMock(contract=lambda _: None, owns=lambda _: False), StaleCopies()
    if stale is not None:
        copies.remember(EntryCopy(CONTRACT, b"", False, ((SLOT, bytes([stale])),)))
    if usual is not None:
        copies.usual_words()[INSTRUCTION] = usual
    table = WordTable(shard, copies, {} if recent is None else {CONTRACT + SLOT: recent})
    table.unseen_word = UNSEEN
    assert table.word(CONTRACT + SLOT, INSTRUCTION) == guess
