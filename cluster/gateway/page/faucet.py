"""The faucet of a testnet: a rate-limited payment to whoever asks, from a key in the data directory.

Only the first gateway has a faucet, so that nonces don't collide and the limits, which are kept in memory, are exact.
If that gateway has several processes, the others relay requests to the first one's admin port. A relayed request
names its client, and needs the admin token.
"""

import asyncio
import time
from collections import Counter, deque
from typing import Any, Final

import aiohttp

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import GatewayConfig
from cluster.gateway.port.admin import watch_token_secrets
from cluster.runtime.driver import now_ms
from quarkparsec.chain.signer import Unsigned, sign_dynamic_fee
from quarkparsec.codec.json_text import read_json
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.json_web_token import make_token
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_recipient, parse_text
from quarkparsec.jsonrpc.limits import SYNC_WAIT_MS_MAX
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.transactions import send_raw_transaction_sync
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import LIMIT_EXCEEDED, TIMED_OUT, RpcError
from quarkparsec.jsonrpc.streams import Stream
from quarkparsec.shard.queries.accounts import ReadAccount
from quarkparsec.types import Recipient
from quarkparsec.wire.connection_limiter import network_of

GIFT_WEI: Final = 10**18
PERIOD_MS: Final = 24 * 3_600_000
"""The length of the rate limiter's sliding window."""

CLIENT_GIFTS_MAX: Final = 30
"""Payments to one client in a window: enough for a classroom behind one router. Each recipient gets one."""

GIFTS_MAX: Final = 100_000
"""Payments to all clients in a window. Their records take some 20 MB."""

_GAS_LIMIT: Final = 100_000
"""The gas limit of a payment: enough for a wallet that is a contract."""

FAUCET_PATH: Final = "/faucet"


class PayoutLimiter:
    """A sliding-window rate limiter for the faucet's payments, by recipient, by client and in total."""

    def __init__(self) -> None:
        self._gifts: Final[deque[tuple[int, Recipient | None, str]]] = deque()
        """The time, recipient and client of each payment in the window, oldest first. The recipient is None if the
        payment failed. `_recipients` and `_clients` index these entries.
        """
        self._recipients: Final[set[Recipient | None]] = set()
        self._clients: Final[Counter[str]] = Counter()

    def take(self, at_ms: int, recipient: Recipient, client: str) -> None:
        """Count a payment to `recipient` that `client` asks for. Raises RpcError if it would exceed a limit."""
        while self._gifts and self._gifts[0][0] <= at_ms - PERIOD_MS:
            self._forget(*self._gifts.popleft()[1:])
        for is_over, reason in (
            (recipient in self._recipients, "this address has already been funded"),
            (
                self._clients[client] >= CLIENT_GIFTS_MAX,
                f"you have asked {CLIENT_GIFTS_MAX} times",
            ),
            (len(self._gifts) >= GIFTS_MAX, "the faucet has reached its limit of payments"),
        ):
            if is_over:
                raise RpcError(LIMIT_EXCEEDED, f"{reason} in the last 24 hours; try again later")
        self._gifts.append((at_ms, recipient, client))
        self._recipients.add(recipient)
        self._clients[client] += 1

    def undo(self) -> None:
        """Forget the last payment, because it wasn't sent."""
        self._forget(*self._gifts.pop()[1:])

    def refused(self) -> None:
        """Let the recipient of the last payment ask again, because it failed. It still counts for the client, because
        it has cost gas.
        """
        at_ms, recipient, client = self._gifts.pop()
        self._recipients.discard(recipient)
        self._gifts.append((at_ms, None, client))

    def _forget(self, recipient: Recipient | None, client: str) -> None:
        self._recipients.discard(recipient)
        self._clients[client] -= 1
        if not self._clients[client]:
            del self._clients[client]


def faucet_method(cluster: Node, key: bytes) -> Method:
    """Create page_requestFunds, which pays from `key` under the cluster's chain id, even at a shard key's URL."""
    limiter, lock, payer = PayoutLimiter(), asyncio.Lock(), recipient_of(key)

    async def request_funds(
        _: Node, client: Client, recipient: Recipient
    ) -> dict[str, Any] | Stream | None:
        async with lock:  # one payment at a time, so the committed nonce is the next one
            head = cluster.head()
            account = await cluster.request(ReadAccount(payer, head.number))
            nonce = 0 if account is None else account.nonce
            limiter.take(now_ms(), recipient, network_of(client.network_address))
            fees = 0, 2 * head.header.base_fee
            gift = Unsigned(cluster.chain_id, nonce, *fees, _GAS_LIMIT, recipient, GIFT_WEI)
            try:
                receipt = await send_raw_transaction_sync(
                    cluster, client, sign_dynamic_fee(gift, key), SYNC_WAIT_MS_MAX
                )
            except QuarkparsecError as error:
                if isinstance(error, RpcError) and error.code == TIMED_OUT:
                    raise  # the gift is in the pool and will be paid, so it counts
                limiter.undo()
                raise Rejected(f"the faucet can't pay: {error}") from error
            if isinstance(receipt, dict) and receipt["status"] != "0x1":
                limiter.refused()
            return receipt

    arguments = (Argument("address", parse_recipient),)
    return Method("page_requestFunds", request_funds, arguments, Cost.TRACE, sees_client=True)


def for_relays(faucet: Method) -> Method:
    """Return the `faucet` method for the first process's admin port. It takes the client's address as a last
    argument.
    """

    async def request_funds(node: Node, relay: Client, recipient: Recipient, client: str) -> Any:
        return await faucet.run(node, relay._replace(network_address=client), recipient)

    arguments = (*faucet.arguments, Argument("client", parse_text))
    return faucet._replace(run=request_funds, arguments=arguments)


def relayed(faucet: Method, identity: Identity, gateway: GatewayConfig) -> Method:
    """Return a `faucet` method that relays each request to the first process of `gateway`. Raises InvalidInput."""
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
    """Post the JSON-RPC `call` to the admin port at `url`, with a token signed by `secret`, and return the answer."""
    headers = {"Authorization": f"Bearer {make_token(secret, int(time.time()))}"}
    async with (
        aiohttp.ClientSession(raise_for_status=True) as session,
        # The first process is on this machine, at an address that its certificate needn't name.
        session.post(url, json=call, headers=headers, ssl=False) as response,
    ):
        return read_json(await response.read())
