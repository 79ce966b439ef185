"""Turns an order into a signed transaction. Asks the node for everything that the order leaves open.

An order that names a shard key, the sender's or the recipient's, becomes a native transaction. If it names only one,
the other one is the sender's home key, or the key under which the cluster knows the recipient; a new contract gets
the sender's. All other orders become ordinary transactions for the chain id of the URL.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final, NamedTuple

from cluster.access.rpc_client import RpcClient
from cluster.commands.sending.arguments import Destination
from cluster.commands.sending.asking import ask_base_fee
from quarkparsec.chain.chain_ids import split_chain_id
from quarkparsec.chain.signer import Unsigned, sign_dynamic_fee, sign_native
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Rejected
from quarkparsec.types import Address, Recipient, ShardKey, home_key

FEE_CAP_OVER_BASE_FEE: Final = 2
"""Enough for five full blocks in a row."""


class Order(NamedTuple):
    """What the user asked for; None where the node decides."""

    to: Destination | None
    """Where the transaction goes; None creates a contract."""
    value: int
    data: bytes
    from_key: ShardKey | None
    to_key: ShardKey | None
    gas_limit: int | None


class SignedOrder(NamedTuple):
    """A signed transaction, with the shard keys of both sides."""

    raw: bytes
    from_key: ShardKey
    to_key: ShardKey | None
    """The recipient's key; None if the node doesn't tell it."""


async def ask_cluster(client: RpcClient) -> dict[str, Any] | None:
    """The answer to `qp_getCluster`; None from a node that doesn't serve it. Raises Unavailable."""
    try:
        cluster: dict[str, Any] = await client.call("qp_getCluster")
    except Rejected:
        return None
    return cluster


async def sign_order(
    client: RpcClient, order: Order, private_key: bytes, cluster: dict[str, Any] | None
) -> SignedOrder:
    """Sign the transaction. `cluster` is what `ask_cluster` has returned. Raises Rejected, Unavailable."""
    chain_id = int(await client.call("eth_chainId"), 16)
    key = None if cluster is None else _key_of_url(cluster, chain_id)
    if order.from_key is None and order.to_key is None:
        return await _ordinary(client, chain_id, key, order, private_key)
    if key is not None:
        raise Rejected(
            f"{client.name} serves a single shard key; to choose shard keys, use the URL of the whole cluster"
        )
    return await _native(client, chain_id, order, private_key)


def _key_of_url(cluster: dict[str, Any], chain_id: int) -> ShardKey | None:
    """The shard key that a URL serves, if any. A cluster's own id may look like that of a key."""
    _, key = split_chain_id(chain_id)
    is_own = key is None or int(cluster["chainId"], 16) == chain_id
    return None if is_own else key


async def _ordinary(
    client: RpcClient, chain_id: int, key: ShardKey | None, order: Order, private_key: bytes
) -> SignedOrder:
    sender = recipient_of(private_key)
    nonce = await client.call("eth_getTransactionCount", data(sender), "pending")
    call = _call(sender, order, order.value)
    gas_limit = order.gas_limit or int(await client.call("eth_estimateGas", call), 16)
    unsigned = await _unsigned(client, chain_id, int(nonce, 16), gas_limit, order)
    from_key = home_key(sender) if key is None else key
    to_key = key
    if key is None:
        with suppress(Rejected):  # the key is only shown, and the node may not serve `qp`
            to_key = await _place(client, order.to, from_key)
    return SignedOrder(sign_dynamic_fee(unsigned, private_key), from_key, to_key)


async def _native(
    client: RpcClient, chain_id: int, order: Order, private_key: bytes
) -> SignedOrder:
    sender = recipient_of(private_key)
    from_key = home_key(sender) if order.from_key is None else order.from_key
    to_key = order.to_key
    if to_key is None:
        to_key = await _place(client, order.to, from_key)
    address = data(Address(sender, from_key).encode())
    nonce = await client.call("qp_getTransactionCount", address, "pending")
    gas_limit = order.gas_limit or await _estimate_at(client, sender, from_key, to_key, order)
    unsigned = await _unsigned(client, chain_id, int(nonce, 16), gas_limit, order)
    return SignedOrder(sign_native(unsigned, from_key, to_key, private_key), from_key, to_key)


async def _unsigned(
    client: RpcClient, chain_id: int, nonce: int, gas_limit: int, order: Order
) -> Unsigned:
    tip = int(await client.call("eth_maxPriorityFeePerGas"), 16)
    cap = FEE_CAP_OVER_BASE_FEE * await ask_base_fee(client) + tip
    to = order.to.recipient if order.to else None
    return Unsigned(chain_id, nonce, tip, cap, gas_limit, to, order.value, order.data)


async def _place(client: RpcClient, to: Destination | None, creator_key: ShardKey) -> ShardKey:
    """The key under which the cluster knows the recipient. A new contract gets the key of its creator."""
    if to is None:
        return creator_key
    found = await client.call("qp_getAddress", data(to.recipient))
    return ShardKey(int(found["shardKey"], 16))


async def _estimate_at(
    client: RpcClient, sender: Recipient, from_key: ShardKey, to_key: ShardKey, order: Order
) -> int:
    """The gas that the transaction needs under the recipient's key.

    The sender's money under another key cannot be spent there, so such an estimate leaves out the value.
    """
    value = order.value if from_key == to_key else 0
    there = client.at(f"/key/{to_key:08x}")
    return int(await there.call("eth_estimateGas", _call(sender, order, value)), 16)


def _call(sender: Recipient, order: Order, value: int) -> dict[str, Any]:
    call = {"from": data(sender), "value": quantity(value), "data": data(order.data)}
    return call | ({"to": data(order.to.recipient)} if order.to else {})
