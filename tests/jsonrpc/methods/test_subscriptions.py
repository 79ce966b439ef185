"""Subscriptions: what a client can subscribe to, and how it is refused."""

import pytest

from quarkparsec.chain.log import LogFilter
from quarkparsec.jsonrpc.pubsub.kinds import (
    Cluster,
    Heads,
    Incoming,
    Logs,
    SubscriptionKind,
    Syncing,
    TransactionProgress,
)
from quarkparsec.types import Hash32
from tests.jsonrpc.accounts import TOKEN

HASH = "0x" + "11" * 32


class Connection:
    """A connection that only remembers its subscriptions; a `Subscriber`."""

    def __init__(self) -> None:
        self.kinds: dict[str, SubscriptionKind] = {}

    async def subscribe(self, subscription_id: str, kind: SubscriptionKind) -> None:
        self.kinds[subscription_id] = kind

    def unsubscribe(self, subscription_id: str) -> bool:
        return self.kinds.pop(subscription_id, None) is not None


@pytest.fixture
def connection(door) -> Connection:
    door.subscriber = connection = Connection()
    return connection


@pytest.mark.parametrize(
    ("method", "arguments", "kind"),
    [
        ("eth_subscribe", ["newHeads"], Heads()),
        ("eth_subscribe", ["newHeads", {}], Heads()),
        ("eth_subscribe", ["logs"], Logs(LogFilter(frozenset(), ()))),
        (
            "eth_subscribe",
            ["logs", {"address": "0x" + TOKEN.hex(), "topics": [None, HASH]}],
            Logs(LogFilter(frozenset({TOKEN}), (None, frozenset({Hash32(b"\x11" * 32)})))),
        ),
        ("eth_subscribe", ["newPendingTransactions"], Incoming(full=False)),
        ("eth_subscribe", ["newPendingTransactions", True], Incoming(full=True)),
        ("eth_subscribe", ["syncing"], Syncing()),
        ("qp_subscribe", ["transaction", HASH], TransactionProgress(Hash32(b"\x11" * 32))),
        ("qp_subscribe", ["cluster"], Cluster()),
    ],
)
def test_a_client_subscribes_until_it_unsubscribes(
    door,
    connection: Connection,
    method: str,
    arguments: list[object],
    kind: SubscriptionKind,
) -> None:
    subscription_id = door.request(method, *arguments)
    assert connection.kinds == {subscription_id: kind}
    ending = "eth_unsubscribe" if method == "eth_subscribe" else "qp_unsubscribe"
    assert door.request(ending, subscription_id) is True
    error = {"code": -32000, "message": "subscription not found"}
    assert door.refusal(ending, subscription_id) == error


@pytest.mark.parametrize(
    ("method", "arguments", "code", "words"),
    [
        ("eth_subscribe", ["news"], -32601, 'no "news" subscription in eth namespace'),
        ("qp_subscribe", ["newHeads"], -32601, 'no "newHeads" subscription in qp namespace'),
        ("eth_subscribe", [], -32602, "missing value for required argument 0"),
        ("eth_subscribe", [1], -32602, "invalid argument 0: expected a string"),
        ("eth_subscribe", ["logs", 1], -32602, "invalid argument 1: expected an object"),
        (
            "eth_subscribe",
            ["newPendingTransactions", 1],
            -32602,
            "invalid argument 1: expected true or false",
        ),
        ("qp_subscribe", ["transaction"], -32602, "missing value for required argument 1"),
        (
            "eth_subscribe",
            ["logs", {"fromBlock": "0x9", "toBlock": "0x8"}],
            -32602,
            "invalid block range params",
        ),
        (
            "eth_subscribe",
            ["newHeads", {"includeTransactions": True}],
            -32602,
            'invalid argument 1: the "newHeads" subscription has no option',
        ),
        (
            "qp_subscribe",
            ["cluster", HASH],
            -32602,
            'invalid argument 1: the "cluster" subscription has no option',
        ),
    ],
)
def test_what_is_no_kind_is_refused(
    door,
    connection: Connection,
    method: str,
    arguments: list[object],
    code: int,
    words: str,
) -> None:
    assert door.refusal(method, *arguments) == {"code": code, "message": words}
    assert connection.kinds == {}


def test_there_are_no_subscriptions_over_http(door) -> None:
    error = {"code": -32601, "message": "notifications not supported"}
    assert door.refusal("eth_subscribe", "newHeads") == error
    assert door.refusal("eth_unsubscribe", "0x1") == error
