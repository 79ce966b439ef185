"""How frames end, with geth's messages, and how deeply they can nest."""

import sys
import threading

import pytest

from quarkparsec.runners.dispatch import execute
from quarkparsec.types import Gas
from tests.runners.assembler import assemble, push
from tests.runners.evm.engines import plain
from tests.runners.scene import SENDER, Scene, done, recipient

CONTRACT = recipient(1)
CODE_TOO_LARGE = assemble("24577 0 RETURN")
INITCODE_TOO_LARGE = assemble("49153 0 0 CREATE STOP")

FAULTS = {
    "JUMPDEST 0 JUMP": "out of gas",
    "INVALID": "invalid opcode: INVALID",
    "1 ADD": "stack underflow (1 <=> 2)",
    "POP": "stack underflow (0 <=> 1)",
    "JUMPDEST 1 0 JUMP": "stack limit reached 1024 (1023)",
    "1 JUMP": "invalid jump destination",
    "0xffffffffffffffffffff JUMP": "invalid jump destination",
    "2 JUMP": "invalid jump destination",
    "1 0 0 RETURNDATACOPY": "return data out of bounds",
    "0 0 REVERT": "execution reverted",
    "1 0 MLOAD 0xffffffffffffffff MLOAD": "out of gas",
}
STATIC_FAULTS = ["1 0 SSTORE", "1 0 TSTORE", "0 0 LOG0", "0 0 0 CREATE", "0 SELFDESTRUCT"]


@pytest.mark.parametrize(("program", "words"), FAULTS.items())
def test_errors_have_geths_messages(program: str, words: str) -> None:
    stage = Scene()
    stage.contract(CONTRACT, assemble(program))
    ended = stage.execute(CONTRACT, gas_limit=200_000)
    assert (ended.status, ended.error) == (0, words)


@pytest.mark.parametrize(
    ("initcode", "words"),
    [
        (CODE_TOO_LARGE, "max code size exceeded"),
        (INITCODE_TOO_LARGE, "max initcode size exceeded"),
        (push(0xEF) + assemble("0 MSTORE8 1 0 RETURN"), "invalid code: must not begin with 0xef"),
        (assemble("9000 0 RETURN"), "contract creation code storage out of gas"),
    ],
    ids=["code", "init code", "first byte", "deposit"],
)
def test_a_refused_creation_has_geths_message(initcode: bytes, words: str) -> None:
    assert Scene().execute(None, data=initcode).error == words


def test_the_error_for_an_undefined_opcode_has_its_number() -> None:
    stage = Scene()
    stage.contract(CONTRACT, b"\x0c")
    assert stage.execute(CONTRACT).error == "invalid opcode: opcode 0xc not defined"


@pytest.mark.parametrize("program", STATIC_FAULTS)
def test_nothing_can_be_written_inside_a_static_call(program: str) -> None:
    callee = recipient(2)
    word = hex(int.from_bytes(callee, "big"))
    stage = Scene()
    stage.contract(CONTRACT, assemble(f"0 0 0 0 {word} 90000 STATICCALL 0 MSTORE 32 0 RETURN"))
    stage.contract(callee, assemble(f"{program} STOP"))
    assert stage.execute(CONTRACT).output == bytes(32)


def test_a_jump_into_the_data_of_a_push_fails() -> None:
    stage = Scene()
    stage.contract(CONTRACT, assemble("3 JUMP") + b"\x60\x5b\x00")
    assert stage.execute(CONTRACT).error == "invalid jump destination"


def test_code_ends_with_an_implicit_stop_and_zeros() -> None:
    stage = Scene()
    stage.contract(CONTRACT, b"\x61\x01")
    assert stage.execute(CONTRACT).status == 1


def depth_reached(stage: Scene) -> int:
    """Calls itself as deeply as possible. Each frame increments slot 0."""
    program = "0 SLOAD 1 ADD 0 SSTORE 0 0 0 0 0 ADDRESS GAS CALL STOP"
    stage.contract(CONTRACT, assemble(program))
    # Each call passes on all but one 64th, so this much reaches the last one.
    block = stage.block._replace(gas_limit=Gas(2**62))
    stage.state.put(SENDER, 2**60)
    transaction = stage.transaction(
        CONTRACT, gas_limit=2**50, max_fee_per_gas=7, max_priority_fee_per_gas=0
    )
    outcome = execute(stage.working, transaction, stage.journal.frame_key, block)
    assert done(outcome).status == 1
    return stage.slot(CONTRACT, 0)


def test_calls_can_nest_1024_deep_after_another_package_has_lowered_pythons_limit() -> None:
    usual = sys.getrecursionlimit()
    sys.setrecursionlimit(1000)
    try:
        with plain():
            assert depth_reached(Scene()) == 1025
    finally:
        sys.setrecursionlimit(usual)


def test_calls_can_nest_1024_deep_even_in_a_thread() -> None:
    reached: list[int] = []
    thread = threading.Thread(target=lambda: reached.append(depth_reached(Scene())))
    thread.start()
    thread.join()
    assert reached == [1025]
