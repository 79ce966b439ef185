"""A contract that no batch finishes: nearly every run discovers that it needs more of another shard's state.

It walks through the slots of an oracle on another shard. Each step follows from the epoch's seed and from the value
that the step before has found. So a run finds one step at a time, and says nothing about the next epoch.
"""

from typing import Final

from quarkparsec.types import Recipient, Slot
from tests.runners.assembler import assemble
from tests.simulation.contracts import labelled

STEPS: Final = 12
ORACLE_SLOTS: Final = 256
ORACLE: Final = assemble("0 CALLDATALOAD SLOAD 0 MSTORE 32 0 RETURN")
"""Code that returns the value of a slot."""

ORACLE_STORAGE: Final = {
    Slot(index.to_bytes(32, "big")): index + 1 for index in range(ORACLE_SLOTS)
}

ORACLE_INIT_CODE: Final = (
    labelled(
        f"""
        {ORACLE_SLOTS}
        :next DUP1 1 DUP2 SUB SSTORE 1 SWAP1 SUB DUP1 @next JUMPI
        {len(ORACLE)} DUP1 @code 0 CODECOPY 0 RETURN
        .code
        """
    )
    + ORACLE
)
"""Code that deploys an oracle, and fills its storage."""


def restless(oracle: Recipient) -> bytes:
    """The code of a restless contract."""
    ask = f"32 32 32 96 0x{oracle.hex()} GAS STATICCALL POP "
    steps = [
        f"{step} 64 MSTORE 96 0 SHA3 {ORACLE_SLOTS - 1} AND 96 MSTORE {ask}"
        for step in range(STEPS)
    ]
    return assemble("PREVRANDAO 0 MSTORE " + "".join(steps))


def restless_of(group: int) -> Recipient:
    """The restless contract of a group."""
    return Recipient(b"\x2e" * 16 + group.to_bytes(4, "big"))


def oracle_of(group: int) -> Recipient:
    """The oracle of a group."""
    return Recipient(b"\x0c" * 16 + group.to_bytes(4, "big"))
