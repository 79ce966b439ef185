"""The comparison with a plain scan finds bugs that are planted in the index. Each has a script that shows it."""

import pytest

from quarkparsec.chain.log import Log
from quarkparsec.codec import rlp
from quarkparsec.shard.index import candidates, indexer, segments
from quarkparsec.shard.index.segments import SegmentBlocks
from tests.plants import Symptom, expect
from tests.shard.index.history import ACCOUNTS, History, Sent, live

pytestmark = pytest.mark.usefixtures("small_segments")

SENDER, USUAL, WANTED = ACCOUNTS[:3]
SEARCHED = 400
"""Random lives, of which over a hundred show each bug. No lucky one is needed, and the first ends the search."""


def call(target, *callees):
    """A transaction that makes three postings, and one for each callee."""
    raw = rlp.encode([b"", b"\x01", b"\x01", target, b"", b"data"])
    return Sent(raw, SENDER, target, False, (Log(target, (), b""),), callees, True)


def batch_of(sent):
    """Enough transactions to be written to the index at once."""
    return [sent] * (indexer.BATCH_POSTINGS_MIN // 3)


def replace_the_second_block(history, dropped):
    history.add(1, [call(USUAL)])
    history.add(2, dropped)
    history.index()
    history.rewind(1)
    history.add(2, [call(WANTED)])


def an_indexed_block_is_replaced(history):
    replace_the_second_block(history, batch_of(call(USUAL)))


def a_block_is_replaced_while_its_postings_wait(history):
    replace_the_second_block(history, [call(USUAL)])
    history.add(3, batch_of(call(USUAL)))
    history.index()


def a_contract_calls_the_account(history, *, is_old_release=False):
    history.add(1, batch_of(call(USUAL, WANTED)), is_old_release=is_old_release)
    history.index()


def an_old_release_has_run_the_call(history):
    a_contract_calls_the_account(history, is_old_release=True)


def the_parts_of_a_segment_are_merged(history):
    for number, target in enumerate([*[WANTED] * indexer.PARTS_MAX, USUAL], 1):
        history.add(number, batch_of(call(target)))
        history.index()


def play(script):
    history = History(0)
    script(history)
    history.compare_logs(1, history.head, [WANTED], [])
    history.compare_accounts(1, history.head, [[WANTED]])


LOGS, ACCOUNT = Symptom("a search for logs differs"), Symptom("a search for accounts differs")
ANY = Symptom("differs from a scan|lacks its transaction|passed over in silence", Exception)
PLANTS = {
    "a search trusts a segment of dropped blocks": (
        (candidates, "is_valid", lambda *_: True),
        an_indexed_block_is_replaced,
        LOGS,
    ),
    "the indexer goes on with postings of dropped blocks": (
        (indexer, "_is_current", lambda *_: True),
        a_block_is_replaced_while_its_postings_wait,
        LOGS,
    ),
    "callees are left out": (
        (indexer._Draft, "add_callees", lambda *_: None),
        a_contract_calls_the_account,
        ACCOUNT,
    ),
    "merging forgets the earlier parts": (
        (indexer, "read_bucket", lambda *_: segments.bitmap_in(None)),
        the_parts_of_a_segment_are_merged,
        LOGS,
    ),
    "untraced blocks are forgotten": (
        (SegmentBlocks, "untraced_in", lambda *_: segments.bitmap_in(None)),
        an_old_release_has_run_the_call,
        ACCOUNT,
    ),
}


@pytest.mark.parametrize("name", PLANTS)
def test_a_planted_bug_is_found_by_its_script_and_by_random_lives(name, monkeypatch):
    plant, script, symptom = PLANTS[name]
    play(script)
    monkeypatch.setattr(*plant)
    expect(symptom, lambda _: play(script), [0])
    expect(ANY, live, range(SEARCHED))
