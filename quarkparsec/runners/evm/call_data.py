"""The input of a call: bytes, or a window onto the caller's memory.

A call costs 100 gas, however long its input is, because the caller has already paid for the memory. So copying a long
input could be abused. Instead, the callee reads it in place: the caller is suspended, so its memory doesn't change.
Only the parts that are read are copied, and reading costs gas.
"""

from typing import Final, Protocol

COPIED_BYTES_MAX: Final = 1024
"""Up to this size, a copy is as cheap as a window."""


class CallData(Protocol):
    """Has a length and can be sliced. `data[:]` is the whole input, as bytes."""

    def __len__(self) -> int: ...

    def __getitem__(self, part: slice, /) -> bytes: ...


class Window:
    """`size` bytes of a memory from `start`. Slices end where the memory ends."""

    __slots__ = ("_memory", "_size", "_start")

    def __init__(self, memory: bytearray, start: int, size: int) -> None:
        """A read-only view of `size` bytes of `memory` from `start`, which copies only what is sliced. Slices end
        where the memory ends."""
        self._memory = memory
        self._start = start
        self._size = size

    def __len__(self) -> int:
        return self._size

    def __getitem__(self, part: slice, /) -> bytes:
        start, stop, _ = part.indices(self._size)
        return bytes(self._memory[self._start + start : self._start + max(start, stop)])


def call_data(memory: bytearray, start: int, size: int) -> CallData:
    """Return `size` bytes of `memory` from `start` as a call's input: a copy if it is short, and otherwise a view."""
    if size > COPIED_BYTES_MAX:
        return Window(memory, start, size)
    return bytes(memory[start : start + size])
