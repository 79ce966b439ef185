"""A study probes a bounded number of words, and tells a counter from other shared words by its step."""

from unittest.mock import Mock

import pytest

from quarkparsec.runners.patterns.study import COUNTER_STEP_MAX, PROBES_MAX, Study
from tests.runners.patterns.studied import pattern_of
from tests.runners.scene import recipient


@pytest.mark.parametrize("count", [PROBES_MAX, PROBES_MAX + 1])
def test_only_the_first_shared_words_are_probed(count, monkeypatch):
    monkeypatch.setattr(Study, "_is_conflict_key", probe := Mock(return_value=False))
    pattern_of(" ".join(f"{slot} SLOAD 100 ADD {slot} SSTORE" for slot in range(count)))
    assert probe.call_count == PROBES_MAX


@pytest.mark.parametrize(("step", "count"), [(COUNTER_STEP_MAX, 0), (COUNTER_STEP_MAX + 1, 1)])
def test_only_a_counter_may_choose_the_slot_that_is_written(step, count):
    code = f"CALLER 0 SLOAD {step} ADD DUP1 0 SSTORE 0 MSTORE 32 0 SHA3 SSTORE"
    assert len(pattern_of(code).conflict_names) == count


@pytest.mark.parametrize("count", [3, 4])
def test_a_pattern_has_a_bounded_number_of_keys_and_of_callees(count, monkeypatch):
    monkeypatch.setattr("quarkparsec.runners.patterns.study.USES_MAX", 3)
    assert len(pattern_of(" ".join(f"{slot} SLOAD" for slot in range(count))).uses) == 3
    calls = [f"0 0 0 0 0x{recipient(2 + n).hex()} GAS STATICCALL" for n in range(count - 1)]
    assert len(pattern_of(" ".join(calls)).callees) == 3
