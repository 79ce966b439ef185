"""What is special about steps."""

import tracemalloc
from typing import Any

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.wire.traces import TraceOptions
from tests.shard.calls.tracers.scenes import RecordedScene, recorded

SCENES = recorded()


def steps(scene: str, **options: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = RecordedScene(SCENES[scene]).trace(TraceOptions(**options))[
        "structLogs"
    ]
    return found


@pytest.mark.parametrize(
    ("scene", "error", "op", "charged"),
    [
        ("all gas used", "out of gas", "SLOAD", 0),
        ("too few words", "stack underflow (1 <=> 2)", "ADD", 3),
    ],
)
def test_the_step_that_fails_for_gas_or_stack_says_so(
    scene: str, error: str, op: str, charged: int
) -> None:
    """The step's cost is what was charged before it failed."""
    *others, last = steps(scene)
    assert (last["op"], last["error"], last["gasCost"]) == (op, error, charged)
    assert not any("error" in step for step in others)


def test_a_limit_ends_the_list_but_not_the_execution() -> None:
    whole = RecordedScene(SCENES["calls of all kinds"]).trace(TraceOptions())
    short = RecordedScene(SCENES["calls of all kinds"]).trace(TraceOptions(limit=5))
    assert short == whole | {"structLogs": whole["structLogs"][:5]}


def test_parts_of_steps_can_be_left_out() -> None:
    (step, *_) = steps("words that go back to zero", disable_stack=True, disable_storage=True)
    assert step.keys() == {"pc", "op", "gas", "gasCost", "depth", "refund"}


def test_memory_is_shown_in_words() -> None:
    last = steps("a precompiled contract", enable_memory=True)[-1]
    assert last["memory"] == ["0x" + "1234".rjust(64, "0")]


@pytest.mark.slow
def test_a_trace_that_grows_too_large_ends() -> None:
    scene = SCENES["all gas used"]
    endless = scene | {
        "transaction": scene["transaction"] | {"gas": DEFAULT_LIMITS.trace_bytes // 3}
    }
    with pytest.raises(
        Rejected, match=r"^the trace is larger than 24000000 bytes; .*tracesizecap is 24MB$"
    ):
        RecordedScene(endless).trace(TraceOptions())


def test_a_step_takes_memory_in_proportion_to_its_text() -> None:
    prepared = RecordedScene(SCENES["all gas used"])
    tracemalloc.start()
    try:
        found = prepared.trace(TraceOptions(limit=2_000))["structLogs"]
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < 3_000 * len(found), "that includes parsing it here"
