"""Who has subscribed to what.

A connection has a limited number of subscriptions, and a network may have as many as remain free for others
(`quotas.AnswerRoom` has the same rule for memory). So nobody can take them all.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from typing import Final, Generic, NamedTuple, TypeVar

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import SUBSCRIPTIONS_MAX, SUBSCRIPTIONS_PER_CONNECTION_MAX
from quarkparsec.jsonrpc.news.bookmarks import Bookmark
from quarkparsec.jsonrpc.news.subjects import Subject
from quarkparsec.jsonrpc.quotas import AnswerRoom

Listener = TypeVar("Listener", bound=Hashable)
Wanted = TypeVar("Wanted", bound=Subject)


class Subscription(NamedTuple, Generic[Listener]):
    """One client's interest in a subject."""

    id: str
    listener: Listener
    since: Bookmark
    """The latest block when it began. It only covers later ones."""


class Subscriptions(Generic[Listener]):
    """All subscriptions of one gateway."""

    def __init__(self) -> None:
        self._by_subject: Final[dict[Subject, dict[str, Subscription[Listener]]]] = {}
        self._by_listener: Final[dict[Listener, dict[str, Subject]]] = {}
        self._room: Final = AnswerRoom(SUBSCRIPTIONS_MAX)

    def add(self, subscription: Subscription[Listener], subject: Subject, network: str) -> None:
        """Begin a subscription. Raises Unavailable if there are too many."""
        subjects = self._by_listener.setdefault(subscription.listener, {})
        if len(subjects) >= SUBSCRIPTIONS_PER_CONNECTION_MAX or not self._room.take(
            network, subject.weight
        ):
            raise Unavailable("too many subscriptions")
        subjects[subscription.id] = subject
        self._by_subject.setdefault(subject, {})[subscription.id] = subscription

    def end(self, listener: Listener, subscription_id: str, network: str) -> bool:
        """End a subscription of this listener. Returns False if it has none with this id."""
        subject = self._by_listener.get(listener, {}).pop(subscription_id, None)
        if subject is None:
            return False
        self._room.give_back(network, subject.weight)
        listening = self._by_subject[subject]
        del listening[subscription_id]
        if not listening:
            del self._by_subject[subject]
        return True

    def leave(self, listener: Listener, network: str) -> None:
        """End all subscriptions of a listener."""
        for subscription_id in list(self._by_listener.get(listener, ())):
            self.end(listener, subscription_id, network)
        self._by_listener.pop(listener, None)

    def has(self, subscription: Subscription[Listener]) -> bool:
        """Whether a subscription hasn't ended yet."""
        return subscription.id in self._by_listener.get(subscription.listener, ())

    def subjects(self, kind: type[Wanted]) -> list[Wanted]:
        """The subjects of this kind that somebody has subscribed to."""
        return [subject for subject in self._by_subject if isinstance(subject, kind)]

    def of(self, subject: Subject) -> Iterable[Subscription[Listener]]:
        """The subscriptions to a subject."""
        return list(self._by_subject.get(subject, {}).values())
