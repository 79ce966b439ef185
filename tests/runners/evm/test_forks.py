"""The rules of the forks differ as in Ethereum."""

import pytest

from quarkparsec.chain.fork import FEATURES, FORKS, PRECOMPILES
from quarkparsec.runners.evm.forks import RULES
from tests.runners.assembler import assemble, returning
from tests.runners.evm.engines import in_both
from tests.runners.scene import Scene, recipient

CONTRACT = recipient(1)


def test_every_fork_has_rules_for_its_precompiled_contracts() -> None:
    assert set(RULES) == set(FORKS)
    for fork in FORKS:
        assert RULES[fork].precompiles.keys() == PRECOMPILES[fork]


def test_cancun_does_not_follow_delegations() -> None:
    outputs = []
    for fork in FORKS:
        stage = Scene(fork=fork)
        delegate = stage.contract(recipient(2), assemble(f"7 {returning(1)}"))
        stage.contract(CONTRACT, b"\xef\x01\x00" + delegate)
        outputs.append(stage.execute(CONTRACT).error)
    assert outputs == ["invalid opcode: opcode 0xef not defined", None, None]


def test_the_bls_contracts_only_exist_from_prague() -> None:
    program = assemble(f"0 0 0 0 11 30000 STATICCALL {returning(1)}")
    flags = []
    for fork in FORKS:
        stage = Scene(fork=fork)
        stage.contract(CONTRACT, program)
        flags.append(stage.execute(CONTRACT).output[-1])
    # without the contract, the call can't fail; an empty input is invalid for it
    assert flags == [
        1,
        0,
        0,
    ]


@in_both
@pytest.mark.parametrize(("word", "zeros"), [(0, 256), (1, 255), (2**255 - 1, 1), (2**255, 0)])
def test_leading_zeros_are_only_counted_from_osaka(engine, word: int, zeros: int) -> None:
    prague, osaka = Scene(fork="prague"), Scene(fork="osaka")
    for stage in (prague, osaka):
        stage.contract(CONTRACT, assemble(f"{word} CLZ {returning(1)}"))
    with engine():
        assert prague.execute(CONTRACT).error == "invalid opcode: opcode 0x1e not defined"
        assert osaka.execute(CONTRACT).output == zeros.to_bytes(32, "big")


@in_both
def test_a_further_fork_keeps_the_features_of_the_one_before(engine, monkeypatch):
    monkeypatch.setitem(FEATURES, "next", FEATURES["osaka"])
    monkeypatch.setitem(PRECOMPILES, "next", PRECOMPILES["osaka"])
    monkeypatch.setitem(RULES, "next", RULES["osaka"])
    stage = Scene(fork="next")
    stage.contract(CONTRACT, assemble(f"1 CLZ {returning(1)}"))
    with engine():
        assert stage.execute(CONTRACT).output == (255).to_bytes(32, "big")
