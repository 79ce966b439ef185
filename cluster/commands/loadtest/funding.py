"""The funder of each shard gives money to the new senders there, and creates the contracts of the load.

This is not measured. It uses small batches, and waits for the receipts of each.
"""

from collections.abc import Mapping, Sequence
from itertools import count
from typing import Any

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.signing import CREATION, Wallet
from cluster.commands.loadtest.workload import (
    TRANSFER_GAS,
    Action,
    CommonFields,
    Contract,
    Step,
    chunks,
    unsigned,
)
from cluster.commands.sending.node_queries import wait_for_receipt
from quarkparsec.chain.creation import create_address
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient

SENDS_PER_BATCH = 50
RECEIPT_TIMEOUT_S = 60.0
POLL_S = 0.02


def contract_gas(contract: Contract | None) -> int:
    """Return the most gas that deploying `contract` and its set-up calls can use; 0 for None."""
    if contract is None:
        return 0
    return contract.gas_limit + sum(gas_limit for _, gas_limit in contract.calls)


async def set_up(
    client: RpcClient, funder: Wallet, contract: Contract, common: CommonFields
) -> Recipient:
    """Deploy `contract` from `funder`, send its set-up calls, and return its address.

    Raises Rejected, Unavailable.
    """
    address = create_address(funder.recipient, await _next_nonce(client, funder))
    creation = Action(CREATION, contract.gas_limit, call=contract.creation_code)
    await carry_out(client, common, [(funder, creation)])
    # The shard of a contract is known only once the contract is committed, so the calls come later.
    calls = [(funder, Action(address, gas_limit, call=call)) for call, gas_limit in contract.calls]
    await carry_out(client, common, calls)
    return address


async def fund(
    client: RpcClient, funder: Wallet, amounts: Mapping[Recipient, int], common: CommonFields
) -> None:
    """Transfer `amounts`, in wei by recipient, from `funder`. Raises Rejected, Unavailable."""
    transfers = [Action(to, TRANSFER_GAS, amount) for to, amount in amounts.items() if amount]
    await carry_out(client, common, [(funder, transfer) for transfer in transfers])


async def carry_out(
    client: RpcClient, common: CommonFields, steps: Sequence[Step]
) -> list[dict[str, Any]]:
    """Sign and send `steps`, and return their receipts once all have succeeded. Raises Rejected, Unavailable."""
    wallets = dict.fromkeys(wallet for wallet, _ in steps)
    nonces = {wallet: count(await _next_nonce(client, wallet)) for wallet in wallets}
    signed = [
        wallet.sign(unsigned(action, next(nonces[wallet]), common)) for wallet, action in steps
    ]
    receipts = []
    for chunk in chunks(signed, SENDS_PER_BATCH):
        await client.all(
            ("eth_sendRawTransaction", [data(transaction.raw)]) for transaction in chunk
        )
        for transaction in chunk:
            receipts.append(
                await wait_for_receipt(client, transaction.hash, POLL_S, RECEIPT_TIMEOUT_S)
            )
    failed = sum(receipt["status"] != "0x1" for receipt in receipts)
    if failed:
        raise Rejected(f"{failed} of {len(signed)} funding transactions failed")
    return receipts


async def _next_nonce(client: RpcClient, wallet: Wallet) -> int:
    answer = await client.call("eth_getTransactionCount", data(wallet.recipient), "pending")
    return int(answer, 16)
