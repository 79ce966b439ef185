"""Subscriptions: who hears of what, and how many there may be."""

import pytest

from quarkparsec.chain.log import LogFilter
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import SUBSCRIPTIONS_MAX, SUBSCRIPTIONS_PER_CONNECTION_MAX
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPosition
from quarkparsec.jsonrpc.pubsub.kinds import (
    Heads,
    Incoming,
    Logs,
    SubscriptionKind,
    Syncing,
    TransactionProgress,
)
from quarkparsec.jsonrpc.pubsub.subscriptions import Subscription, Subscriptions
from quarkparsec.types import Epoch, Hash32, Recipient

EVERYTHING = Logs(LogFilter(frozenset(), ()))


def subscribe(
    table: Subscriptions[str],
    listener: str,
    number: int,
    kind: SubscriptionKind,
    network: str = "home",
) -> None:
    table.add(
        Subscription(f"{listener}-{number}", listener, FilterPosition(Epoch(0))), kind, network
    )


def ids(table: Subscriptions[str], kind: SubscriptionKind) -> list[str]:
    return [subscription.id for subscription in table.of(kind)]


def test_subscribers_share_a_kind_until_they_leave() -> None:
    table = Subscriptions[str]()
    subscribe(table, "alice", 1, EVERYTHING)
    subscribe(table, "alice", 2, Heads())
    subscribe(table, "bob", 1, Logs(LogFilter(frozenset(), ())))
    assert ids(table, EVERYTHING) == ["alice-1", "bob-1"]
    assert table.kinds(Logs) == [EVERYTHING]
    assert not table.end("bob", "alice-1", "home")
    assert table.end("alice", "alice-1", "home")
    assert not table.end("alice", "alice-1", "home")
    assert ids(table, EVERYTHING) == ["bob-1"]
    table.leave("bob", "home")
    assert table.kinds(Logs) == []
    assert ids(table, Heads()) == ["alice-2"]


def test_kinds_without_fields_differ() -> None:
    assert len({Heads(), Syncing(), Incoming(full=False), Incoming(full=True)}) == 4


def test_a_connection_has_a_limited_number() -> None:
    table = Subscriptions[str]()
    for number in range(SUBSCRIPTIONS_PER_CONNECTION_MAX):
        subscribe(table, "alice", number, Heads())
    with pytest.raises(Unavailable, match="too many subscriptions"):
        subscribe(table, "alice", -1, Heads())
    subscribe(table, "bob", 0, Heads())


def test_one_network_leaves_half_of_the_room_for_others() -> None:
    table = Subscriptions[str]()
    for number in range(SUBSCRIPTIONS_MAX // 2):
        subscribe(table, f"greedy-{number}", 0, Heads())
    with pytest.raises(Unavailable):
        subscribe(table, "greedy", 0, Heads())
    subscribe(table, "modest", 0, Heads(), network="away")
    table.leave("greedy-0", "home")
    table.leave("greedy-1", "home")
    subscribe(table, "greedy", 0, Heads())


def test_a_long_filter_takes_the_place_of_many_short_ones() -> None:
    contracts = frozenset(Recipient(number.to_bytes(20, "big")) for number in range(1_000))
    assert Heads().weight == EVERYTHING.weight == 1
    assert TransactionProgress(Hash32(bytes(32))).weight > 1
    assert Logs(LogFilter(contracts, ())).weight == 101
