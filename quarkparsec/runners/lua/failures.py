"""How a program fails, and what its caller gets to see: the revert data that Solidity's contracts return."""

from typing import Final

from quarkparsec.errors import QuarkparsecError

ERROR_SELECTOR: Final = bytes.fromhex("08c379a0")
"""Error(string)"""
PANIC_SELECTOR: Final = bytes.fromhex("4e487b71")
"""Panic(uint256)"""

ASSERTION: Final = 0x01
OVERFLOW: Final = 0x11
DIVISION_BY_ZERO: Final = 0x12


class ProgramReverted(QuarkparsecError):
    """The program ends, and its effects are undone."""

    def __init__(self, output: bytes = b"") -> None:
        super().__init__(output)
        self.output: Final = output


class ProgramError(QuarkparsecError):
    """A runtime error of the program, such as adding a string. The revert data names the line."""


def panic(code: int) -> ProgramReverted:
    """Return the failure whose revert data is Solidity's `Panic(code)`."""
    return ProgramReverted(PANIC_SELECTOR + code.to_bytes(32, "big"))


def error_data(reason: bytes) -> bytes:
    """Encode `reason` as the revert data of Solidity's `Error(string)`."""
    padding = bytes(-len(reason) % 32)
    words = (32).to_bytes(32, "big") + len(reason).to_bytes(32, "big")
    return ERROR_SELECTOR + words + reason + padding
