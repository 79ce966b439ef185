"""Each expression has the same result as the interpreter's instruction."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.runners.evm.instructions.table import OSAKA
from quarkparsec.runners.evm.jit.operations import (
    COMPARISONS,
    ENVIRONMENT,
    EXPRESSIONS,
    ONE_WORD,
    THREE_WORDS,
    TWO_WORDS,
    fold,
)
from tests.runners.assembler import assemble, push, returning
from tests.runners.evm.jit.heating import AT_ONCE, NEVER, heat
from tests.runners.scene import Scene, recipient

CONTRACT = recipient(1)
EDGES = [
    0,
    1,
    2,
    7,
    30,
    31,
    32,
    255,
    256,
    2**64,
    2**128,
    2**255 - 1,
    2**255,
    2**256 - 2,
    2**256 - 1,
]
words = st.sampled_from(EDGES) | st.integers(0, 2**256 - 1) | st.integers(0, 300)


def run(opcode: int, operands: list[int]) -> bytes:
    """Run the instruction. Its operands come from memory, so that the compiler can't know them."""
    stores = b"".join([push(word) + push(32 * at) + b"\x52" for at, word in enumerate(operands)])
    loads = b"".join([push(32 * at) + b"\x51" for at in reversed(range(len(operands)))])
    stage = Scene(fork="osaka")
    stage.contract(CONTRACT, stores + loads + bytes((opcode,)) + assemble(returning(1)))
    done = stage.execute(CONTRACT, data=bytes(range(1, 60)), value=5)
    assert done.status == 1
    return done.output


@pytest.mark.parametrize("opcode", sorted(EXPRESSIONS), ids=hex)
def test_an_expression_has_the_same_result_as_the_instruction(opcode: int) -> None:
    count = OSAKA[opcode][2]

    @given(st.lists(words, min_size=count, max_size=count))
    def check(operands: list[int]) -> None:
        with pytest.MonkeyPatch.context() as patch:
            heat(patch, NEVER)
            interpreted = run(opcode, operands)
            heat(patch, AT_ONCE)
            assert run(opcode, operands) == interpreted

    check()


def test_every_expression_takes_the_right_number_of_words() -> None:
    takes = {0: ENVIRONMENT, 1: ONE_WORD, 2: TWO_WORDS | COMPARISONS, 3: THREE_WORDS}
    for count, expressions in takes.items():
        assert {OSAKA[opcode][2] for opcode in expressions} == {count}


@given(words, words)
def test_folded_constants_have_the_instructions_result(a: int, b: int) -> None:
    with pytest.MonkeyPatch.context() as patch:
        heat(patch, NEVER)
        for opcode in (0x01, 0x03, 0x1B):
            folded = fold(opcode, a, b)
            assert folded is not None
            assert run(opcode, [a, b]) == folded.to_bytes(32, "big")
    assert fold(0x04, a, b) is None


@pytest.mark.parametrize("pushed", [0, 1, 3])
def test_words_from_before_a_block_are_duplicated_and_swapped(
    monkeypatch: pytest.MonkeyPatch, pushed: int
) -> None:
    """TLOAD puts all words on the frame's stack."""
    moves = [f"DUP{depth}" for depth in range(1, 17)] + [f"SWAP{depth}" for depth in range(1, 17)]
    body = " ".join(f"0 TLOAD POP {'PC NOT ' * pushed}{move}" for move in moves)
    stage, outputs = Scene(), []
    stage.contract(CONTRACT, assemble(f"{'PC ' * 17}{body} {returning(33 + 32 * pushed)}"))
    for turns in (NEVER, AT_ONCE):
        heat(monkeypatch, turns)
        outputs.append(stage.execute(CONTRACT).output)
    assert outputs[0] == outputs[1] != b""
