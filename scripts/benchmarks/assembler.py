"""EVM programs as words: `assemble("7 0 SSTORE STOP")` stores 7 in slot 0."""

from quarkparsec.runners.evm.instructions import opcodes


def assemble(program: str) -> bytes:
    """Return the bytecode of `program`. A number becomes the shortest push of at least a byte, a name an opcode."""
    return b"".join([_encode(word) for word in program.split()])


def _encode(word: str) -> bytes:
    if word[0].isdigit():
        return push(int(word, 0))
    return bytes((getattr(opcodes, word),))


def push(number: int) -> bytes:
    """Return the shortest of PUSH1 to PUSH32 that pushes `number`."""
    size = max(1, (number.bit_length() + 7) // 8)
    return bytes((opcodes.PUSH1 + size - 1,)) + number.to_bytes(size, "big")
