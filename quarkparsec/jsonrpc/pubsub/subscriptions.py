"""The registry of subscriptions, by kind and by connection.

A connection has a limited number of subscriptions, and a network may have as many as remain free for others
(`quotas.Shares` has the same rule for memory). So nobody can take them all.
"""

from collections.abc import Hashable, Iterable
from typing import Final, NamedTuple

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import SUBSCRIPTIONS_MAX, SUBSCRIPTIONS_PER_CONNECTION_MAX
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPosition
from quarkparsec.jsonrpc.pubsub.kinds import SubscriptionKind
from quarkparsec.jsonrpc.quotas import Shares


class Subscription[Listener: Hashable](NamedTuple):
    """One client's interest in a kind."""

    id: str
    listener: Listener
    since: FilterPosition
    """The latest block when it began. It only covers later ones."""


class Subscriptions[Listener: Hashable]:
    """All subscriptions of one gateway."""

    def __init__(self) -> None:
        self._by_kind: Final[dict[SubscriptionKind, dict[str, Subscription[Listener]]]] = {}
        self._by_listener: Final[dict[Listener, dict[str, SubscriptionKind]]] = {}
        self._shares: Final = Shares(SUBSCRIPTIONS_MAX)

    def add(
        self, subscription: Subscription[Listener], kind: SubscriptionKind, network: str
    ) -> None:
        """Begin a subscription. Raises Unavailable if there are too many."""
        kinds = self._by_listener.setdefault(subscription.listener, {})
        if len(kinds) >= SUBSCRIPTIONS_PER_CONNECTION_MAX or not self._shares.take(
            network, kind.weight
        ):
            raise Unavailable("too many subscriptions")
        kinds[subscription.id] = kind
        self._by_kind.setdefault(kind, {})[subscription.id] = subscription

    def end(self, listener: Listener, subscription_id: str, network: str) -> bool:
        """End a subscription of this listener. Returns False if it has none with this id."""
        kind = self._by_listener.get(listener, {}).pop(subscription_id, None)
        if kind is None:
            return False
        self._shares.give_back(network, kind.weight)
        listening = self._by_kind[kind]
        del listening[subscription_id]
        if not listening:
            del self._by_kind[kind]
        return True

    def leave(self, listener: Listener, network: str) -> None:
        """End all subscriptions of a listener."""
        for subscription_id in list(self._by_listener.get(listener, ())):
            self.end(listener, subscription_id, network)
        self._by_listener.pop(listener, None)

    def has(self, subscription: Subscription[Listener]) -> bool:
        """Return whether `subscription` is still active."""
        return subscription.id in self._by_listener.get(subscription.listener, ())

    def kinds[Wanted: SubscriptionKind](self, wanted: type[Wanted]) -> list[Wanted]:
        """Return the kinds of the class `wanted` that have subscribers."""
        return [kind for kind in self._by_kind if isinstance(kind, wanted)]

    def of(self, kind: SubscriptionKind) -> Iterable[Subscription[Listener]]:
        """Return the subscriptions to `kind`."""
        return list(self._by_kind.get(kind, {}).values())
