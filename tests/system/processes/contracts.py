"""Init code of test contracts, written in assembly so that no compiler is needed."""

from typing import Final

from tests.runners.assembler import assemble, deploying
from tests.simulation.contracts import labelled


def _paying(recipient: str, amount: str) -> str:
    """Instructions that send `amount` to `recipient` and ignore failure."""
    return f"0 0 0 0 {amount} {recipient} GAS CALL POP"


REMEMBERS_SENDER: Final = deploying(
    assemble("CALLER 0 SSTORE CALLVALUE 1 SSTORE CALLER 0 MSTORE 7 32 0 LOG1 STOP")
)
"""Stores its caller and the value, logs the caller under topic 7, and keeps the money."""

PAYS_TWO: Final = deploying(
    assemble(
        _paying("0 CALLDATALOAD", "32 CALLDATALOAD")
        + " "
        + _paying("64 CALLDATALOAD", "96 CALLDATALOAD")
        + " STOP"
    )
)
"""Takes (recipient, amount, recipient, amount), and pays both."""

KEEPS_THREE_WEI: Final = deploying(assemble(_paying("CALLER", "3 CALLVALUE SUB") + " STOP"))
"""Returns the value to its caller, except for three wei."""

KEEPS_ORDER: Final = deploying(assemble("0 SLOAD 8 SHL 0 CALLDATALOAD OR 0 SSTORE STOP"))
"""Appends the byte in its call data to a word, which records the order of up to 32 calls."""

FACTORY: Final = deploying(
    assemble("CALLDATASIZE 0 0 CALLDATACOPY CALLDATASIZE 0 CALLVALUE CREATE STOP")
)
"""Creates a contract from the init code in its call data."""

SALTED_FACTORY: Final = deploying(
    assemble("0 CALLDATASIZE 0 0 CALLDATACOPY CALLDATASIZE 0 CALLVALUE CREATE2 STOP")
)
"""A factory that creates its call data with CREATE2 and salt 0."""

KEEPS_LISTS: Final = deploying(
    assemble(
        "0 CALLDATALOAD SLOAD 0 MSTORE 32 CALLDATALOAD SLOAD 32 MSTORE 64 0 LOG0 "
        "96 CALLDATALOAD 64 CALLDATALOAD SLOAD 16 SHL OR 64 CALLDATALOAD SSTORE "
        + _paying("128 CALLDATALOAD", "160 CALLDATALOAD")
        + " "
        + _paying("192 CALLDATALOAD", "224 CALLDATALOAD")
        + " 64 0 RETURN"
    )
)
"""Each slot is a list of up to 16 numbers of 16 bits; the last one is in the lowest bits.

Takes (slot, slot, slot, number, recipient, amount, recipient, amount). Logs and returns the first two lists, appends
the number to the third, and pays both recipients.
"""

SMART_ACCOUNT: Final = deploying(
    labelled(
        """
        32 CALLDATASIZE SUB 32 0 CALLDATACOPY
        0 0 32 CALLDATASIZE SUB 0 CALLVALUE 0 CALLDATALOAD GAS CALL
        RETURNDATASIZE 0 0 RETURNDATACOPY
        @done JUMPI
        RETURNDATASIZE 0 REVERT
        :done RETURNDATASIZE 0 RETURN
        """
    )
)
"""Takes (contract, data …): calls the contract, and ends as that call does."""

COUNTS_MONEY: Final = assemble("SELFBALANCE 0 SSTORE 1 0 RETURN")
"""Init code that stores the contract's balance during its creation, and deploys STOP."""


def paying_at_birth(recipient: str) -> bytes:
    """Init code that pays the value of the creation to `recipient`, and deploys STOP."""
    pay = _paying(str(int(recipient, 16)), "CALLVALUE")
    return assemble(f"{pay} 1 0 RETURN")


def calling(target: str) -> bytes:
    """Init code of a contract that forwards its call data to `target`.

    It reverts if the call fails or `target` has no code, as compiled contracts do.
    """
    number = int(target, 16)
    call = assemble(
        f"CALLDATASIZE 0 0 CALLDATACOPY 0 0 CALLDATASIZE 0 0 {number} GAS CALL "
        f"{number} EXTCODESIZE MUL"
    )
    revert = assemble("0 0 REVERT")
    after = len(call) + 3 + len(revert)
    return deploying(call + assemble(f"{after} JUMPI") + revert + assemble("JUMPDEST STOP"))


def creating(initcode: bytes, *, salted: bool) -> bytes:
    """Init code that creates a contract from other init code of up to 32 bytes, and deploys STOP."""
    salt, create = ("0 ", "CREATE2") if salted else ("", "CREATE")
    size = len(initcode)
    return assemble(
        f"0x{initcode.hex()} 0 MSTORE {salt}{size} {32 - size} 0 {create} 0 0 MSTORE 1 0 RETURN"
    )
