"""The tracers show what other clients show."""

from copy import deepcopy
from typing import Any, Final

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.shard.calls.tracers.table import tracer_for
from quarkparsec.wire.traces import TraceOptions
from tests.shard.calls.tracers.scenes import TRACERS, RecordedScene, recorded

SCENES: Final = recorded()
COINBASE: Final = "0x" + "00" * 20

WORDS: Final = {
    "OutOfGas": "out of gas",
    "out of gas: not enough gas for reentrancy sentry": "out of gas",
    "InvalidJump": "invalid jump destination",
    "InvalidFEOpcode": "invalid opcode: INVALID",
    "StateChangeDuringStaticCall": "write protection",
    "StackUnderflow": "stack underflow (1 <=> 2)",
    "OutOfFunds": "insufficient balance for transfer",
}
"""Where anvil has other words for errors than geth."""


def calls(theirs: Any, ours: Any) -> None:
    """In geth, the transaction's own call has all its gas, and calls that fail emit nothing."""
    theirs["gas"] = ours["gas"]
    _mend_call(theirs)


def _mend_call(call: dict[str, Any]) -> None:
    if "error" in call:
        call["error"] = WORDS.get(call["error"], call["error"])
        call.pop("logs", None)
    for each in call.get("calls", ()):
        _mend_call(each)


def accounts(theirs: Any, _: Any) -> None:
    """Accounts that don't exist before aren't shown, and neither is the coinbase, which isn't paid yet."""
    for who in [who for who, account in theirs.items() if who == COINBASE or _is_empty(account)]:
        del theirs[who]


def _is_empty(account: dict[str, Any]) -> bool:
    words = account.get("storage", {}).values()
    return (
        account["balance"] == "0x0"
        and account.keys() <= {"balance", "storage"}
        and not any(int(word, 16) for word in words)
    )


def changes(theirs: Any, _: Any) -> None:
    """Differences show no accounts that didn't exist before."""
    theirs["pre"] = {who: each for who, each in theirs["pre"].items() if not _is_empty(each)}


def steps(theirs: Any, ours: Any) -> None:
    """What anvil says about a step that fails, and about the prices of creations, isn't what geth says."""
    for step, own in zip(theirs["structLogs"], ours["structLogs"], strict=True):
        if "error" in step or step["op"] in ("CREATE", "CREATE2"):
            for name in ("error", "gasCost", "storage"):
                step.pop(name, None)
                own.pop(name, None)
        if step["op"] == "SSTORE":  # geth counts the refund before the step, with its price
            step["refund"] = own["refund"]


MEND: Final = {"calls": calls, "before": accounts, "changes": changes, "steps": steps}


@pytest.mark.parametrize("scene", SCENES)
@pytest.mark.parametrize("name", TRACERS)
def test_a_trace_is_the_same_as_another_client_has_recorded(scene: str, name: str) -> None:
    _, _, options = TRACERS[name]
    ours = RecordedScene(SCENES[scene]).trace(options)
    theirs = deepcopy(SCENES[scene]["traces"][name])
    MEND[name](theirs, ours)
    assert ours == theirs


def test_a_tracer_that_does_not_exist_is_refused() -> None:
    with pytest.raises(InvalidInput):
        tracer_for(TraceOptions("jsTracer"))
