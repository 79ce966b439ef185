"""Batches of a leg change no result, and waste few runs, whichever calls the pass needs."""

from random import Random

import pytest

from quarkparsec.runners.patterns.word_runner import WordRunner
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.sums.runs_ahead import RunsAhead
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.word_table import NONCE, WordTable
from tests.runners.assembler import assemble
from tests.runners.scene import Scene, recipient

COUNT = 200
COUNTER = recipient(1) + bytes(32)


def make_pass(is_needed):
    """Run the needed calls of a counter. Return the counts that they have logged, and the `RunsAhead`."""
    scene = Scene()
    counter = scene.contract(recipient(1), assemble("0 SLOAD 1 ADD DUP1 0 SSTORE 0 0 LOG1"))
    table = WordTable(scene.working.shard, StaleCopies(), {})
    calls = [
        scene.transaction(counter, nonce=nonce, hash=nonce.to_bytes(32)) for nonce in range(COUNT)
    ]
    runner = WordRunner(table, scene.block)
    ahead, counts = RunsAhead(runner, BlockTime()), []
    table.words.update({COUNTER: 0, calls[0].sender: 10**30})
    table.contracts[calls[0].sender] = None
    for index, call in enumerate(calls):
        if is_needed(index):
            run, _ = ahead.run(index, call, lambda index=index: iter(calls[index:]))
            counts.append(int.from_bytes(run.done.logs[0].topics[0]))
        else:
            runner.journal.add({call.sender: NONCE})
    ahead.clear()
    return counts, ahead


def test_a_pass_that_needs_every_run_makes_most_of_them_ahead(monkeypatch):
    alone, usual = [], WordRunner.run
    monkeypatch.setattr(WordRunner, "run", lambda *arguments: alone.append(1) or usual(*arguments))
    counts, ahead = make_pass(lambda _: True)
    assert (counts, ahead.wasted, len(alone)) == ([*range(1, COUNT + 1)], 0, 4)


@pytest.mark.parametrize("share", [0.3, 0.8, 0.95])
def test_at_most_one_run_is_wasted_for_two_that_are_needed(share):
    random = Random(share)
    counts, ahead = make_pass(lambda _: random.random() < share)
    assert counts == [*range(1, len(counts) + 1)]
    assert ahead.wasted <= len(counts) / 2
