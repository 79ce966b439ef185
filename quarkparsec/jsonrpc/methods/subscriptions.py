"""eth_subscribe and qp_subscribe: notifications over a WebSocket, without asking again."""

from typing import Any, Final

from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import certified_block
from quarkparsec.jsonrpc.arguments.scalars import parse_json, parse_text
from quarkparsec.jsonrpc.method import Client, Cost, Method, Subscriber
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.pubsub.kinds import Namespace, new_id, read_kind
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, RpcError


async def subscribe(node: Node, client: Client, name: str, option: Any) -> str:
    """Be told about blocks, logs or transactions, over a WebSocket. Returns the subscription's id."""
    return await _subscribe("eth", node, client, name, option)


async def subscribe_to_cluster(node: Node, client: Client, name: str, option: Any) -> str:
    """Be told about the stages of a transaction, or about the shards and slaves. Returns the subscription's id."""
    return await _subscribe("qp", node, client, name, option)


async def unsubscribe(_node: Node, client: Client, subscription_id: str) -> bool:
    """End a subscription."""
    if not _subscriber(client).unsubscribe(subscription_id):
        raise Rejected("subscription not found")
    return True


async def _subscribe(
    namespace: Namespace, node: Node, client: Client, name: str, option: object
) -> str:
    subscriber = _subscriber(client)
    kind = read_kind(namespace, name, option, certified_block(node) if name == "logs" else None)
    subscription_id = new_id(node.entropy())
    await subscriber.subscribe(subscription_id, kind)
    return subscription_id


def _subscriber(client: Client) -> Subscriber:
    if client.subscriber is None:
        raise RpcError(METHOD_NOT_FOUND, "notifications not supported")
    return client.subscriber


_NAME: Final = Argument("subject", parse_text)
_OPTION: Final = Argument("option", parse_json, None)
_ID: Final = Argument("subscription id", parse_text)

METHODS: Final = (
    Method("eth_subscribe", subscribe, (_NAME, _OPTION), Cost.LOOKUP, sees_client=True),
    Method("eth_unsubscribe", unsubscribe, (_ID,), Cost.MEMORY, sees_client=True),
    Method("qp_subscribe", subscribe_to_cluster, (_NAME, _OPTION), Cost.LOOKUP, sees_client=True),
    Method("qp_unsubscribe", unsubscribe, (_ID,), Cost.MEMORY, sees_client=True),
)
