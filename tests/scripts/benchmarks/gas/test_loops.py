"""The loops run the intended instructions, and cover all of them."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from benchmarks.gas.command import Bench
from benchmarks.gas.loops import CALLEES, loops
from eth.vm.forks.prague.opcodes import PRAGUE_OPCODES

from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.runners.evm.instructions import opcodes as op

GAS = 200_000
ENDS = {0x00, 0xF3, 0xFD}
"""STOP, RETURN and REVERT end a frame, so their cost is part of a call's."""


@pytest.fixture(scope="module")
def bench(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    bench = Bench(Path(tmp_path_factory.mktemp("bench")) / "state")
    yield bench
    bench.close()


def test_a_loop_ends_when_it_runs_out_of_gas(bench: Bench) -> None:
    for loop in loops():
        assert bench.measure(loop, GAS).error == "out of gas", loop.name


def test_every_opcode_and_precompiled_contract_is_in_a_loop() -> None:
    found = {
        opcode
        for code in [each.code for each in loops()] + [*CALLEES.values()]
        for opcode in opcodes(code)
    }
    # one PUSH, DUP, SWAP and LOG can represent the others
    families = {
        *range(0x5F, 0xA0),
        *range(0xA0, 0xA5),
    }
    assert {*PRAGUE_OPCODES, op.CLZ} - found - families - ENDS == set()
    names = [loop.name for loop in loops()]
    for recipient in PRECOMPILES["osaka"]:
        assert any(name.startswith(f"{int.from_bytes(recipient):#04x} ") for name in names)
    assert len(set(names)) == len(names)


def opcodes(code: bytes) -> Iterator[int]:
    position = 0
    while position < len(code):
        yield code[position]
        position += code[position] - 0x5E if 0x60 <= code[position] <= 0x7F else 1
