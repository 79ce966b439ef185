"""Fast paths for the most frequent reads: balances, nonces and simple calls at the latest block.

Such a read takes less time than its way to a shard and back. So many travel together, and their answers are kept
until the next block, or for accounts until the state changes. That is exact, because a committed block never changes.

A fast path only knows success. If a request is unusual, fails, takes long, or meets a shard that is moving, the
fast path leaves it to the method. So all errors, retries and waits are in one place.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Any, Protocol

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.arguments.block import BlockReference, Tag
from quarkparsec.jsonrpc.arguments.call import CallObject
from quarkparsec.jsonrpc.method import Client
from quarkparsec.limits import FAST_PATH_INPUT_BYTES_MAX
from quarkparsec.queries.accounts import AccountInfo
from quarkparsec.types import Recipient
from quarkparsec.wire.overrides import NO_OVERRIDES, Overrides
from quarkparsec.wire.queries import SimpleCall

FastPath = Callable[[Sequence[Sequence[Any]]], Awaitable[Sequence[str | None]]]
"""The arguments of one client's requests for one method → the result of each, or None if the method has to run."""


class CachedReader(Protocol):
    """Reads the state after the latest block. What it can't read quickly is missing in its answers."""

    async def account_infos(
        self, recipients: Sequence[Recipient]
    ) -> Mapping[Recipient, AccountInfo]:
        """The balances and nonces of some accounts."""

    async def outputs(
        self, client: str, calls: Sequence[SimpleCall]
    ) -> Mapping[SimpleCall, bytes]:
        """What the calls of a client return."""


def fast_paths_of(reader: CachedReader) -> Mapping[str, FastPath]:
    """The fast paths, by method."""
    return {
        "eth_getBalance": partial(
            _read_account_infos, reader, lambda account_info: account_info.balance
        ),
        "eth_getTransactionCount": partial(
            _read_account_infos, reader, lambda account_info: account_info.nonce
        ),
        "eth_call": partial(_call, reader),
    }


async def _read_account_infos(
    reader: CachedReader, part: Callable[[AccountInfo], int], requests: Sequence[Sequence[Any]]
) -> list[str | None]:
    wanted = [recipient if block is Tag.LATEST else None for recipient, block in requests]
    found = await reader.account_infos(list(filter(None, wanted)))
    return [quantity(part(found[each])) if each and each in found else None for each in wanted]


async def _call(reader: CachedReader, requests: Sequence[Sequence[Any]]) -> list[str | None]:
    client: Client = requests[0][0]
    wanted = [_simple(*arguments) for _, *arguments in requests]
    found = await reader.outputs(client.network_address, list(filter(None, wanted)))
    return [data(found[each]) if each and each in found else None for each in wanted]


def _simple(wanted: CallObject, block: BlockReference, *overrides: Any) -> SimpleCall | None:
    """The call, unless it says more than who calls whom with what."""
    request = wanted.request
    says_more = (
        block is not Tag.LATEST
        or wanted.chain_id is not None
        or request.value
        or request.max_fee_per_gas
        or request.access_list
        or request.authorizations
        or Overrides(*overrides) != NO_OVERRIDES
    )
    if says_more or request.to is None or len(request.data) > FAST_PATH_INPUT_BYTES_MAX:
        return None
    return SimpleCall(request.sender, request.to, request.gas_limit, request.data)
