"""The funder of each shard gives money to the new senders there, and creates the contracts of the load.

This is not measured. It uses small batches, and waits for the last receipt of each.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import count

from cluster.commands.loadtest.signing import CREATION, Signed, Wallet
from cluster.commands.loadtest.workload import (
    TRANSFER_GAS,
    Action,
    CommonFields,
    Contract,
    chunks,
    unsigned,
)
from cluster.commands.sending.asking import wait_for_receipt
from cluster.local.rpc_client import RpcClient
from quarkparsec.chain.creation import create_address
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient

SENDS_PER_BATCH = 50
RECEIPT_TIMEOUT_S = 60.0
POLL_S = 0.02


def contract_gas(contract: Contract | None) -> int:
    """The most gas that it takes to set up a contract."""
    if contract is None:
        return 0
    return contract.gas_limit + sum(gas_limit for _, gas_limit in contract.calls)


async def set_up(
    client: RpcClient, funder: Wallet, contract: Contract, common: CommonFields
) -> Recipient:
    """Create a contract and set it up. Returns its address. Raises Rejected, Unavailable."""
    nonce = await _next_nonce(client, funder)
    address = create_address(funder.recipient, nonce)
    creation = Action(CREATION, contract.gas_limit, call=contract.creation_code)
    await _carry_out(client, funder, nonce, [creation], common)
    # The shard of a contract is known only once the contract is committed, so the calls come later.
    calls = [Action(address, gas_limit, call=call) for call, gas_limit in contract.calls]
    await _carry_out(client, funder, nonce + 1, calls, common)
    return address


async def fund(
    client: RpcClient, funder: Wallet, amounts: Mapping[Recipient, int], common: CommonFields
) -> None:
    """Send the senders their money. Raises Rejected, Unavailable."""
    transfers = [Action(to, TRANSFER_GAS, amount) for to, amount in amounts.items() if amount]
    await _carry_out(client, funder, await _next_nonce(client, funder), transfers, common)


async def _next_nonce(client: RpcClient, funder: Wallet) -> int:
    answer = await client.call("eth_getTransactionCount", data(funder.recipient), "pending")
    return int(answer, 16)


async def _carry_out(
    client: RpcClient, funder: Wallet, nonce: int, actions: Sequence[Action], common: CommonFields
) -> None:
    """Send transactions of a funder, and wait until all of them have succeeded. Raises Rejected, Unavailable."""
    signed = [
        funder.sign(unsigned(action, number, common))
        for action, number in zip(actions, count(nonce), strict=False)
    ]
    for chunk in chunks(signed, SENDS_PER_BATCH):
        await _send(client, chunk)
    receipts = await client.all(
        ("eth_getTransactionReceipt", [data(transaction.hash)]) for transaction in signed
    )
    failed = sum(receipt is None or receipt["status"] != "0x1" for receipt in receipts)
    if failed:
        raise Rejected(f"{failed} of {len(signed)} funding transactions failed")


async def _send(client: RpcClient, signed: Sequence[Signed]) -> None:
    calls = [("eth_sendRawTransaction", [data(transaction.raw)]) for transaction in signed]
    await client.all(calls)
    await wait_for_receipt(client, signed[-1].hash, POLL_S, RECEIPT_TIMEOUT_S)
