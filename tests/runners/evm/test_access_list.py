"""The access list of a call has what it finds cold without one, and begins with the contract that it uses most."""

from typing import Any

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import AccessList
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.access_list import list_accesses
from quarkparsec.runners.evm.call import CallResult
from quarkparsec.types import Gas, Recipient, Slot
from tests.runners.assembler import assemble
from tests.runners.scene import KEY, SENDER, Scene, recipient

CONTRACT, LITTLE, MUCH, USER = map(recipient, (1, 9, 3, 2))
IDENTITY = Recipient(bytes(19) + b"\x04")


def accesses(stage: Scene, to: Recipient | None, **fields: Any) -> tuple[AccessList, CallResult]:
    wanted = CallMessage(SENDER, to, Gas(1_000_000), frame_key=KEY)._replace(**fields)
    return list_accesses(stage.journal, wanted, stage.block, lambda: False)


def slots(*numbers: int) -> tuple[Slot, ...]:
    return tuple(Slot(number.to_bytes(32, "big")) for number in numbers)


def calling(*contracts: Recipient) -> str:
    words = (f"0x{contract.hex()}" for contract in contracts)
    return " ".join(f"0 0 0 0 0 {word} 100000 CALL POP" for word in words)


def with_contracts() -> Scene:
    stage = Scene()
    stage.contract(LITTLE, assemble("0 SLOAD STOP"))
    stage.contract(MUCH, assemble("2 SLOAD 1 SLOAD STOP"))
    return stage


def test_everything_is_listed_except_what_is_warm_anyway() -> None:
    stage = with_contracts()
    looks = f"0x{USER.hex()} BALANCE CALLER BALANCE COINBASE BALANCE 7 SLOAD"
    stage.contract(CONTRACT, assemble(f"{looks} {calling(IDENTITY, LITTLE)} STOP"))
    found, result = accesses(stage, CONTRACT)
    assert dict(found) == {CONTRACT: slots(7), LITTLE: slots(0), USER: ()}
    assert result.error is None
    again, _ = accesses(stage, CONTRACT, access_list=found)
    assert again == found


def test_a_creation_is_told_the_contract_that_it_uses_most() -> None:
    looks = f"0x{USER.hex()} BALANCE 5 0 SSTORE"
    stage, initcode = with_contracts(), assemble(f"{looks} {calling(LITTLE, MUCH)} STOP")
    found, _ = accesses(stage, None, data=initcode)
    created = create_address(SENDER, 0)
    assert found[:2] == ((MUCH, slots(1, 2)), (LITTLE, slots(0)))
    assert dict(found[2:]) == {created: slots(0), USER: ()}


def test_what_the_caller_lists_stays_in_front() -> None:
    given = ((USER, ()), (LITTLE, slots(8)))
    found, _ = accesses(
        with_contracts(), None, data=assemble(f"{calling(LITTLE, MUCH)} STOP"), access_list=given
    )
    assert found == ((USER, ()), (LITTLE, slots(0, 8)), (MUCH, slots(1, 2)))


def test_the_list_is_that_of_the_call_with_the_list() -> None:
    """This code only reads slot 1 if slot 0 is cheap, because it is listed."""
    stage = Scene()
    stage.contract(CONTRACT, assemble("GAS 0 SLOAD POP GAS SWAP1 SUB 1000 GT SLOAD STOP"))
    found, _ = accesses(stage, CONTRACT)
    assert found == ((CONTRACT, slots(0, 1)),)


def test_a_failed_call_has_an_access_list() -> None:
    stage = Scene()
    stage.contract(CONTRACT, assemble("9 SLOAD 0 0 REVERT"))
    found, result = accesses(stage, CONTRACT)
    assert (found, result.error) == (((CONTRACT, slots(9)),), "execution reverted")


def test_gas_that_is_enough_without_a_list_is_enough_to_find_one() -> None:
    found, result = accesses(with_contracts(), LITTLE, gas_limit=23_103)
    assert (dict(found), result.error) == ({LITTLE: slots(0)}, None)
    assert result.gas_used > 23_103


def test_a_sender_is_charged_for_no_more_gas_than_it_can_pay() -> None:
    stage = with_contracts()
    price = stage.journal.entry(SENDER).balance // 30_000
    assert accesses(stage, LITTLE, gas_limit=30_000, max_fee_per_gas=price)[1].error is None
