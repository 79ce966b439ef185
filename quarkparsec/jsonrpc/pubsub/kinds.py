"""Subscription kinds, with the names and messages of geth (eth/filters/api.go, rpc/handler.go).

`eth_subscribe` has the four kinds of Ethereum, and `qp_subscribe` those of a cluster. Clients that subscribe to
the same kind share the work for it.
"""

from typing import ClassVar, Final, Literal

from msgspec import Struct

from quarkparsec.chain.log import LogFilter
from quarkparsec.codec.quantities import quantity
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.log_query import parse_log_query
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_hash
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, RpcError, invalid_params
from quarkparsec.types import Hash32

Namespace = Literal["eth", "qp"]

_NAME_SHOWN_MAX: Final = 80
"""Characters of an unknown name that are shown in the message."""

_ID_BYTES: Final = 16

_PROGRESS_WEIGHT: Final = 16
"""Following a transaction means to ask the slaves again and again."""

_ITEMS_PER_WEIGHT: Final = 10
"""Recipients and topics in a filter that take as much as another subscription."""


class SubscriptionKind(Struct, frozen=True):
    """The base of all kinds."""

    namespace: ClassVar[Namespace] = "eth"

    @property
    def weight(self) -> int:
        """How much a subscription takes, compared with a simple one."""
        return 1


class Heads(SubscriptionKind, frozen=True):
    """The header of each new block."""


class Logs(SubscriptionKind, frozen=True):
    """The logs of each new block that match a filter."""

    wanted: LogFilter
    first: int = 0
    last: int | None = None

    def covers(self, number: int) -> bool:
        """Return whether block `number` is in the filter's range."""
        return self.first <= number and (self.last is None or number <= self.last)

    @property
    def weight(self) -> int:
        alternatives = sum(len(choices or ()) for choices in self.wanted.topics)
        return 1 + (len(self.wanted.recipients) + alternatives) // _ITEMS_PER_WEIGHT


class Incoming(SubscriptionKind, frozen=True):
    """Each transaction that the pool accepts: its hash, or the whole transaction."""

    full: bool


class Syncing(SubscriptionKind, frozen=True):
    """Whether a follower is behind, and how far it is."""


class TransactionProgress(SubscriptionKind, frozen=True):
    """The stages of one transaction."""

    namespace: ClassVar[Namespace] = "qp"

    transaction_hash: Hash32

    @property
    def weight(self) -> int:
        return _PROGRESS_WEIGHT


class Cluster(SubscriptionKind, frozen=True):
    """The shards and slaves, whenever one is split, moves, disconnects, recovers, or has trouble."""

    namespace: ClassVar[Namespace] = "qp"


class Activity(SubscriptionKind, frozen=True):
    """What the shards did in each new block, in short (`activity`)."""

    namespace: ClassVar[Namespace] = "qp"


class Supply(SubscriptionKind, frozen=True):
    """The sum of all balances, whenever it has been counted (`supply_count`)."""

    namespace: ClassVar[Namespace] = "qp"


def new_id(entropy: bytes) -> str:
    """Make an id for a subscription or a filter: 128 bits of `entropy` as a number, because web3.js reads it as
    one.
    """
    return quantity(int.from_bytes(entropy[:_ID_BYTES], "big"))


def read_kind(
    namespace: Namespace, name: str, option: object, finalized: int | None = None
) -> SubscriptionKind:
    """Read the arguments of a subscription; `option` is None if it is missing. Raises RpcError.

    `finalized`: the last certified block, on a chain with members.
    """
    try:
        kind = _read_eth(name, option, finalized) if namespace == "eth" else _read_qp(name, option)
    except InvalidInput as error:
        raise invalid_params(f"invalid argument 1: {error}") from None
    if kind is None:
        reason = f'no "{name[:_NAME_SHOWN_MAX]}" subscription in {namespace} namespace'
        raise RpcError(METHOD_NOT_FOUND, reason)
    if option and not isinstance(kind, (Logs, Incoming, TransactionProgress)):
        raise invalid_params(f'invalid argument 1: the "{name}" subscription has no option')
    return kind


def _read_eth(name: str, option: object, finalized: int | None) -> SubscriptionKind | None:
    if name == "newHeads":
        return Heads()
    if name == "logs":
        query = parse_log_query({} if option is None else option).followed(finalized)
        first = query.first if isinstance(query.first, int) else 0
        return Logs(query.wanted, first, query.last if isinstance(query.last, int) else None)
    if name == "newPendingTransactions":
        return Incoming(option is not None and parse_bool(option))
    if name == "syncing":
        return Syncing()
    return None


def _read_qp(name: str, option: object) -> SubscriptionKind | None:
    if name == "transaction":
        if option is None:
            raise invalid_params("missing value for required argument 1")
        return TransactionProgress(parse_hash(option))
    return {"cluster": Cluster(), "activity": Activity(), "supply": Supply()}.get(name)
