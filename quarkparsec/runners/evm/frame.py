"""One running call: its code, stack, memory and gas.

The stack contains only ints. The interpreter checks its bounds before each instruction, so they aren't checked here.
"""

from typing import Final

from msgspec import Struct

from quarkparsec.limits import GAS_PER_DEADLINE_CHECK
from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.faults import OutOfGas
from quarkparsec.runners.evm.world import World
from quarkparsec.types import Recipient

WORD_BYTES: Final = 32


class Message(Struct, frozen=True):
    """The parameters of a call. They don't change while the frame runs."""

    sender: Recipient
    """CALLER."""
    storage_address: Recipient
    """ADDRESS: the account whose storage and balance the code uses."""
    value: int
    """CALLVALUE, in wei."""
    data: CallData
    depth: int
    is_static: bool


class Frame:
    """The machine state of one call (Yellow Paper, section 9.4.1)."""

    __slots__ = (
        "code",
        "floor",
        "gas",
        "is_creation",
        "memory",
        "msg",
        "output",
        "pc",
        "return_data",
        "stack",
        "state",
    )

    def __init__(self, world: World, message: Message, code: bytes, gas: int) -> None:
        self.state = world
        self.msg = message
        self.code = code
        self.is_creation = False
        """Whether the code is init code."""
        self.gas = gas
        self.pc = 0
        self.stack: list[int] = []
        self.memory = bytearray()
        self.floor = 0
        """The gas below which a loop checks the time; 0 if there is no time limit."""
        if world.out_of_time is not None:
            self.floor = max(gas - GAS_PER_DEADLINE_CHECK, 0)
        self.return_data = b""
        """What the last call or creation by this frame returned."""
        self.output = b""
        """What this frame returns or reverts with."""

    # --- gas

    def consume_gas(self, amount: int) -> None:
        """Pay `amount`. Raises OutOfGas."""
        if amount > self.gas:
            raise OutOfGas
        self.gas -= amount

    def check_time(self) -> None:
        """Check the time, and set how much gas may be used until the next check. Raises OutOfTime."""
        self.state.check_time()
        self.floor = max(self.gas - GAS_PER_DEADLINE_CHECK, 0)

    # --- memory

    def extend_memory(self, start: int, size: int) -> None:
        """Grow the memory so that it includes [start, start + size), and pay for that."""
        had = len(self.memory)
        if size and start + size > had:
            self.memory += bytes(self.pay_for_memory(had, start, size) - had)

    def pay_for_memory(self, had: int, start: int, size: int) -> int:
        """Charge for expanding a memory of `had` bytes to include [start, start + size). Returns the new size."""
        before, words = had // WORD_BYTES, (start + size + 31) // WORD_BYTES
        if not size or words <= before:
            return had
        self.consume_gas(3 * (words - before) + words * words // 512 - before * before // 512)
        return words * WORD_BYTES

    def memory_read_bytes(self, start: int, size: int) -> bytes:
        return bytes(self.memory[start : start + size])

    def memory_write(self, start: int, size: int, value: bytes) -> None:
        if size:
            self.memory[start : start + size] = value

    # --- stack

    def stack_pop_ints(self, count: int) -> tuple[int, ...]:
        words = tuple(self.stack[: -count - 1 : -1])
        del self.stack[-count:]
        return words
