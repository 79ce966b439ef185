"""CALLDATACOPY, CODECOPY, EXTCODECOPY, RETURNDATACOPY and MCOPY: instructions that copy many bytes to memory."""

from typing import Final

from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.faults import OutOfBoundsRead
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.runners.evm.instructions.calls import recipient_of
from quarkparsec.runners.evm.instructions.codes import code_of

COPY_WORD_GAS: Final = 3


def calldatacopy(frame: Frame) -> None:
    _copy(frame, frame.msg.data)


def codecopy(frame: Frame) -> None:
    _copy(frame, frame.code)


def extcodecopy(frame: Frame) -> None:
    """Execute EXTCODECOPY. The contract rule decides which code is visible."""
    _copy(frame, code_of(frame, recipient_of(frame.stack.pop())))


def returndatacopy(frame: Frame) -> None:
    """Execute RETURNDATACOPY. Unlike the other copies, it fails if the range exceeds the source (EIP-211)."""
    start, size = frame.stack[-2], frame.stack[-3]
    if start + size > len(frame.return_data):
        raise OutOfBoundsRead
    _copy(frame, frame.return_data)


def mcopy(frame: Frame) -> None:
    """Execute MCOPY. Source and destination may overlap (EIP-5656)."""
    stack = frame.stack
    destination, source, size = stack.pop(), stack.pop(), stack.pop()
    if size:
        frame.consume_gas(COPY_WORD_GAS * ((size + 31) // WORD_BYTES))
        frame.extend_memory(max(destination, source), size)
        memory = frame.memory
        memory[destination : destination + size] = memory[source : source + size]


def _copy(frame: Frame, source: CallData) -> None:
    """Copy the part of `source` that the stack names to memory. Past its end there are zeros."""
    stack = frame.stack
    destination, start, size = stack.pop(), stack.pop(), stack.pop()
    if size:
        frame.consume_gas(COPY_WORD_GAS * ((size + 31) // WORD_BYTES))
        frame.extend_memory(destination, size)
        part = source[start : start + size]
        frame.memory[destination : destination + size] = part.ljust(size, b"\x00")
