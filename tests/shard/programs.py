"""Contracts and init codes for tests with several shards."""

from typing import Final

from quarkparsec.types import Recipient
from tests.runners.assembler import assemble, push

COUNTER: Final = assemble("0 SLOAD 1 ADD 0 SSTORE STOP")
"""Counts its calls in slot 0."""

WITNESS: Final = assemble(
    "CALLER 0 SSTORE ORIGIN 1 SSTORE CALLVALUE 2 SSTORE CALLER BALANCE 3 SSTORE"
    " 7 8 0 0 LOG2 CALLER 0 MSTORE 32 0 RETURN"
)
"""Stores the caller, the origin, the value and the caller's balance. Emits a log and returns data."""

REFUSER: Final = assemble("42 0 MSTORE 9 0 SSTORE 5 6 0 0 LOG2 32 0 REVERT")
"""Writes storage and emits a log, then reverts with 42."""

CREATE2_DEPLOYER: Final = assemble(
    "0 CALLDATALOAD 32 CALLDATASIZE SUB 32 0 CALLDATACOPY 32 CALLDATASIZE SUB 0 CALLVALUE CREATE2"
    " 0 MSTORE 20 12 RETURN"
)
"""The deterministic deployer. Its input is salt ‖ init code, its output the new contract's recipient."""

SELF_DESTRUCTING: Final = assemble("CALLER SELFDESTRUCT")
"""Init code that leaves no contract and sends its balance to its caller."""


def word_of(recipient: Recipient) -> str:
    return hex(int.from_bytes(recipient, "big"))


def paying(to: Recipient, amount: int) -> bytes:
    """A contract that makes a payment and counts it in slot 0. It fails if it can't pay."""
    call = f"0 0 0 0 {amount} {word_of(to)} GAS CALL"
    count = assemble("0 SLOAD 1 ADD 0 SSTORE STOP")
    failure = assemble("0 0 REVERT")
    paid = assemble(call) + _jump_if(len(assemble(call)) + len(failure), failure)
    return paid + count


def watching(*people: Recipient) -> bytes:
    """A contract that stores balances, as its shard sees them, in slots 1, 2, …"""
    looks = [f"{word_of(who)} BALANCE {slot} SSTORE" for slot, who in enumerate(people, 1)]
    return assemble(" ".join([*looks, "0 SLOAD 1 ADD 0 SSTORE STOP"]))


def _jump_if(before: int, failure: bytes) -> bytes:
    """Skip `failure` if the top of the stack isn't zero."""
    target = before + 3
    return push(target) + assemble("JUMPI") + failure + assemble("JUMPDEST")


def storing(number: int) -> bytes:
    """Init code that stores a number in slot 0 and its balance in slot 1, and deploys one STOP."""
    return assemble(f"{number} 0 SSTORE SELFBALANCE 1 SSTORE 1 31 RETURN")


def creating(initcode: bytes, times: int = 1) -> bytes:
    """A contract that creates others with CREATE, and stores their recipients in slots 0, 1, …"""
    assert len(initcode) <= 32
    put = push(int.from_bytes(initcode, "big")) + assemble("0 MSTORE")
    create = f"{len(initcode)} {32 - len(initcode)} 0 CREATE"
    return put + b"".join(assemble(f"{create} {slot} SSTORE") for slot in range(times))


def calling(at: Recipient, value: int = 0) -> bytes:
    """A contract that calls another one, and stores in slot 0 whether that succeeded."""
    return assemble(f"0 0 0 0 {value} {word_of(at)} GAS CALL 0 SSTORE STOP")
