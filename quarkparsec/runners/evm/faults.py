"""The exceptions that end a frame, and their messages: geth's (core/vm/errors.go), because tools look for them."""

from typing import Final


class Halt(Exception):
    """The frame has succeeded."""


class VMError(Exception):
    """The frame has failed, and its effects are undone. Except after Revert, its gas is lost."""


class Revert(VMError):
    """The code has asked to fail. The caller gets its output, and the remaining gas."""


class OutOfGas(VMError):
    """The frame can't pay for an instruction."""


class InsufficientStack(VMError):
    """The stack has fewer words than an instruction pops."""


class FullStack(VMError):
    """The stack has no room for what an instruction pushes."""


class InvalidInstruction(VMError):
    """The opcode is INVALID, or means nothing in this fork."""


class InvalidJumpDestination(VMError):
    """A jump doesn't lead to a JUMPDEST."""


class OutOfBoundsRead(VMError):
    """RETURNDATACOPY reads beyond the end of the data."""


class WriteProtection(VMError):
    """An instruction would change the state during a STATICCALL."""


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

_REASONS: Final[dict[type[VMError], str]] = {
    OutOfGas: OUT_OF_GAS,
    Revert: EXECUTION_REVERTED,
    InvalidJumpDestination: "invalid jump destination",
    WriteProtection: "write protection",
    OutOfBoundsRead: "return data out of bounds",
}


def reason_for(fault: VMError) -> str:
    """Return geth's error message for `fault`, or the fault's own text if its class has no fixed message."""
    return _REASONS.get(type(fault)) or str(fault)
