"""Instructions that few contracts run often: signed and modular arithmetic, single bytes, and the surroundings."""

from collections.abc import Callable
from typing import Final

from quarkparsec.limits import BLOCK_HASH_WINDOW
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.runners.evm.instructions.calls import balance_of, recipient_of

_MAX: Final = 2**256 - 1
_SIGN: Final = 2**255


def _signed(word: int) -> int:
    """Return a word, read as two's complement."""
    return (word ^ _SIGN) - _SIGN


# --- arithmetic


def signed_div(frame: Frame) -> None:
    """SDIV rounds towards zero, unlike Python."""
    stack = frame.stack
    numerator, denominator = _signed(stack.pop()), _signed(stack[-1])
    quotient = abs(numerator) // abs(denominator) if denominator else 0
    stack[-1] = quotient if (numerator < 0) == (denominator < 0) else -quotient & _MAX


def mod(frame: Frame) -> None:
    stack = frame.stack
    number, modulus = stack.pop(), stack[-1]
    stack[-1] = number % modulus if modulus else 0


def signed_mod(frame: Frame) -> None:
    """SMOD keeps the sign of the number, unlike Python."""
    stack = frame.stack
    number, modulus = _signed(stack.pop()), _signed(stack[-1])
    remainder = abs(number) % abs(modulus) if modulus else 0
    stack[-1] = remainder if number >= 0 else -remainder & _MAX


def add_mod(frame: Frame) -> None:
    stack = frame.stack
    total, modulus = stack.pop() + stack.pop(), stack[-1]
    stack[-1] = total % modulus if modulus else 0


def mul_mod(frame: Frame) -> None:
    stack = frame.stack
    product, modulus = stack.pop() * stack.pop(), stack[-1]
    stack[-1] = product % modulus if modulus else 0


def sign_extend(frame: Frame) -> None:
    """Execute SIGNEXTEND. The index of the sign's byte counts from the least significant byte."""
    stack = frame.stack
    index = stack.pop()
    if index < WORD_BYTES:
        sign = 0x80 << 8 * index
        stack[-1] = (stack[-1] & sign - 1) - (stack[-1] & sign) & _MAX


# --- comparison and bits


def signed_less_than(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = 1 if stack.pop() ^ _SIGN < stack[-1] ^ _SIGN else 0


def signed_greater_than(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = 1 if stack.pop() ^ _SIGN > stack[-1] ^ _SIGN else 0


def bitwise_xor(frame: Frame) -> None:
    stack = frame.stack
    stack[-1] = stack.pop() ^ stack[-1]


def byte(frame: Frame) -> None:
    """Execute BYTE. The index counts from the most significant byte."""
    stack = frame.stack
    index = stack.pop()
    stack[-1] = stack[-1] >> 248 - 8 * index & 0xFF if index < WORD_BYTES else 0


def signed_shift_right(frame: Frame) -> None:
    """SAR."""
    stack = frame.stack
    bits = min(stack.pop(), 255)
    stack[-1] = _signed(stack[-1]) >> bits & _MAX


def mstore8(frame: Frame) -> None:
    start, word = frame.stack.pop(), frame.stack.pop()
    frame.extend_memory(start, 1)
    frame.memory[start] = word & 0xFF


# --- the surroundings


def balance(frame: Frame) -> None:
    frame.stack.append(balance_of(frame, recipient_of(frame.stack.pop())))


def block_hash(frame: Frame) -> None:
    """BLOCKHASH: zero except for the last 256 blocks."""
    block, number = frame.state.block, frame.stack.pop()
    is_recent = block.number - BLOCK_HASH_WINDOW <= number < block.number
    found = block.block_hash(number) if is_recent else None
    frame.stack.append(int.from_bytes(found or b""))


def _pushing(word: Callable[[Frame], int]) -> Callable[[Frame], None]:
    return lambda frame: frame.stack.append(word(frame))


origin: Final = _pushing(lambda frame: int.from_bytes(frame.state.origin))
gas_price: Final = _pushing(lambda frame: frame.state.gas_price)
code_size: Final = _pushing(lambda frame: len(frame.code))
return_data_size: Final = _pushing(lambda frame: len(frame.return_data))
own_balance: Final = _pushing(lambda frame: frame.state.get_balance(frame.msg.storage_address))
coinbase: Final = _pushing(lambda frame: int.from_bytes(frame.state.block.coinbase))
timestamp: Final = _pushing(lambda frame: frame.state.block.timestamp)
block_number: Final = _pushing(lambda frame: frame.state.block.number)
prevrandao: Final = _pushing(lambda frame: int.from_bytes(frame.state.block.prevrandao))
gas_limit: Final = _pushing(lambda frame: frame.state.block.header_gas_limit)
chain_id: Final = _pushing(lambda frame: frame.state.block.chain_id)
base_fee: Final = _pushing(lambda frame: frame.state.block.base_fee)
blob_base_fee: Final = _pushing(lambda frame: frame.state.block.blob_base_fee)
