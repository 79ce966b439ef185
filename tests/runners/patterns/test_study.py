"""A study probes a bounded number of words, and tells a counter from other shared words by its step."""

from unittest.mock import Mock

import pytest

from quarkparsec.runners.patterns.study import COUNTER_STEP_MAX, PROBES_MAX, Study
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.word_table import WordTable
from tests.runners.assembler import assemble
from tests.runners.scene import Scene, recipient


def conflict_keys_of(code):
    scene = Scene()
    contract = scene.contract(recipient(1), assemble(code))
    table = WordTable(scene.working.shard, StaleCopies(), {})
    return len(Study(scene.transaction(contract), table, scene.block).pattern().conflict_names)


@pytest.mark.parametrize("count", [PROBES_MAX, PROBES_MAX + 1])
def test_only_the_first_shared_words_are_probed(count, monkeypatch):
    monkeypatch.setattr(Study, "_is_conflict_key", probe := Mock(return_value=False))
    conflict_keys_of(" ".join(f"{slot} SLOAD 100 ADD {slot} SSTORE" for slot in range(count)))
    assert probe.call_count == PROBES_MAX


@pytest.mark.parametrize(("step", "count"), [(COUNTER_STEP_MAX, 0), (COUNTER_STEP_MAX + 1, 1)])
def test_only_a_counter_may_choose_the_slot_that_is_written(step, count):
    code = f"CALLER 0 SLOAD {step} ADD DUP1 0 SSTORE 0 MSTORE 32 0 SHA3 SSTORE"
    assert conflict_keys_of(code) == count
