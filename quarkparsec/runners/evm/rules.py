"""The rules of a fork, as tables: what each opcode does and costs, and the precompiled contracts."""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.types import Recipient

Instruction = tuple[Callable[..., None], int, int, int]
"""An opcode: a function, its constant gas, and the fewest and most words that the stack may hold before it."""


class Precompile(NamedTuple):
    """A contract that is part of the EVM."""

    gas: Callable[[CallData], int]
    """The price for an input, known before anything is computed."""
    run: Callable[[CallData], bytes]
    """The output for an input. Raises InvalidInput, which costs all gas."""


class Rules(NamedTuple):
    """Everything that differs between forks for a running frame."""

    instructions: tuple[Instruction, ...]
    """An instruction for each of the 256 opcodes."""
    precompiles: Mapping[Recipient, Precompile]
    run: Callable[..., None]
    """Runs the code of a frame: the plain interpreter, or the native one."""
    run_call: Callable[..., Any]
    """Runs the frame of a call (`interpreter`)."""
    run_creation: Callable[..., Any]
    """Runs the frame of a creation (`instructions.creations`)."""
    run_reserved: Callable[..., None]
    """Runs a frame whose code isn't for the EVM (`frame_host`)."""
    delegates: bool
    """Whether accounts can delegate to another account's code (EIP-7702)."""
    run_watched_call: Callable[..., Any] | None = None
    """Runs and reports each call that the native interpreter would make, if the execution is watched (`watched`)."""
    run_batch: Callable[..., Any] | None = None
    """Runs many calls in a row (`runners.batch`). Only the native interpreter can."""
