"""EXTCODESIZE and EXTCODEHASH. The contract rule decides what they see."""

from __future__ import annotations

from quarkparsec.runners.evm.contract_rule import visible_code, visible_code_hash
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.instructions.calls import charge_access, recipient_of
from quarkparsec.types import Recipient


def extcodesize(frame: Frame) -> None:
    frame.stack.append(code_size(frame, recipient_of(frame.stack.pop())))


def code_size(frame: Frame, recipient: Recipient) -> int:
    """Pay for the size of an account's code, and return it."""
    return len(code_of(frame, recipient))


def code_of(frame: Frame, recipient: Recipient) -> bytes:
    """Pay for the access to an account, and return its code."""
    charge_access(frame, recipient)
    return visible_code(frame.state, recipient)


def extcodehash(frame: Frame) -> None:
    frame.stack.append(code_hash(frame, recipient_of(frame.stack.pop())))


def code_hash(frame: Frame, recipient: Recipient) -> int:
    """Pay for the hash of an account's code, and return it. Zero if the account doesn't exist or is empty
    (EIP-1052)."""
    world = frame.state
    charge_access(frame, recipient)
    visible = b"" if world.journal.is_dead(recipient) else visible_code_hash(world, recipient)
    return int.from_bytes(visible, "big")
