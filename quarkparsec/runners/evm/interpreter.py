"""The plain interpreter, which runs a frame's code in Python, and how a frame starts and ends.

A frame ends in one of three ways. It *halts*: the caller gets its output and the remaining gas. It *reverts*: the
same, but its effects are undone. Or it *fails*: its effects are undone, and all its gas is lost.
"""

import sys
from typing import Final

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.evm.faults import (
    FullStack,
    Halt,
    InsufficientStack,
    OutOfGas,
    Revert,
    VMError,
)
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.rules import Precompile
from quarkparsec.runners.evm.world import World
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.types import Recipient

PYTHON_FRAMES_MAX: Final = 100_000
"""Python's recursion limit where contracts run. Each of 1,024 nested calls takes several frames, and more if it is
traced."""

_SHALLOW_CALLS_MAX: Final = 32
"""The nested calls that fit into Python's usual recursion limit."""


def _allow_deep_calls() -> None:
    sys.setrecursionlimit(max(sys.getrecursionlimit(), PYTHON_FRAMES_MAX))


_allow_deep_calls()


def watch_hashes(world: World, hashed: dict[int, bytes] | None) -> None:
    """Make `world` record the inputs of its hashes in `hashed`, unless that is None. This selects the plain
    interpreter, because machine code doesn't report them."""
    if hashed is not None:
        world.hashed, world.run = hashed, run


def run(frame: Frame) -> None:
    """Execute the frame's code until it halts. Raises VMError."""
    instructions = frame.state.rules.instructions
    code, stack, size = frame.code, frame.stack, len(frame.code)
    try:
        while (pc := frame.pc) < size:
            execute, gas, stack_min, stack_max = instructions[code[pc]]
            if not stack_min <= len(stack) <= stack_max:
                check_stack(len(stack), stack_min, stack_max)
            gas = frame.gas - gas
            if gas < 0:
                raise OutOfGas
            frame.gas = gas
            frame.pc = pc + 1
            execute(frame)
    except Halt:
        return


def run_call(frame: Frame, precompile: Precompile | None, *, pays: bool) -> VMError | None:
    """Run a call's frame: transfer its value, then run its code. Returns why it failed, or None.

    `pays` says whether the value goes from the sender to the callee, as it does except in DELEGATECALL and CALLCODE.
    The caller must have checked that the sender has it.
    """
    world = frame.state
    if world.out_of_time is not None:
        world.check_time()
    checkpoint, message = world.checkpoint(), frame.msg
    if message.depth > _SHALLOW_CALLS_MAX:
        _allow_deep_calls()  # another package may have lowered the limit since, as jedi does
    try:
        # A value of 0 only matters to an empty account.
        if pays and (message.value or not frame.code):
            pay(world, message.sender, message.storage_address, message.value)
        if precompile is not None:
            run_precompile(frame, precompile)
        elif frame.code:
            if frame.code[0] == RESERVED_BYTE:
                world.rules.run_reserved(frame)
            else:
                world.run(frame)
    except VMError as fault:
        world.rollback(checkpoint)
        if not isinstance(fault, Revert):
            frame.gas = 0
            frame.output = b""
        # The traceback refers to the caller's frame, which keeps the fault: a reference cycle.
        return fault.with_traceback(None)
    except KeysNeeded as missing:
        missing.gas_left = (missing.gas_left or 0) + frame.gas
        raise
    return None


def run_precompile(frame: Frame, precompile: Precompile) -> None:
    """Charge the gas of a precompiled contract, and compute its output. Raises VMError."""
    data = frame.msg.data
    frame.consume_gas(precompile.gas(data))
    try:
        frame.output = precompile.run(data)
    except InvalidInput as error:
        raise VMError(str(error)) from error


def pay(world: World, sender: Recipient, recipient: Recipient, value: int) -> None:
    """Transfer the value of a call."""
    journal = world.journal
    if value:
        journal.add_balance(sender, -value)
        journal.add_balance(recipient, value)
        if world.traces_transfers:
            world.log_transfer(sender, recipient, value)
    elif recipient not in world.rules.precompiles:
        journal.touch(recipient)


def check_stack(words: int, stack_min: int, stack_max: int) -> None:
    """Raise the fault of an instruction for which the stack has too few words or too many."""
    if words < stack_min:
        raise InsufficientStack(f"stack underflow ({words} <=> {stack_min})")
    if words > stack_max:
        raise FullStack(f"stack limit reached {words} ({stack_max})")
