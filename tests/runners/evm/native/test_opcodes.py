"""The native interpreter against the plain one, and planted mistakes that the comparison must find."""

import random

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.native.events import Events
from quarkparsec.runners.evm.native.requests import Requests
from tests.plants import expect
from tests.runners.assembler import assemble, returning
from tests.runners.evm.engines import (
    DIFFERENT,
    in_a_plain_host,
    interpreter_with,
    native,
    require_agreement,
    running_in,
)
from tests.runners.evm.native.fuzzing import CONTRACTS, Case, compare, edge
from tests.runners.scene import Scene, recipient
from tests.settings import IS_QUICK, amount

CONTRACT = recipient(1)
BATCH = 500
"""Seeds of one test."""
BATCHES = max(1, amount("EVM_PROGRAMS", 20_000, quick=2_000) // len(CONTRACTS) // BATCH)
SEARCHED = 20_000
"""Seeds, of which hundreds show each planted mistake. No lucky one is needed, and the first ends the search."""


@pytest.mark.slow
@pytest.mark.parametrize("batch", range(BATCHES))
def test_random_programs_have_the_same_results_in_both_interpreters(batch):
    for seed in range(batch * BATCH, (batch + 1) * BATCH):
        compare(seed)


def test_division_is_exact_where_estimated_digits_are_too_large():
    dice, scene = random.Random(1), Scene()
    load = "64 CALLDATALOAD 32 CALLDATALOAD 0 CALLDATALOAD"
    words = " ".join(
        f"{load} {name} {32 * n} MSTORE" for n, name in enumerate(("DIV", "MOD", "MULMOD"))
    )
    scene.contract(CONTRACT, assemble(f"{words} 96 0 RETURN"))
    with native():
        for _ in range(2_000 if IS_QUICK else 20_000):
            a, b, c = edge(dice), edge(dice) or 1, edge(dice) or 3
            output = scene.execute(
                CONTRACT, data=b"".join(n.to_bytes(32) for n in (a, b, c))
            ).output
            assert output == b"".join(n.to_bytes(32) for n in (a // b, a % b, a * b % c)), (
                a,
                b,
                c,
            )


def test_keccak_is_right_across_its_block_boundaries():
    scene = Scene()
    hashing = "CALLDATASIZE 0 0 CALLDATACOPY CALLDATASIZE 0 SHA3"
    scene.contract(CONTRACT, assemble(f"{hashing} {returning(1)}"))
    with native():
        for size in range(3 * 136 + 2):
            data = random.Random(size).randbytes(size)
            assert scene.execute(CONTRACT, data=data).output == keccak(data)


def expect_a_difference(*programs):
    """The programs must show a planted mistake, and random ones must be varied enough to show it, too."""
    case = Case([assemble(each) for each in programs])
    expect(DIFFERENT, lambda _: require_agreement(case.results, programs), [0])
    expect(DIFFERENT, compare, range(SEARCHED))


SECOND = f"0x{CONTRACTS[1].hex()}"
IN_THE_MACHINE = {
    "a shift wraps around": (
        {op.SAR: lambda _, a, b: b.signed_shift(a & 255)},
        [f"5 256 SAR {returning(1)}"],
    ),
    "return data has no end": (
        {op.RETURNDATACOPY: lambda m, *words: m.copy(m.returned(), *words)},
        ["1 0 0 RETURNDATACOPY"],
    ),
    "a delegate has its own storage": (
        {
            op.DELEGATECALL: lambda m, gas, to, *rest: m.begin_call(
                op.STATICCALL, gas, to, None, *rest
            )
        },
        [f"0 0 0 0 {SECOND} GAS DELEGATECALL", "1 0 SSTORE"],
    ),
}


@pytest.mark.parametrize("mistake", IN_THE_MACHINE)
@pytest.mark.slow
def test_a_mistake_in_the_machine_is_found(mistake, monkeypatch):
    native()
    from quarkparsec.runners.evm.native import compiler

    plant, programs = IN_THE_MACHINE[mistake]
    monkeypatch.setattr(compiler, "EMITTERS", compiler.EMITTERS | plant)
    with running_in(interpreter_with(compiler.load(compiler.compile_machine())).run):
        expect_a_difference(*programs)


IN_THE_HOST = {
    "a failed callee isn't undone": (
        (Events, "undo", lambda *_: None),
        [f"0 0 0 0 0 {SECOND} GAS CALL", "1 0 SSTORE 0 0 REVERT"],
    ),
    "old return data stays": (
        (Requests, "_set_return_data", lambda *_: None),
        [f"0 0 32 0 4 GAS STATICCALL RETURNDATASIZE {returning(1)}"],
    ),
}


@pytest.mark.parametrize("mistake", IN_THE_HOST)
def test_a_mistake_in_the_host_is_found(mistake, monkeypatch):
    plant, programs = IN_THE_HOST[mistake]
    with in_a_plain_host():
        monkeypatch.setattr(*plant)
        expect_a_difference(*programs)


@pytest.mark.parametrize("mistake", IN_THE_MACHINE | IN_THE_HOST)
def test_without_its_mistake_a_script_shows_no_difference(mistake):
    _, programs = (IN_THE_MACHINE | IN_THE_HOST)[mistake]
    require_agreement(Case([assemble(each) for each in programs]).results, programs)
