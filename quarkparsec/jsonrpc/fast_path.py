"""Fast paths for the most frequent reads: balances, nonces and simple calls at the latest block.

Such a read takes less time than its way to a shard and back. So many travel together, and their answers are kept
until the next block, or for accounts until the state changes. That is exact, because a committed block never changes.

A fast path only knows success. If a request is unusual, fails, takes long, or meets a shard that is moving, the
fast path leaves it to the method. So all errors, retries and waits are in one place.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import starmap
from typing import Any, Final

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.arguments.block import BlockReference, Tag
from quarkparsec.jsonrpc.arguments.call import CallObject
from quarkparsec.jsonrpc.limits import FAST_PATH_REQUESTS_MAX
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.node import Node
from quarkparsec.limits import FAST_PATH_INPUT_BYTES_MAX
from quarkparsec.queries.accounts import AccountInfo
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Recipient
from quarkparsec.wire.overrides import NO_OVERRIDES, Overrides
from quarkparsec.wire.queries import SimpleCall

Requests = Sequence[Sequence[Any]]
"""The arguments of one client's requests for one method."""

SIZES: Final = range(1, FAST_PATH_REQUESTS_MAX + 1)
"""How many requests take a fast path together."""


async def balances(node: Node, requests: Requests) -> list[str | None]:
    """The results of eth_getBalance that the read cache has."""
    return [
        None if each is None else quantity(each.balance)
        for each in await _account_infos(node, requests)
    ]


async def nonces(node: Node, requests: Requests) -> list[str | None]:
    """The results of eth_getTransactionCount that the read cache has. No shard stores the history contract's."""
    return [
        None if each is None or recipient == HISTORY_ADDRESS else quantity(each.nonce)
        for (recipient, _), each in zip(
            requests, await _account_infos(node, requests), strict=True
        )
    ]


async def outputs(node: Node, requests: Requests) -> list[str | None]:
    """The results of eth_call that the read cache has."""
    client: Client = requests[0][0]
    wanted = list(starmap(_simple, requests))
    found: Mapping[Any, bytes] = {}
    if node.read_cache is not None:
        with suppress(QuarkparsecError):
            found = await node.read_cache.outputs(
                client.network_address, list(filter(None, wanted))
            )
    return [None if output is None else data(output) for output in map(found.get, wanted)]


async def _account_infos(node: Node, requests: Requests) -> list[AccountInfo | None]:
    wanted = [recipient if block is Tag.LATEST else None for recipient, block in requests]
    found: Mapping[Recipient, AccountInfo] = {}
    if node.read_cache is not None:
        with suppress(QuarkparsecError):
            found = await node.read_cache.account_infos(list(filter(None, wanted)))
    return [found.get(each) if each else None for each in wanted]


def _simple(
    _: Client, wanted: CallObject, block: BlockReference, *overrides: Any
) -> SimpleCall | None:
    """The call, unless it says more than who calls whom with what."""
    request = wanted.request
    says_more = (
        block is not Tag.LATEST
        or wanted.chain_id is not None
        or request.value
        or request.max_fee_per_gas
        or request.max_priority_fee_per_gas
        or wanted.max_fee_per_blob_gas == 0
        or request.access_list
        or request.authorizations
        or Overrides(*overrides) != NO_OVERRIDES
    )
    if says_more or request.to is None or len(request.data) > FAST_PATH_INPUT_BYTES_MAX:
        return None
    return SimpleCall(request.sender, request.to, request.gas_limit, request.data)
