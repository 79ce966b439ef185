"""An unsigned call may do anything, but none of its changes remain."""

from typing import Any

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import Authorization
from quarkparsec.errors import Rejected
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.call import CallResult, GasTooLow, call
from quarkparsec.runners.evm.faults import EXECUTION_REVERTED
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.validity import InsufficientFunds
from quarkparsec.types import Gas, Recipient, Wei
from tests.runners.assembler import assemble, deploying, returning
from tests.runners.scene import BASE_FEE, ETHER, KEY, SENDER, Scene, recipient

CONTRACT = recipient(1)
POOR = recipient(2)


def never() -> bool:
    return False


def run(stage: Scene, to: Recipient | None = CONTRACT, **fields: Any) -> CallResult:
    wanted = CallMessage(SENDER, to, Gas(1_000_000), frame_key=KEY)._replace(**fields)
    return call(stage.journal, wanted, stage.block, never)


def scene(program: str, **rest: Any) -> Scene:
    made = Scene()
    made.contract(CONTRACT, assemble(program), **rest)
    return made


def test_a_call_returns_its_output_and_changes_nothing() -> None:
    stage = scene(f"7 0 SSTORE 0 0 0 CREATE POP 1 0 TSTORE 0 SLOAD {returning(1)}")
    for _ in range(2):
        result = run(stage, value=Wei(5))
        assert (int.from_bytes(result.output, "big"), result.error) == (7, None)
    assert stage.working.changes() == {}
    assert stage.journal.undo == []
    assert stage.execute(CONTRACT).gas_used == result.gas_used


def test_a_revert_has_a_reason() -> None:
    result = run(scene("42 0 MSTORE 32 0 REVERT"))
    assert result.error == EXECUTION_REVERTED
    assert int.from_bytes(result.output, "big") == 42


def test_gas_is_free_without_a_fee_cap() -> None:
    stage = scene(f"BASEFEE GASPRICE CALLER BALANCE {returning(3)}")
    output = run(stage).output
    assert output == (ETHER).to_bytes(32, "big") + bytes(64)
    assert run(stage, sender=POOR).output == bytes(96)


def test_gas_is_paid_with_a_fee_cap() -> None:
    stage = scene(f"BASEFEE GASPRICE CALLER BALANCE {returning(3)}")
    fees: dict[str, Any] = {"max_fee_per_gas": Wei(20), "max_priority_fee_per_gas": Wei(2)}
    output = run(stage, **fees).output
    words = [int.from_bytes(output[at : at + 32], "big") for at in (0, 32, 64)]
    assert words == [ETHER - 1_000_000 * 9, 9, BASE_FEE]
    with pytest.raises(InsufficientFunds):
        run(stage, sender=POOR, **fees)
    with pytest.raises(Rejected, match="max fee per gas less than block base fee"):
        run(stage, max_fee_per_gas=Wei(6))


def test_the_sender_must_have_the_value() -> None:
    with pytest.raises(InsufficientFunds, match="insufficient funds for gas \\* price \\+ value"):
        run(scene("STOP"), sender=POOR, value=Wei(1))


def test_a_creation_returns_the_code() -> None:
    stage = Scene()
    assert run(stage, to=None, data=deploying(b"\x01\x02")).output == b"\x01\x02"
    assert stage.working.changes() == {}


def test_a_creation_has_the_address_that_the_senders_nonce_gives() -> None:
    stage = Scene()
    stage.state.put(SENDER, ETHER, nonce=7)
    created = run(stage, to=None, data=assemble(f"ADDRESS {returning(1)}")).output
    assert created[12:] == create_address(SENDER, 7)


def test_a_call_with_fees_sees_the_same_as_the_transaction() -> None:
    stage = scene(f"SELFBALANCE CALLER BALANCE GASPRICE {returning(3)}")
    sent = stage.transaction(CONTRACT, value=30)
    called = run(
        stage,
        value=Wei(30),
        gas_limit=sent.gas_limit,
        max_fee_per_gas=sent.max_fee_per_gas,
        max_priority_fee_per_gas=sent.max_priority_fee_per_gas,
    )
    executed = stage.execute(CONTRACT, value=30)
    assert (called.output, called.gas_used) == (executed.output, executed.gas_used)


def test_a_call_tells_what_it_has_accessed_except_for_what_it_created() -> None:
    who = f"{int.from_bytes(POOR, 'big'):#x}"
    accessed = run(scene(f"1 SLOAD 7 2 SSTORE {who} BALANCE 0 0 0 CREATE STOP")).accessed
    assert accessed == {POOR, *(CONTRACT + number.to_bytes(32, "big") for number in (1, 2))}


def test_the_gas_must_cover_the_intrinsic_gas() -> None:
    with pytest.raises(GasTooLow, match="intrinsic gas too low: have 20999, want 21000"):
        run(scene("STOP"), gas_limit=Gas(20_999))


@pytest.mark.parametrize(
    "program",
    [
        "JUMPDEST 0 JUMP",
        "JUMPDEST 1 0 JUMPI",
        "0 0 0 0 ADDRESS GAS STATICCALL",
        "0 0 0 0 2 GAS STATICCALL " * 50,
    ],
    ids=["loop", "conditional loop", "recursion", "precompiled"],
)
def test_a_call_that_takes_too_long_is_stopped(program: str) -> None:
    stage = scene(program)
    looks = iter(range(1_000_000))
    wanted = CallMessage(SENDER, CONTRACT, Gas(2**40), frame_key=KEY)
    with pytest.raises(OutOfTime):
        call(stage.journal, wanted, stage.block, lambda: next(looks) == 40)
    assert stage.journal.undo == []
    assert stage.working.changes() == {}


def test_a_call_with_authorizations_is_refused_under_cancun() -> None:
    """An estimate must not promise a transaction that no block can include."""
    stage = Scene(fork="cancun")
    with pytest.raises(Rejected, match="transaction type not supported"):
        run(stage, authorizations=(Authorization(0, CONTRACT, 0, 0, 1, 1),))
