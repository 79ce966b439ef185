"""The instructions that run most often, written for speed. The interpreter has checked the stack's bounds."""

from collections.abc import Callable
from typing import Final

from gmpy2 import powmod

from quarkparsec.chain.log import Log
from quarkparsec.runners.evm.destinations import Destinations
from quarkparsec.runners.evm.faults import Halt, InvalidJumpDestination, Revert, WriteProtection
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.types import Hash32

_MAX: Final = 2**256 - 1
HASH_WORD_GAS: Final = 6
EXPONENT_BYTE_GAS: Final = 50
LOG_BYTE_GAS: Final = 8
LOG_TOPIC_GAS: Final = 375

# --- arithmetic


def add(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = (stack.pop() + stack[-1]) & _MAX


def sub(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = (stack.pop() - stack[-1]) & _MAX


def mul(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = (stack.pop() * stack[-1]) & _MAX


def div(frame: Frame) -> None:
    stack = frame.stack
    numerator, denominator = stack.pop(), stack[-1]
    stack[-1] = numerator // denominator if denominator else 0


def power(frame: Frame) -> None:
    """EXP."""
    stack = frame.stack
    base, exponent = stack.pop(), stack[-1]
    frame.consume_gas(EXPONENT_BYTE_GAS * ((exponent.bit_length() + 7) // 8))
    stack[-1] = int(powmod(base, exponent, _MAX + 1))


# --- comparison and bits


def less_than(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = 1 if stack.pop() < stack[-1] else 0


def greater_than(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = 1 if stack.pop() > stack[-1] else 0


def equal(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = 1 if stack.pop() == stack[-1] else 0


def is_zero(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = 0 if stack[-1] else 1


def bitwise_and(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = stack.pop() & stack[-1]


def bitwise_or(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = stack.pop() | stack[-1]


def bitwise_not(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] ^= _MAX


def shift_left(frame: Frame) -> None:
    stack = frame.stack
    bits = stack.pop()
    stack[-1] = (stack[-1] << bits) & _MAX if bits < 256 else 0


def shift_right(frame: Frame) -> None:
    stack = frame.stack
    bits = stack.pop()
    stack[-1] = stack[-1] >> bits if bits < 256 else 0


def count_leading_zeros(frame: Frame) -> None:
    """CLZ (EIP-7939)."""
    stack = frame.stack
    stack[-1] = 256 - stack[-1].bit_length()


def keccak256(frame: Frame) -> None:
    start, size = frame.stack.pop(), frame.stack.pop()
    frame.consume_gas(HASH_WORD_GAS * ((size + 31) // WORD_BYTES))
    frame.extend_memory(start, size)
    frame.stack.append(frame.state.hash(frame.memory_read_bytes(start, size)))


# --- the call


def address(frame: Frame) -> None:
    frame.stack.append(int.from_bytes(frame.msg.storage_address, "big"))


def caller(frame: Frame) -> None:
    frame.stack.append(int.from_bytes(frame.msg.sender, "big"))


def call_value(frame: Frame) -> None:
    frame.stack.append(frame.msg.value)


def call_data_load(frame: Frame) -> None:
    stack = frame.stack
    start = stack[-1]
    word = frame.msg.data[start : start + WORD_BYTES]
    stack[-1] = int.from_bytes(word, "big") << 8 * (WORD_BYTES - len(word))


def call_data_size(frame: Frame) -> None:
    frame.stack.append(len(frame.msg.data))


def blob_hash(frame: Frame) -> None:
    """BLOBHASH: always 0, because no transaction has blobs here."""
    frame.stack[-1] = 0


def log(topic_count: int) -> Callable[[Frame], None]:
    """LOG0 to LOG4."""

    def execute(frame: Frame) -> None:
        if frame.msg.is_static:
            raise WriteProtection
        stack = frame.stack
        start, size = stack.pop(), stack.pop()
        frame.consume_gas(LOG_TOPIC_GAS * topic_count + LOG_BYTE_GAS * size)
        frame.extend_memory(start, size)
        topics = [Hash32(stack.pop().to_bytes(WORD_BYTES, "big")) for _ in range(topic_count)]
        data = frame.memory_read_bytes(start, size)
        frame.state.logs.append(Log(frame.msg.storage_address, tuple(topics), data))

    return execute


# --- memory, stack and flow


def pop(frame: Frame) -> None:
    frame.stack.pop()


def mload(frame: Frame) -> None:
    stack = frame.stack
    start = stack[-1]
    frame.extend_memory(start, WORD_BYTES)
    stack[-1] = int.from_bytes(frame.memory[start : start + WORD_BYTES], "big")


def mstore(frame: Frame) -> None:
    start, word = frame.stack.pop(), frame.stack.pop()
    frame.extend_memory(start, WORD_BYTES)
    frame.memory[start : start + WORD_BYTES] = word.to_bytes(WORD_BYTES, "big")


def memory_size(frame: Frame) -> None:
    frame.stack.append(len(frame.memory))


def jump(frame: Frame) -> None:
    _land(frame, frame.stack.pop())


def jump_if(frame: Frame) -> None:
    destination, condition = frame.stack.pop(), frame.stack.pop()
    if condition:
        _land(frame, destination)


def _land(frame: Frame, position: int) -> None:
    """Jump to `position` if that is a valid destination. No loop runs without a jump, so the time is checked here."""
    known = frame.state.destinations
    destinations = known.get(frame.code)
    if destinations is None:
        destinations = known[frame.code] = Destinations(frame.code)
    if position not in destinations:
        raise InvalidJumpDestination
    if frame.gas < frame.floor:
        frame.check_time()
    frame.pc = position


def jump_destination(frame: Frame) -> None:
    """JUMPDEST does nothing. It only marks a valid destination."""


def program_counter(frame: Frame) -> None:
    frame.stack.append(frame.pc - 1)


def gas(frame: Frame) -> None:
    frame.stack.append(frame.gas)


def stop(_: Frame) -> None:
    raise Halt


def return_output(frame: Frame) -> None:
    start, size = frame.stack.pop(), frame.stack.pop()
    frame.extend_memory(start, size)
    frame.output = frame.memory_read_bytes(start, size)
    raise Halt


def revert(frame: Frame) -> None:
    start, size = frame.stack.pop(), frame.stack.pop()
    frame.extend_memory(start, size)
    frame.output = frame.memory_read_bytes(start, size)
    raise Revert


def push_zero(frame: Frame) -> None:
    frame.stack.append(0)


def push_one_byte(frame: Frame) -> None:
    pc = frame.pc
    frame.stack.append(frame.code[pc] if pc < len(frame.code) else 0)
    frame.pc = pc + 1


def push(size: int) -> Callable[[Frame], None]:
    """PUSH2 to PUSH32. Past the end of the code, there are zeros."""

    def execute(frame: Frame) -> None:
        pc = frame.pc
        word = frame.code[pc : pc + size]
        if len(word) < size:
            word = word.ljust(size, b"\x00")
        frame.stack.append(int.from_bytes(word, "big"))
        frame.pc = pc + size

    return execute


def duplicate(depth: int) -> Callable[[Frame], None]:
    """DUP1 to DUP16."""

    def execute(frame: Frame) -> None:
        frame.stack.append(frame.stack[-depth])

    return execute


def swap(depth: int) -> Callable[[Frame], None]:
    """SWAP1 to SWAP16."""
    position = -depth - 1

    def execute(frame: Frame) -> None:
        stack = frame.stack
        stack[-1], stack[position] = stack[position], stack[-1]

    return execute
