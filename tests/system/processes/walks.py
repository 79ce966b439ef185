"""Calls that need something new in every run: walks through a spread contract, which begin anew in each block."""

from typing import Final

from tests.runners.assembler import assemble

DEPLOY_GAS: Final = 15_000_000
_FILLED_SLOTS: Final = 600
"""The slots that a table has at first, so that most of its parts exist. Of one that doesn't, a shard knows all words
at once."""
_LAST_GAS: Final = 10_000
"""A walk ends when it has only this much left."""


def creation_code(walking_gas: int) -> bytes:
    """The init code of a contract that computes until it has only `walking_gas` left, and then walks until that is
    used up.

    Each slot follows from the word in the last one, and the first from the block's seed and the caller.
    """
    compute = assemble(f"JUMPDEST 64 0 SHA3 POP GAS {walking_gas} LT 0 JUMPI")
    start = compute + assemble("PREVRANDAO CALLER XOR 0 MSTORE")
    step = "0 MLOAD SLOAD 32 MSTORE 64 0 SHA3 0 MSTORE"
    code = start + assemble(f"JUMPDEST {step} GAS {_LAST_GAS} LT {len(start)} JUMPI")
    fill = assemble(f"{_FILLED_SLOTS} JUMPDEST DUP1 DUP1 SSTORE 1 SWAP1 SUB DUP1 3 JUMPI")
    return fill + assemble(f"{len(code)} DUP1 {len(fill) + 11} 0 CODECOPY 0 RETURN") + code
