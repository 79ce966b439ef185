"""An estimate is enough gas, and hardly more than needed."""

from __future__ import annotations

from typing import Any

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm import estimate as estimating
from quarkparsec.runners.evm.estimate import TOLERANCE, AlwaysFails, estimate_gas, estimate_in_all
from quarkparsec.types import Gas, Recipient, Wei
from tests.runners.assembler import assemble, deploying
from tests.runners.scene import KEY, SENDER, Scene, recipient
from tests.spies import spy

CONTRACT = recipient(1)
DEEP = recipient(2)
CAP = Gas(20_000_000)
PROGRAMS = {
    "stores": "7 0 SSTORE STOP",
    "is refunded": "0 1 SSTORE 0 2 SSTORE STOP",
    "passes all but one 64th": f"0 0 0 0 0 {int.from_bytes(DEEP, 'big'):#x} GAS CALL ISZERO 60 JUMPI STOP",
    "wants gas to be left": "100000 GAS LT 60 JUMPI STOP",
}
"""A jump to 60 fails."""


def never() -> bool:
    return False


def estimate(stage: Scene, to: Recipient | None = CONTRACT, **fields: Any) -> Gas:
    wanted = CallMessage(SENDER, to, Gas(0), frame_key=KEY)._replace(**fields)
    return estimate_gas(stage.journal, wanted, stage.block, CAP, never)


def scene(program: str) -> Scene:
    made = Scene()
    made.contract(CONTRACT, assemble(program), storage={1: 1, 2: 2}, balance=5)
    made.contract(DEEP, assemble("9 0 SSTORE STOP"))
    return made


@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_an_estimate_is_enough_and_much_less_is_not(program: str) -> None:
    gas = estimate(scene(program))
    assert scene(program).execute(CONTRACT, gas_limit=gas).status == 1
    too_little = int(gas * (1 - TOLERANCE)) - 1
    assert scene(program).execute(CONTRACT, gas_limit=too_little).status == 0


def test_a_transfer_needs_21000() -> None:
    assert estimate(Scene(), recipient(7), value=Wei(1)) == 21_000


def test_a_creation_can_be_estimated() -> None:
    gas = estimate(Scene(), None, data=deploying(bytes(100)))
    assert Scene().execute(None, data=deploying(bytes(100)), gas_limit=gas).status == 1


def test_the_estimate_of_a_reverting_call_gives_its_reason() -> None:
    with pytest.raises(AlwaysFails, match="execution reverted") as failed:
        estimate(scene("42 0 MSTORE 32 0 REVERT"))
    assert int.from_bytes(failed.value.result.output, "big") == 42


def test_the_estimate_of_a_call_that_never_has_enough_gas_is_an_error() -> None:
    with pytest.raises(Rejected, match="gas required exceeds allowance \\(20000000\\)"):
        estimate(scene("JUMPDEST 0 JUMP"))


def test_a_sender_with_a_fee_cap_can_spend_what_it_has() -> None:
    stage = scene("7 0 SSTORE STOP")
    stage.state.put(SENDER, 300_000)
    with pytest.raises(Rejected, match="gas required exceeds allowance \\(30000\\)"):
        estimate(stage, max_fee_per_gas=Wei(10))
    with pytest.raises(Rejected, match="insufficient funds for transfer"):
        estimate(stage, max_fee_per_gas=Wei(10), value=Wei(300_001))


def test_an_estimate_changes_nothing() -> None:
    stage = scene("7 0 SSTORE STOP")
    estimate(stage)
    assert stage.working.changes() == {}


@pytest.mark.parametrize("times", [(1, 2), (2, 1)])
def test_an_estimate_for_several_blocks_is_that_of_the_dearest(times) -> None:
    stage = scene("1 TIMESTAMP SUB 0 SSTORE STOP")  # only the later time fills a new slot
    wanted = CallMessage(SENDER, CONTRACT, Gas(0), frame_key=KEY)
    blocks = [stage.block._replace(timestamp=each) for each in times]
    cheap, dear = sorted(estimate_gas(stage.journal, wanted, each, CAP, never) for each in blocks)
    assert estimate_in_all(stage.journal, wanted, blocks, CAP, never) == dear > cheap + 15_000


@pytest.mark.parametrize(("left", "runs"), [(3_500, 6), (300_000, 13)])
def test_a_call_that_needs_a_little_more_than_the_guess_takes_few_runs(
    monkeypatch: pytest.MonkeyPatch, left: int, runs: int
) -> None:
    program = f"7 0 SSTORE {left} GAS LT 60 JUMPI STOP"
    made = spy(monkeypatch, estimating, "call")
    gas = estimate(scene(program))
    assert len(made) <= runs
    assert scene(program).execute(CONTRACT, gas_limit=gas).status == 1
    assert scene(program).execute(CONTRACT, gas_limit=int(gas * (1 - TOLERANCE)) - 1).status == 0


def test_a_call_with_a_reentrancy_guard_takes_three_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Like a swap, it gets a refund, and its last write costs less than the gas that must be left for it."""
    writes = " ".join(f"7 {slot} SSTORE" for slot in range(3, 9))
    made = spy(monkeypatch, estimating, "call")
    estimate(scene(f"2 1 SSTORE {writes} 1 1 SSTORE STOP"))
    assert len(made) == 3


@pytest.mark.parametrize("words", range(1, 9))
def test_an_estimate_is_enough_for_an_inner_call_whose_failure_is_ignored(words: int) -> None:
    def ignoring() -> Scene:
        made = scene(f"0 0 0 0 0 {int.from_bytes(recipient(3), 'big'):#x} GAS CALL STOP")
        writes = " ".join(f"9 {slot} SSTORE" for slot in range(words))
        made.contract(recipient(3), assemble(f"{writes} 0 0 LOG0"))
        return made

    assert ignoring().execute(CONTRACT, gas_limit=estimate(ignoring())).logs
