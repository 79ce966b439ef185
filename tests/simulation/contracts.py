"""The contracts of the simulated cluster. Their storage shows the order in which they were called.

Arguments are 32-byte words. They call, pay and read accounts in all shards.
"""

from typing import Final

from quarkparsec.types import Recipient
from tests.runners.assembler import assemble

_LABEL_BYTES: Final = 3
"""PUSH2 and a position."""


def labelled(program: str) -> bytes:
    """Assemble a program with labels: `:name` is a JUMPDEST, `.name` marks a position, `@name` pushes it."""
    pieces: list[bytes | str] = []
    places: dict[str, int] = {}
    size = 0
    for word in program.split():
        piece: bytes | str = word if word[0] == "@" else b""
        if word[0] in ":.":
            places[word[1:]] = size
            piece = assemble("JUMPDEST") if word[0] == ":" else b""
        elif word[0] != "@":
            piece = assemble(word)
        pieces.append(piece)
        size += _LABEL_BYTES if isinstance(piece, str) else len(piece)
    return b"".join(
        b"\x61" + places[piece[1:]].to_bytes(2, "big") if isinstance(piece, str) else piece
        for piece in pieces
    )


def words(*numbers: int | bytes) -> bytes:
    """Call data of 32-byte words."""
    return b"".join(
        number.to_bytes(32, "big") if isinstance(number, int) else number.rjust(32, b"\0")
        for number in numbers
    )


FAIL: Final = 1

LEDGER: Final = labelled(
    """
    CALLDATASIZE ISZERO @end JUMPI
    64 CALLDATALOAD @fail JUMPI
    0 SLOAD 1 ADD 0 SSTORE
    1 SLOAD 33 MUL CALLER ADD 1 SSTORE
    96 CALLDATALOAD ISZERO @pay JUMPI
    2 SLOAD 31 MUL 96 CALLDATALOAD BALANCE ADD 2 SSTORE
    :pay
    32 CALLDATALOAD ISZERO @log JUMPI
    0 0 0 0 32 CALLDATALOAD 0 CALLDATALOAD GAS CALL
    3 SLOAD ADD 3 SSTORE
    :log
    0 SLOAD 0 MSTORE CALLER 32 0 LOG1
    32 0 RETURN
    :fail 0 0 REVERT
    :end STOP
    """
)
"""(payee, amount, fail, watched): counts calls, records the caller and the balance of `watched`, and pays."""

NEWBORN: Final = (
    labelled(f"SELFBALANCE 4 SSTORE {len(LEDGER)} DUP1 @code 0 CODECOPY 0 RETURN .code") + LEDGER
)
"""Init code of a ledger that records its initial balance."""

CHILD: Final = assemble("SELFBALANCE 0 SSTORE 1 0 RETURN")
"""Init code of a contract that only records its initial balance."""

RELAY: Final = labelled(
    """
    32 CALLDATASIZE SUB 32 0 CALLDATACOPY
    32 0 32 CALLDATASIZE SUB 0 CALLVALUE 0 CALLDATALOAD GAS CALL
    0 SLOAD 33 MUL ADD 0 SSTORE
    0 MLOAD CALLER BALANCE ADD 0 MSTORE
    32 0 RETURN
    """
)
"""(target, data …): calls the target with the data and the value. Returns its answer plus the caller's balance."""

ROUTER: Final = assemble(
    """
    32 CALLDATASIZE SUB 32 0 CALLDATACOPY
    32 0 32 CALLDATASIZE SUB 0 CALLVALUE 0 CALLDATALOAD GAS CALL 32 0 LOG1
    """
)
"""(target, data …): a relay without storage, so its calls can run where the target lives. Logs the answer."""

BY_NONCE: Final = 1

FACTORY: Final = labelled(
    f"""
    {int.from_bytes(CHILD, "big")} 0 MSTORE
    64 CALLDATALOAD @by_nonce JUMPI
    0 CALLDATALOAD {len(CHILD)} {32 - len(CHILD)} 32 CALLDATALOAD CREATE2 @done JUMP
    :by_nonce
    {len(CHILD)} {32 - len(CHILD)} 32 CALLDATALOAD CREATE
    :done
    1 SLOAD 33 MUL ADD 1 SSTORE
    CALLER 0 0 LOG1 STOP
    """
)
"""(salt, endowment, by nonce): creates a child."""

DEPLOYER: Final = Recipient(bytes.fromhex("4e59b44847b379578588920ca78fbf26c0b4956c"))
DEPLOYER_CODE: Final = bytes.fromhex(
    "7fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffe0"
    "3601600081602082378035828234f58015156039578182fd5b8082525050506014600cf3"
)
"""The deterministic deployment proxy. It has no state, so it runs in every shard."""

TILL: Final = Recipient(b"\x71" * 20)
TILL_CODE: Final = labelled(
    """
    CALLER SLOAD CALLVALUE ADD
    0 CALLDATALOAD
    DUP1 DUP3 LT @fail JUMPI
    DUP1 SWAP2 SUB CALLER SSTORE
    DUP1 ISZERO @end JUMPI
    0 0 0 0 DUP5 CALLER GAS CALL
    :end STOP
    :fail 0 0 REVERT
    """
)
"""(amount): adds the call's value to the caller's deposit, then pays `amount` back. Everybody uses the same one, like
the EntryPoint."""

TALLY: Final = Recipient(b"\x7a" * 16 + bytes(4))
TALLY_CODE: Final = assemble(
    "0 SLOAD 1 ADD DUP1 0 SSTORE DUP1 0 SUB 1 SSTORE 0 MSTORE 32 0 LOG0 32 0 RETURN"
)
"""Counts its calls in slot 0, and logs the count. Slot 1 has the negative, so that its words add up to 0."""
