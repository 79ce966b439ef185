"""A method: its name, its arguments, an async function that takes a Node, and its cost.

Each file in methods/ declares its methods in a table. The server, the documentation and the tests all use these
tables.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager
from enum import IntEnum
from typing import Any, NamedTuple, Protocol

from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.pubsub.kinds import SubscriptionKind
from quarkparsec.jsonrpc.rpc_error import LIMIT_EXCEEDED, RpcError

Run = Callable[..., Awaitable[Any]]
"""(node, *arguments) → a JSON value, or its `Stream`. Raises the errors in errors.py."""

RunMany = Callable[..., Awaitable[Sequence[Any | QuarkparsecError]]]
"""(node, the arguments of each request) → a JSON value or an error for each request; None postpones a read."""


class Cost(IntEnum):
    """The part of its client's budget that a request uses. The cheapest one costs 1."""

    MEMORY = 1
    """Answers from the gateway's own memory."""
    LOOKUP = 2
    """Asks one shard, which reads a few values."""
    SUBMIT = 4
    """Recovers a signature."""
    BLOCK = 10
    """Reads whole blocks."""
    SEARCH = 50
    """Searches many blocks."""
    EXECUTION = 100
    """Runs the EVM."""
    TRACE = 500
    """Runs blocks again."""


class Subscriber(Protocol):
    """A connection that can deliver notifications to its client."""

    async def subscribe(self, subscription_id: str, kind: SubscriptionKind) -> None:
        """Begin a subscription. Raises Unavailable if there are too many."""

    def unsubscribe(self, subscription_id: str) -> bool:
        """End a subscription. Returns False if the connection has none with this id."""


class Client(NamedTuple):
    """The client that sent a request."""

    network_address: str
    """The key under which limits count the request: the client's user if it has one, or else its IP address."""
    spend: Callable[[int], bool]
    """Pays a cost from the client's budget. If there isn't enough left, it pays nothing and returns False."""
    add_bytes: Callable[[int], bool]
    """Reserves memory for more bytes of the answer. After the first failure, it always returns False."""
    batch_limiter: AbstractAsyncContextManager[object]
    """Limits how many batched requests run at once for this client's network. Each runs inside this context."""
    may_wait: bool = True
    """Whether a request may wait for a block. Only the first ones of a batch may, because others wait for them."""
    subscriber: Subscriber | None = None
    """The client as a subscriber; None if the connection only carries answers, as over HTTP."""
    refusal: Callable[[str], RpcError | None] | None = None
    """Returns the error if the client may not call the method with a given name. None if the port has no users."""
    ip_address: str | None = None
    """The client's IP address, if `network_address` names a user instead."""

    def pay(self, cost: int) -> None:
        """Spend a part of the budget. Raises RpcError if there isn't enough left."""
        if not self.spend(cost):
            raise too_many_requests()


def too_many_requests() -> RpcError:
    """Return the error for a request that its client can't pay for."""
    return RpcError(LIMIT_EXCEEDED, "too many requests")


class Method(NamedTuple):
    """One row in a table of methods."""

    name: str
    run: Run
    arguments: tuple[Argument, ...]
    cost: Cost
    run_many: RunMany | None = None
    """Runs consecutive requests of a batch together, in order. Only for methods where that is faster."""
    sees_client: bool = False
    """Whether `run` takes the Client before its arguments."""
    is_read: bool = False
    """Whether `run_many` may postpone requests. `run` then answers each of them separately."""
