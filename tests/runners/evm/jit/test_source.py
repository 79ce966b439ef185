"""The Python source of a block is always valid and never too long."""

from __future__ import annotations

import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quarkparsec.runners.evm.instructions.table import OSAKA
from quarkparsec.runners.evm.jit.program import Programs
from quarkparsec.runners.evm.jit.source import PLAIN, BlockWriter
from tests.runners.assembler import assemble

LENGTH_MAX = 200_000
"""The maximum length of a block's source. The longest have 128 exits with 16 words each."""


def written(code: bytes) -> str:
    program = Programs(OSAKA).of(code)
    return BlockWriter(program, OSAKA, 0).write()


@settings(max_examples=300, deadline=None)
@given(st.binary(max_size=400) | st.lists(st.sampled_from(sorted(PLAIN)), max_size=400).map(bytes))
def test_the_source_of_any_code_compiles(code: bytes) -> None:
    source = written(code)
    compile(source, "block", "exec")
    assert len(source) < LENGTH_MAX


@pytest.mark.parametrize(
    "program",
    [
        "0 CALLDATALOAD " + "ISZERO " * 200,
        "0 CALLDATALOAD " + "NOT " * 200,
        "0 CALLDATALOAD " + "DUP1 ADD " * 100,
        "GAS " + "CALLER " * 60 + "DUP16 0 JUMPI " * 60,
        f"{2**256 - 1} " * 100 + "CALLER 0 JUMPI " * 100,
    ],
    ids=["conditions", "nesting", "doubling", "ways out", "long ways out"],
)
def test_no_code_has_an_excessively_long_source(program: str) -> None:
    source = written(assemble("JUMPDEST " + program))
    compile(source, "block", "exec")
    assert len(source) < LENGTH_MAX


def test_a_contracts_data_only_appears_as_numbers() -> None:
    source = written(b"\x7f" + b"import os;print(1)".ljust(32, b"\n") + assemble("0 MSTORE STOP"))
    strange = re.sub(r"0x[0-9a-f]+|[0-9]+", "", source)
    assert strange == re.sub(r"0x[0-9a-f]+|[0-9]+", "", written(assemble("1 0 MSTORE STOP")))


def test_unused_words_are_not_computed() -> None:
    assert "message" not in written(assemble("CALLER 7 MUL POP STOP"))


def test_a_block_grows_the_memory_once_for_the_same_place() -> None:
    assert written(assemble("1 32 MSTORE 2 0 MSTORE 64 0 SHA3")).count("extend_memory") == 1


def test_hashing_nothing_says_nothing_about_the_size_of_the_memory() -> None:
    assert written(assemble("0 64 SHA3 0 MLOAD")).count("extend_memory") == 2


def test_constants_stay_constants_across_an_instruction_of_the_table() -> None:
    assert "land" not in written(assemble("7 0 SLOAD POP JUMP JUMPDEST JUMPDEST JUMPDEST"))
