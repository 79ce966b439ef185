"""Why a frame failed, in geth's words (core/vm/errors.go), because tools look for them.

py-evm's exceptions say which kind of fault it is and whether gas is left. The messages for users are here.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.runners.py_evm import (
    InvalidJumpDestination,
    OutOfBoundsRead,
    OutOfGas,
    Revert,
    VMError,
    WriteProtection,
)

OUT_OF_GAS: Final = "out of gas"
EXECUTION_REVERTED: Final = "execution reverted"
ADDRESS_COLLISION: Final = "contract address collision"
CODE_STORE_OUT_OF_GAS: Final = "contract creation code storage out of gas"
CODE_TOO_LARGE: Final = "max code size exceeded"
INITCODE_TOO_LARGE: Final = "max initcode size exceeded"
NOT_A_DEPLOYER: Final = (
    "deployer not authorized: this chain allows neither the sender nor the factory to deploy"
)
GIVEN_UP: Final = "execution given up: it took too long, or too many runs"
INVALID_CODE: Final = "invalid code: must not begin with 0xef"

_WORDS: Final[dict[type[VMError], str]] = {
    OutOfGas: OUT_OF_GAS,
    Revert: EXECUTION_REVERTED,
    InvalidJumpDestination: "invalid jump destination",
    WriteProtection: "write protection",
    OutOfBoundsRead: "return data out of bounds",
}


def words_of(fault: VMError) -> str:
    """The message for users. Faults that aren't in the table have their own."""
    return _WORDS.get(type(fault)) or str(fault)
