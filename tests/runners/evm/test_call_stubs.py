"""Under the contract rule, a call reports the contracts whose code it couldn't use."""

import pytest

from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.call import call
from quarkparsec.runners.evm.faults import EXECUTION_REVERTED
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.types import Gas, Recipient
from tests.runners.assembler import assemble
from tests.runners.scene import KEY, OTHER_KEY, SENDER, Scene, recipient

CALLER = recipient(1)
FRIEND, FOREIGN, EMPTY, DELEGATING, EVERYWHERE = (recipient(number) for number in range(2, 7))
PRECOMPILED = Recipient(bytes(19) + b"\x04")
OUTCOMES = {"REVERT": EXECUTION_REVERTED, "RETURN": None}


def stubs(program: str, end: str = "REVERT", *, any_key: bool = False) -> tuple[Recipient, ...]:
    """The contracts that a call of this program reports."""
    stage = Scene(any_key=any_key, everywhere=frozenset((EVERYWHERE,)))
    stage.contract(CALLER, assemble(f"{program} 0 0 {end}"), balance=100)
    stage.contract(FRIEND, b"\x00")
    stage.contract(EVERYWHERE, b"\x00", shard_key=OTHER_KEY)
    stage.contract(FOREIGN, b"\x00", shard_key=OTHER_KEY)
    stage.contract(DELEGATING, DELEGATION_PREFIX + FOREIGN)
    wanted = CallMessage(SENDER, CALLER, Gas(10_000_000), frame_key=KEY)
    result = call(stage.journal, wanted, stage.block, lambda: False)
    assert result.error == OUTCOMES[end]
    return result.stubs


def named(one: Recipient) -> str:
    return hex(int.from_bytes(one, "big"))


@pytest.mark.parametrize(
    "look",
    [
        "0 0 0 0 0 {} GAS CALL",
        "0 0 0 0 1 {} GAS CALL",
        "0 0 0 0 0 {} GAS CALLCODE",
        "0 0 0 0 {} GAS DELEGATECALL",
        "0 0 0 0 {} GAS STATICCALL",
        "{} EXTCODESIZE",
        "{} EXTCODEHASH",
    ],
)
def test_only_contracts_with_other_keys_are_reported(look: str) -> None:
    met = (FRIEND, EMPTY, FOREIGN, EVERYWHERE, PRECOMPILED)
    program = " ".join(look.format(named(one)) for one in met)
    assert stubs(program) == (FOREIGN,)
    assert stubs(program, any_key=True) == ()


def test_a_delegation_to_a_contract_with_another_key_is_reported() -> None:
    assert stubs(f"0 0 0 0 0 {named(DELEGATING)} GAS CALL") == (FOREIGN,)


def test_reading_a_balance_reports_nothing() -> None:
    assert stubs(f"{named(FOREIGN)} BALANCE") == ()


def test_stubs_are_reported_whether_the_call_fails_or_not() -> None:
    assert stubs(f"{named(FOREIGN)} EXTCODESIZE", end="REVERT") == (FOREIGN,)
    assert stubs(f"{named(FOREIGN)} EXTCODESIZE", end="RETURN") == (FOREIGN,)
