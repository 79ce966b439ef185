"""Scoreboard: the shared memory through which the processes behind one port behave like a single gateway.

It has no locks, so a process that hangs or is killed holds up nobody. Each process writes only its own column, whole
numbers of eight bytes at a time, and reads all columns.

| row | what it is for |
|---|---|
| heads | no process answers from an older block than another one has shown (cluster/gateway/root_tracker.py) |
| connections, heartbeats | whose turn it is to accept a connection (cluster/gateway/port/acceptor.py) |
| followers | a follower counts once, whichever processes it asks |
| a ledger for each client | one rate limit for all processes (quarkparsec/jsonrpc/quotas.py) |
"""

import hashlib
import mmap
from collections.abc import Iterable, MutableSequence
from typing import Final, cast

LEDGERS: Final = 2**16
"""A client's ledger is chosen by a keyed hash, so two clients share a budget with a chance of one in this many."""

FOLLOWERS_MAX: Final = 256
"""The most followers that one process counts, or lets wait for a block. One network of clients can have half."""

_SINGLE_ROWS: Final = 3
_ROWS: Final = _SINGLE_ROWS + FOLLOWERS_MAX
_NUMBER_BYTES: Final = 8


def scoreboard_bytes(processes: int) -> int:
    """Return the size of the shared memory for this many `processes`. Only the pages of ledgers in use take RAM."""
    return _NUMBER_BYTES * (_ROWS * processes + LEDGERS * (1 + processes))


class Scoreboard:
    """One process's view of the memory, which begins as zeros."""

    def __init__(
        self, memory: mmap.mmap | bytearray, processes: int, column: int, secret: bytes
    ) -> None:
        """`column` is that of this process. `secret` keeps clients from choosing whose ledger they share."""
        self.processes: Final = processes
        self.column: Final = column
        self._secret: Final = secret
        end_of_rows = _NUMBER_BYTES * _ROWS * processes
        numbers = memoryview(memory)[:end_of_rows].cast("q")
        heads, connections, heartbeats = (
            numbers[row * processes : (row + 1) * processes] for row in range(_SINGLE_ROWS)
        )
        self._heads: Final = heads
        self.connections: Final = connections
        """How many connections each process has."""
        self.heartbeats_ms: Final = heartbeats
        """When each process last checked for new connections; 0 while it accepts none."""
        self._followers: Final = numbers[_SINGLE_ROWS * processes :]
        """The hashes of the followers' names; 0 is an empty slot."""
        self._ledgers: Final = memoryview(memory)[end_of_rows:].cast("d")

    @property
    def head(self) -> int:
        """The highest block number that any process has received, even one that has died since."""
        return max(self._heads)

    def publish_head(self, block_number: int) -> None:
        """Publish `block_number` as this process's head. Call it before showing that block to a client."""
        self._heads[self.column] = max(self._heads[self.column], block_number)

    @property
    def follower_count(self) -> int:
        """The number of distinct followers that the processes have published."""
        return len(set(self._followers) - {0})

    def publish_followers(self, names: Iterable[bytes]) -> None:
        """Publish the `names` of the clusters that follow through this process now, at most FOLLOWERS_MAX."""
        hashes = map(self._hash, names)
        for place in range(self.column, len(self._followers), self.processes):
            self._followers[place] = next(hashes, 0)

    def ledger(self, network: str) -> MutableSequence[float]:
        """Return the shared ledger of `network`, in which the `RateLimiter` of each process counts its spending."""
        width = 1 + self.processes
        start = self._hash(network.encode()) % LEDGERS * width
        return cast("MutableSequence[float]", self._ledgers[start : start + width])

    def _hash(self, name: bytes) -> int:
        digest = hashlib.blake2s(name, key=self._secret, digest_size=_NUMBER_BYTES).digest()
        return int.from_bytes(digest, signed=True)
