"""The facts that are stored about a code: its jump destinations, and which parts are hot."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.limits import BLOCK_INSTRUCTIONS_MAX
from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.instructions.table import PRAGUE
from quarkparsec.runners.evm.jit.program import (
    CACHED_SOURCE_MAX,
    COMPILING_CREDIT_MAX,
    ENTRIES_MAX,
    HOT_TURNS,
    Programs,
)
from quarkparsec.runners.evm.jit.source import BLOCK_SOURCE_MAX, BlockWriter, usual_run
from quarkparsec.runners.py_evm import InvalidJumpDestination
from tests.runners.assembler import assemble
from tests.runners.evm.jit.heating import heat
from tests.runners.scene import Scene, recipient

codes = st.lists(st.sampled_from([b"\x5b", b"\x60", b"\x61", b"\x7f", b"\x01"]), max_size=300)


def destinations(code: bytes) -> set[int]:
    """Walk through the code from the start, as in the Yellow Paper (section 9.4.3)."""
    found, position = set(), 0
    while position < len(code):
        opcode = code[position]
        if opcode == 0x5B:
            found.add(position)
        position += opcode - 0x5E if 0x60 <= opcode <= 0x7F else 1
    return found


@given(codes, st.randoms())
def test_destinations_are_the_jumpdests_outside_of_push_data(
    parts: list[bytes], dice: object
) -> None:
    code = b"".join(parts)
    program = Programs(PRAGUE).of(code)
    positions = list(range(len(code) + 2))
    dice.shuffle(positions)  # type: ignore[attr-defined]
    assert {at for at in positions if program.is_destination(at)} == destinations(code)


def test_other_positions_are_invalid_destinations() -> None:
    program = Programs(PRAGUE).of(assemble("JUMPDEST 0x5b"))
    assert program.land(0) == 0
    for position in (1, 2, 3, 2**256 - 1):
        with pytest.raises(InvalidJumpDestination):
            program.land(position)


def turns_until_hot(code: bytes) -> int:
    program = Programs(PRAGUE).of(code)
    turns = 0
    while program.heat(0) is None:
        turns += 1
    return turns


def test_short_blocks_are_compiled_later_than_long_ones() -> None:
    assert turns_until_hot(assemble("1 POP " * BLOCK_INSTRUCTIONS_MAX)) == HOT_TURNS
    assert turns_until_hot(assemble("JUMPDEST 0 JUMP")) > 30 * HOT_TURNS


def test_the_rest_of_a_long_sequence_is_as_hot_as_its_start(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    heat(monkeypatch, HOT_TURNS)
    program = Programs(PRAGUE).of(assemble("1 POP " * BLOCK_INSTRUCTIONS_MAX))
    while program.heat(0) is None:
        pass
    assert program.heat(3 * BLOCK_INSTRUCTIONS_MAX // 2) is not None


def test_threads_can_compile_blocks_at_the_same_time(monkeypatch: pytest.MonkeyPatch) -> None:
    heat(monkeypatch, HOT_TURNS)
    program = Programs(PRAGUE).of(assemble("JUMPDEST " * 200))
    entries = range(200)

    def heat_all(_: int) -> None:
        for entry in entries:
            while program.heat(entry) is None:
                pass

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(heat_all, range(4)))
    for entry in entries:
        assert program.blocks[entry].__code__.co_filename == f"<block at {entry}>"


def test_the_facts_about_entries_are_limited() -> None:
    program = Programs(PRAGUE).of(assemble("JUMPDEST " * 3 * ENTRIES_MAX))
    for entry in range(3 * ENTRIES_MAX):
        assert program.land(entry) == entry
        program.heat(entry)
    assert len(program._destinations) <= ENTRIES_MAX
    assert len(program._turns_left) <= ENTRIES_MAX


@pytest.mark.parametrize(("characters", "blocks"), [(CACHED_SOURCE_MAX // 10, 10), (0, 70_000)])
def test_a_code_is_forgotten_when_blocks_are_too_large_or_too_many(
    characters: int, blocks: int
) -> None:
    programs = Programs(PRAGUE)
    program = programs.of(b"\x00")
    for count in range(blocks):
        assert count > 0.9 * blocks or programs.of(b"\x00") is program
        programs.count_block(characters)
    assert programs.of(b"\x00") is not program


def test_a_block_ends_early_if_each_exit_has_to_write_many_long_words() -> None:
    code = (b"\x7f" + b"\xff" * 32) * 15 + assemble("PUSH0 " + "TLOAD " * 110)
    source = BlockWriter(Programs(PRAGUE).of(code), PRAGUE, 0).write()
    assert BLOCK_SOURCE_MAX < len(source) < 1.3 * BLOCK_SOURCE_MAX


def test_only_instructions_that_ran_pay_for_compiling(monkeypatch: pytest.MonkeyPatch) -> None:
    programs = Programs(PRAGUE)
    monkeypatch.setitem(RULES, "prague", RULES["prague"]._replace(programs=programs))
    stage, code = Scene(), assemble("JUMPDEST " * 10 * BLOCK_INSTRUCTIONS_MAX)
    contract = stage.contract(recipient(1), code)
    for _ in range(2 * HOT_TURNS):
        assert stage.execute(contract, gas_limit=21_000).error == "out of gas"
    stage.execute(contract)
    assert len(programs.of(code).blocks) == 1
    for _ in range(10):
        stage.execute(contract)
    assert len(programs.of(code).blocks) == 2


def test_the_credit_that_can_be_saved_up_is_limited() -> None:
    programs = Programs(PRAGUE)
    programs.credit = 100 * COMPILING_CREDIT_MAX
    programs.pay(COMPILING_CREDIT_MAX)
    assert programs.credit < 0


def test_code_behind_checks_that_always_end_the_same_way_counts_for_the_heat() -> None:
    code = assemble("CALLVALUE 5 JUMPI STOP JUMPDEST " + "1 POP " * BLOCK_INSTRUCTIONS_MAX)
    program = Programs(PRAGUE).of(code)
    assert usual_run(program, PRAGUE, 0).length == 3
    program.heat(5)
    assert usual_run(program, PRAGUE, 0).length == BLOCK_INSTRUCTIONS_MAX
    program.note_passed(4)
    assert usual_run(program, PRAGUE, 0).length == 3


def test_a_short_loop_counts_once_for_the_heat() -> None:
    program = Programs(PRAGUE).of(assemble("JUMPDEST 0 JUMP"))
    program.heat(0)
    assert usual_run(program, PRAGUE, 0).length == 3


def test_looking_behind_jumps_is_paid_for() -> None:
    programs = Programs(PRAGUE)
    program = programs.of(assemble("3 JUMP JUMPDEST 7 JUMP JUMPDEST STOP"))
    for _ in range(HOT_TURNS):
        for entry in (0, 3, 7):
            program.heat(entry)
    program.heat(0)
    overdrawn = programs.credit
    program.heat(3)
    assert programs.credit == overdrawn < 0
