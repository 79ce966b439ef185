"""Frames switch between the interpreter and compiled blocks, and every loop checks the time."""

from __future__ import annotations

import pytest

from quarkparsec.limits import UNWATCHED_GAS_MAX
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.call import call
from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.instructions import frequent
from quarkparsec.runners.evm.jit.source import BlockWriter
from quarkparsec.runners.evm.jit.switch import go_on
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.types import Gas
from tests.runners.assembler import assemble, returning
from tests.runners.evm.jit.heating import AT_ONCE, NEVER, SOON, heat
from tests.runners.scene import KEY, SENDER, Scene, recipient

CONTRACT = recipient(1)
WAYS = pytest.mark.parametrize(
    "turns", [AT_ONCE, SOON, NEVER], ids=["blocks", "both", "interpreter"]
)

LOOPS = {
    "loop": "JUMPDEST 0 JUMP",
    "conditional loop": "JUMPDEST 1 0 JUMPI",
    "computed loop": "JUMPDEST 0 MLOAD JUMP",
    "full stack": "1 " * 1022 + "JUMPDEST 2044 JUMP",
    "recursion": "0 0 0 0 ADDRESS GAS STATICCALL",
}


@WAYS
@pytest.mark.parametrize("program", LOOPS.values(), ids=LOOPS)
def test_every_loop_checks_the_time_as_it_uses_gas(
    program: str, turns: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    heat(monkeypatch, turns)
    stage = Scene()
    stage.contract(CONTRACT, assemble(program))
    looks = iter(range(10**9))
    wanted = CallMessage(SENDER, CONTRACT, Gas(60 * UNWATCHED_GAS_MAX), frame_key=KEY)
    with pytest.raises(OutOfTime):
        call(stage.journal, wanted, stage.block, lambda: next(looks) == 40)


def test_checking_the_time_does_not_return_hot_code_to_the_interpreter(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    stage, returns = Scene(), list[int]()

    def noted(frame: Frame, entry: int) -> None:
        go_on(frame, entry)
        returns.append(frame.pc)

    for module in (interpreter, frequent):
        monkeypatch.setattr(module, "go_on", noted)
    stage.contract(CONTRACT, b"\x5b" * 2_000 + assemble("0 JUMP"))
    wanted = CallMessage(SENDER, CONTRACT, Gas(100 * UNWATCHED_GAS_MAX), frame_key=KEY)
    call(stage.journal, wanted, stage.block, lambda: False)
    returns.clear()
    call(stage.journal, wanted, stage.block, lambda: False)
    assert len(returns) < 10


@WAYS
def test_an_execution_without_a_limit_runs_to_its_end(
    turns: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    heat(monkeypatch, turns)
    stage = Scene()
    stage.contract(CONTRACT, assemble("0 JUMPDEST 1 ADD DUP1 5000 GT 2 JUMPI " + returning(1)))
    assert int.from_bytes(stage.execute(CONTRACT).output, "big") == 5000


@WAYS
@pytest.mark.parametrize(
    ("program", "words"),
    {
        "JUMPDEST 1 0 JUMP": "stack limit reached 1024 (1023)",
        "3 JUMPDEST 0 MSTORE 2 JUMP": "stack underflow (1 <=> 2)",
        "JUMPDEST 0 JUMP": "out of gas",
        "JUMPDEST MSIZE MLOAD POP 0 JUMP": "out of gas",
        "JUMPDEST GAS 5000 LT 12 JUMPI 0 JUMP JUMPDEST INVALID": "invalid opcode: INVALID",
        "JUMPDEST GAS 5000 LT 0 JUMPI 1 JUMP": "invalid jump destination",
        "JUMPDEST GAS 5000 LT 0 JUMPI 5 0 REVERT": "execution reverted",
    }.items(),
)
def test_a_loop_fails_with_the_same_error_compiled_or_interpreted(
    program: str, words: str, turns: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    heat(monkeypatch, turns)
    stage = Scene()
    stage.contract(CONTRACT, assemble(program))
    assert stage.execute(CONTRACT, gas_limit=60_000).error == words


CHECK = assemble("CALLVALUE ISZERO 9 JUMPI PUSH0 DUP1 REVERT STOP JUMPDEST 7 " + returning(1))
"""Reverts if it gets money, as Solidity writes it: the usual way is the jump."""


def block_of_check(monkeypatch: pytest.MonkeyPatch, *values: int) -> tuple[Scene, str]:
    """Interpret CHECK with these values. Returns the source that its first block has then."""
    heat(monkeypatch, SOON)
    stage = Scene()
    stage.contract(CONTRACT, CHECK)
    for value in values:
        stage.execute(CONTRACT, value=value)
    rules = RULES[stage.block.fork]
    return stage, BlockWriter(rules.programs.of(CHECK), rules.instructions, 0).write()


def test_a_block_follows_a_check_that_has_always_jumped(monkeypatch: pytest.MonkeyPatch) -> None:
    assert "REVERT" not in block_of_check(monkeypatch, 0, 0)[1]
    assert "REVERT" in block_of_check(monkeypatch, 0, 1)[1]
    assert "REVERT" in block_of_check(monkeypatch)[1]


def test_a_check_that_has_always_jumped_can_still_fail(monkeypatch: pytest.MonkeyPatch) -> None:
    interpreted = block_of_check(monkeypatch)[0].execute(CONTRACT, value=1)
    stage, _ = block_of_check(monkeypatch, *[0] * 100)
    assert 0 in RULES[stage.block.fork].programs.of(CHECK).blocks
    assert stage.execute(CONTRACT, value=1) == interpreted
    assert interpreted.error == "execution reverted"


@WAYS
def test_a_word_from_before_a_call_keeps_its_value(
    turns: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    heat(monkeypatch, turns)
    stage = Scene()
    echo = "0 0 5 0 4 GAS STATICCALL POP "
    stage.contract(CONTRACT, assemble("RETURNDATASIZE " + echo + returning(1)))
    assert stage.execute(CONTRACT).output == bytes(32)
