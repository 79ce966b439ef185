"""The native interpreter against the plain one, and planted mistakes that the comparison must find."""

import random

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.native import host
from tests.plants import Symptom, expect
from tests.runners.assembler import assemble, returning
from tests.runners.evm.engines import native, running_in
from tests.runners.evm.native.fuzzing import CONTRACTS, compare, edge
from tests.runners.scene import Scene, recipient
from tests.settings import IS_QUICK, amount

CONTRACT = recipient(1)
BATCH = 500
"""Seeds of one test."""
BATCHES = max(1, amount("EVM_PROGRAMS", 20_000, quick=2_000) // len(CONTRACTS) // BATCH)
DIFFERENT = Symptom("the interpreters differ", AssertionError)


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


@pytest.mark.parametrize(
    "plant",
    [
        {op.SAR: lambda _, a, b: b.signed_shift(a & 255)},
        {op.RETURNDATACOPY: lambda m, *words: m.copy(m.returned(), *words)},
        {
            op.DELEGATECALL: lambda m, gas, to, *rest: m.begin_call(
                op.STATICCALL, gas, to, None, *rest
            )
        },
    ],
    ids=["a shift wraps around", "return data has no end", "a delegate has its own storage"],
)
@pytest.mark.skipif(IS_QUICK, reason="each plant is compiled")
def test_a_mistake_in_the_machine_is_found(plant, monkeypatch):
    native()
    from quarkparsec.runners.evm.native import compiler

    monkeypatch.setattr(compiler, "MEANINGS", compiler.MEANINGS | plant)
    with running_in(host.NativeInterpreter(compiler.load(compiler.compile_machine())).run):
        expect(DIFFERENT, compare, range(BATCH))


RETURN_TO_CALLER = host._Host._return_to_caller


def return_without_undoing(self, frame, gas, *, has_failed):
    RETURN_TO_CALLER(self, frame, gas, has_failed=False)
    if has_failed:
        self._registers[host._RESUME] = host.at.CALL_FAILED


@pytest.mark.parametrize(
    ("name", "plant"),
    [
        ("_return_to_caller", return_without_undoing),
        ("_set_return_data", lambda *_: None),
    ],
    ids=["a failed callee isn't undone", "old return data stays"],
)
def test_a_mistake_in_the_host_is_found(name, plant, monkeypatch):
    monkeypatch.setattr(host._Host, name, plant)
    expect(DIFFERENT, compare, range(BATCH))
