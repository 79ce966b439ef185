"""The rules of a fork, as tables: what each opcode does and costs, and the precompiled contracts."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.jit.operations import Instruction
from quarkparsec.runners.evm.jit.program import Programs
from quarkparsec.types import Recipient


class Precompile(NamedTuple):
    """A contract that is part of the EVM."""

    gas: Callable[[CallData], int]
    """The price for an input, known before anything is computed."""
    run: Callable[[CallData], bytes]
    """The output for an input. Raises InvalidInput, which costs all gas."""


class Rules(NamedTuple):
    """Everything that differs between forks for a running frame."""

    instructions: tuple[Instruction, ...]
    """One for each of the 256 opcodes."""
    programs: Programs
    """The cache of analysed and compiled code."""
    precompiles: Mapping[Recipient, Precompile]
    run_call: Callable[..., Any]
    """Runs the frame of a call (`interpreter`)."""
    run_creation: Callable[..., Any]
    """Runs the frame of a creation (`instructions.creations`)."""
    run_reserved: Callable[..., None]
    """Runs a frame whose code isn't for the EVM (`frame_host`)."""
    delegates: bool
    """Whether accounts can delegate to another account's code (EIP-7702)."""
