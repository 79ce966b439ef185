"""EXTCODESIZE and EXTCODEHASH. The contract rule decides what they see."""

from quarkparsec.runners.evm.contract_rule import visible_code, visible_code_hash
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.instructions.calls import charge_access, recipient_of
from quarkparsec.runners.evm.world import World
from quarkparsec.types import Recipient


def extcodesize(frame: Frame) -> None:
    frame.stack.append(len(code_of(frame, recipient_of(frame.stack.pop()))))


def code_of(frame: Frame, recipient: Recipient) -> bytes:
    """Pay for the access to an account, and return its code."""
    charge_access(frame, recipient)
    return visible_code(frame.state, recipient)


def extcodehash(frame: Frame) -> None:
    recipient = recipient_of(frame.stack.pop())
    charge_access(frame, recipient)
    frame.stack.append(code_hash(frame.state, recipient))


def code_hash(world: World, recipient: Recipient) -> int:
    """Return the hash of an account's code. Zero if the account doesn't exist or is empty (EIP-1052)."""
    visible = b"" if world.journal.is_dead(recipient) else visible_code_hash(world, recipient)
    return int.from_bytes(visible, "big")
