"""One faucet for a gateway with several processes: the others relay requests to the first one's admin port.

So the limits stay exact, and nonces don't collide. A relayed request names its client, and needs the admin token.
"""

from __future__ import annotations

import asyncio
import time
from typing import Any, Final

import aiohttp

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import GatewayConfig
from cluster.gateway.port.admin import watch_token_secrets
from quarkparsec.codec.json_text import read_json
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.json_web_token import make_token
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_text
from quarkparsec.jsonrpc.method import Client, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import RpcError
from quarkparsec.types import Recipient

FAUCET_PATH: Final = "/faucet"


def for_relays(faucet: Method) -> Method:
    """The faucet's method as the first process offers it to the others: with the client's address at the end."""

    async def request_funds(node: Node, relay: Client, recipient: Recipient, client: str) -> Any:
        return await faucet.run(node, relay._replace(network_address=client), recipient)

    arguments = (*faucet.arguments, Argument("client", parse_text))
    return faucet._replace(run=request_funds, arguments=arguments)


def relayed(faucet: Method, identity: Identity, gateway: GatewayConfig) -> Method:
    """The faucet's method in the other processes. Raises InvalidInput."""
    secrets = watch_token_secrets(identity.folder / identity.config.token)
    url = identity.config.url_of(gateway.admin) + FAUCET_PATH
    # the admin port takes few connections, and the faucet pays one at a time
    lock = asyncio.Lock()

    async def request_funds(_: Node, client: Client, recipient: Recipient) -> Any:
        params = [data(recipient), client.network_address]
        call = {"jsonrpc": "2.0", "id": 1, "method": faucet.name, "params": params}
        try:
            async with lock:
                answer = await _post(url, secrets()[0], call)
        except aiohttp.ClientError as error:
            raise Unavailable("the faucet can't be reached, try again in a moment") from error
        if failure := answer.get("error"):
            raise RpcError(failure["code"], failure["message"], failure.get("data"))
        return answer["result"]

    return faucet._replace(run=request_funds)


async def _post(url: str, secret: bytes, call: object) -> Any:
    headers = {"Authorization": f"Bearer {make_token(secret, int(time.time()))}"}
    async with (
        aiohttp.ClientSession(raise_for_status=True) as session,
        # The first process is on this machine, at an address that its certificate needn't name.
        session.post(url, json=call, headers=headers, ssl=False) as response,
    ):
        return read_json(await response.read())
