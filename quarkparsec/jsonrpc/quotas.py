"""Rate limiter and memory budget: what a client may ask for, and the memory that answers may take.

*Cost.* Every client has a `RateLimiter`, a token bucket that refills steadily. A request is paid for before it is
answered. If the bucket is empty, the client goes into debt, and its next requests wait until that is paid. Only a
client that sends much more than that is refused. The size of an answer is only known afterwards, so a large answer is
paid for by its bytes, and only from the upper half of the bucket. So a client that shares a network with a greedy one
can still make small requests.

*Memory.* A client may ask for much and read nothing, and then its answers stay in the server's memory. The
`MemoryBudget` limits how much they can take, from the first byte of an answer until the client has received it.
Request bodies count, too, because a client may send one slowly.

- Small answers are not counted, so a server that refuses all large answers still serves wallets.
- A network may hold as much as remains free for others. So the first one gets at most half of the budget, the next
  one half of the rest, and there is always some left for one more.

*Traces.* A cheap transaction can have a trace of many megabytes. So `TraceResults` count each shard's part as it
arrives.
"""

from collections.abc import Callable, MutableSequence
from typing import Final, Self

from quarkparsec.errors import TooManyResults, Unavailable
from quarkparsec.jsonrpc.limits import (
    MEMORY_BUDGET_BYTES,
    RPC_BUDGET_PER_SECOND,
    RPC_BUDGET_SECONDS,
    RPC_BYTES_PER_UNIT,
    SMALL_RESPONSE_BYTES_MAX,
)
from quarkparsec.operator_limits import Limits


class RateLimiter:
    """The budget of one client. It starts full.

    The bucket lacks the sum of a *ledger*, less all that has been earned since time 0. The ledger's first number is
    what was earned while the bucket was full. The others are what has been spent, one for each limiter that shares
    the ledger. So limiters in several processes need no lock, and none overwrites what another one has counted.
    """

    def __init__(
        self,
        per_second: int = RPC_BUDGET_PER_SECOND,
        ledger: MutableSequence[float] | None = None,
        column: int = 0,
    ) -> None:
        """`per_second`: what the client may spend each second. 0: everything is free.

        A shared `ledger` begins as zeros, and each of its limiters has another `column`, from 0 on.
        """
        self._per_second: Final = per_second
        self.is_limited: Final = bool(per_second)
        self._max: Final = per_second * RPC_BUDGET_SECONDS
        self._per_byte: Final = min(1, per_second / RPC_BUDGET_PER_SECOND) / RPC_BYTES_PER_UNIT
        """A small budget pays less for bytes. Otherwise it could never afford a large request or answer."""
        self._ledger: Final = [0.0, 0.0] if ledger is None else ledger
        self._own: Final = 1 + column

    def spend(self, cost: int, now_ms: int) -> bool:
        """Pay `cost`, if necessary in advance. Returns False if the debt would be too high."""
        return self._take(cost, -self._max, now_ms)

    def spend_bytes(self, size_bytes: int, now_ms: int) -> bool:
        """Pay for bytes of a large answer if the bucket stays at least half full. Returns whether it did."""
        return self._take(size_bytes * self._per_byte, self._max / 2, now_ms)

    def debt_ms(self, now_ms: int) -> float:
        """Return how long it takes until the debt is paid."""
        if not self._per_second:
            return 0
        return max(0, -self._units(now_ms)) * 1000 / self._per_second

    def _take(self, units: float, left_min: float, now_ms: int) -> bool:
        """Pay `units` if at least `left_min` are left afterwards."""
        if not self._per_second:
            return True
        if self._units(now_ms) - units < left_min:
            return False
        self._ledger[self._own] += units
        return True

    def _units(self, now_ms: int) -> float:
        """Return the bucket's level, which is negative in debt, after recording any overflow in the ledger."""
        overflow, *spent = self._ledger
        unspent = now_ms * self._per_second / 1000 - sum(spent)
        if unspent > overflow:
            self._ledger[0] = overflow = unspent
        return self._max - (overflow - unspent)


