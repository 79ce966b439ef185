"""Calls and estimates in the next block, whose time the owner of a development chain may have chosen.

A test moves the clock to the end of a time lock, and sends a transaction. Its estimate would fail with the time of
the latest block.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from quarkparsec.jsonrpc.arguments.block import BlockReference, Tag
from quarkparsec.jsonrpc.arguments.call import CallObject
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth import call
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.wire.overrides import AccountOverride, BlockOverrides


async def in_next_block(dev_api: DevApi, assumed: BlockOverrides) -> BlockOverrides:
    """Add the number and the time of the next block, unless the client assumes others."""
    if assumed.number is None:
        assumed = replace(assumed, number=dev_api.head().number + 1)
    if assumed.timestamp is None:
        assumed = replace(assumed, timestamp=await dev_api.next_timestamp())
    return assumed


async def eth_call(
    dev_api: DevApi,
    client: Client,
    wanted: CallObject,
    block: BlockReference,
    accounts: tuple[AccountOverride, ...],
    assumed: BlockOverrides,
) -> str:
    """The return data of a call in the state after a block. `pending` has the next block's number and time."""
    if block is Tag.PENDING:
        assumed = await in_next_block(dev_api, assumed)
    return await call.call(dev_api, client, wanted, block, accounts, assumed)


async def estimate_gas(
    dev_api: DevApi,
    client: Client,
    wanted: CallObject,
    block: BlockReference,
    accounts: tuple[AccountOverride, ...],
    assumed: BlockOverrides,
) -> str:
    """The lowest gas limit with which a transaction would succeed in the next block."""
    if isinstance(block, Tag):
        assumed = await in_next_block(dev_api, assumed)
    return await call.estimate_gas(dev_api, client, wanted, block, accounts, assumed)


METHODS: Final = (
    call.CALL._replace(run=eth_call),
    Method("eth_estimateGas", estimate_gas, call.ARGUMENTS, Cost.EXECUTION, sees_client=True),
)