TRIM_THRESHOLD_BYTES: Final = MEMORY_BUDGET_BYTES // 8
"""When answers of this total size are gone, it is worth returning the freed memory to the system."""


class Shares:
    """A limited resource, shared fairly among client networks. Each may hold as much as remains free for others."""

    def __init__(self, total: int) -> None:
        self._free = total
        self._free_min = total
        """The minimum of `_free` since the last reset by `was_cleared`."""
        self._held: Final[dict[str, int]] = {}
        """The amount that each network holds. `_free` + sum(`_held`) is the total."""

    def take(self, network: str, amount: int) -> bool:
        """Reserve more for a network if its share allows that. Returns whether it did."""
        held = self._held.get(network, 0) + amount
        if held > self._free - amount:
            return False
        self._free -= amount
        self._free_min = min(self._free, self._free_min)
        self._held[network] = held
        return True

    def give_back(self, network: str, amount: int) -> None:
        """Free what a network had reserved."""
        self._free += amount
        held = self._held.pop(network, 0) - amount
        if held > 0:
            self._held[network] = held


class MemoryBudget(Shares):
    """The memory that the large answers of one server take, by the network that asked for them."""

    def __init__(self, budget_bytes: int = MEMORY_BUDGET_BYTES) -> None:
        super().__init__(budget_bytes)

    def was_cleared(self) -> bool:
        """Return whether the budget has become empty after holding at least TRIM_THRESHOLD_BYTES. This is reported
        only once.
        """
        if self._held:
            return False
        gone_bytes = self._free - self._free_min
        self._free_min = self._free
        return gone_bytes >= TRIM_THRESHOLD_BYTES


class ResponseBytes:
    """The bytes of one answer and its request, as a context. When it ends, their memory is free again."""

    def __init__(self, budget: MemoryBudget, network: str, pay: Callable[[int], bool]) -> None:
        self._budget: Final = budget
        self._network: Final = network
        self._pay: Final = pay
        self.size_bytes = 0
        """Up to SMALL_RESPONSE_BYTES_MAX, nothing is reserved, and nothing needs a release."""
        self._held_bytes = 0
        self._has_failed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    def release(self) -> None:
        """Free the memory. Another answer may be counted afterwards."""
        if self._held_bytes:
            self._budget.give_back(self._network, self._held_bytes)
        self._held_bytes, self._has_failed = 0, False

    def add(self, size_bytes: int) -> bool:
        """Reserve and pay for `size_bytes` more. After the first failure, the answer is dropped, and this always
        returns False.
        """
        self.size_bytes += size_bytes
        if self.size_bytes > SMALL_RESPONSE_BYTES_MAX and not self._has_failed:
            missing_bytes = self.size_bytes - self._held_bytes
            if self._pay(missing_bytes) and self._budget.take(self._network, missing_bytes):
                self._held_bytes = self.size_bytes
            else:
                self._has_failed = True
        return not self._has_failed


class TraceResults:
    """Counts the traces of one request in all shards and blocks."""

    def __init__(self, client: str, add_bytes: Callable[[int], bool]) -> None:
        self.client: Final = client
        """The network address that asks."""
        self._add_bytes: Final = add_bytes
        self._size_bytes = 0

    def add(self, size_bytes: int, limits: Limits) -> None:
        """Count `size_bytes` of a shard's traces. Raises TooManyResults, or Unavailable if the memory budget is
        exhausted.
        """
        self._size_bytes += size_bytes
        if self._size_bytes > limits.all_traces_bytes:
            raise TooManyResults(
                f"the traces are larger than {limits.all_traces_bytes} bytes; "
                f"ask for fewer blocks, or for single transactions; {limits.cite('rpc.tracesizecap')}"
            )
        if not self._add_bytes(size_bytes):
            raise Unavailable("too many large traces at once, try again in a moment")
