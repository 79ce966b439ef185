"""`quarkparsec send`: builds and signs one transaction, sends it, and prints its receipt."""

import asyncio
import os
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

import aiohttp
import click
from rich.console import Console

from cluster.access.rpc_client import RpcClient
from cluster.command_line.command import Command, NotTried
from cluster.command_line.options import NumberRange, UserPath
from cluster.command_line.private_keys import (
    PROMPT,
    Password,
    parse_key,
    password_option,
    read_key,
)
from cluster.command_line.tables import LabelledRows
from cluster.commands.sending.arguments import AddressOrRecipient, Amount, Data, Destination, Key
from cluster.commands.sending.node_queries import fetch_base_fee, wait_for_receipt
from cluster.commands.url_options import url_options
from cluster.runtime import exit_status
from quarkparsec.chain.chain_ids import split_chain_id
from quarkparsec.chain.signer import Unsigned, sign_dynamic_fee, sign_native
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from quarkparsec.jsonrpc.answers.qp import AddressPlace, TransactionProgress
from quarkparsec.types import Address, Recipient, ShardKey, home_key, shard_of

POLL_S: Final = 0.05
STATUS_INTERVAL_S: Final = 0.5
"""The wait for a receipt before the transaction's status is queried. A receipt usually takes a tenth of it."""

DEVNET_ACCOUNTS: Final = 10
WEI_PER_ETHER: Final = 10**18


VARIABLE: Final = "QUARKPARSEC_PRIVATE_KEY"

FEE_CAP_OVER_BASE_FEE: Final = 2
"""The fee cap as a multiple of the base fee: enough for five full blocks in a row."""


@click.command(
    cls=Command,
    examples=[
        "send --devnet-account 0 --value 1ether \\\n  --to 0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
    ],
    usual="--to --value --data --key-file --devnet-account --url --data-dir",
)
@url_options("JSON-RPC URL of the cluster, or of one shard key (…/key/<hex8>).")
@click.option(
    "--to",
    type=AddressOrRecipient(),
    help="Recipient: an address of 20 bytes, or of 24 with its shard key. Without it, --data creates a contract.",
)
@click.option(
    "--value", type=Amount(), default="0", help="Amount in wei, or with a unit: 2gwei, 1.5ether."
)
@click.option(
    "--data",
    "payload",
    type=Data(),
    default=b"",
    help="Call data, or the init code of a new contract.",
    show_default=False,
)
@click.option(
    "--from-key",
    type=Key(),
    help="Shard key of the sender. Makes this a native transaction.",
    show_default="the home key",
)
@click.option(
    "--to-key",
    type=Key(),
    help="Shard key of the recipient or the new contract. Makes this a native transaction.",
)
@click.option(
    "--gas", "gas_limit", type=click.IntRange(21_000), help="Gas limit.", show_default="estimated"
)
@click.option(
    "--timeout-s",
    type=NumberRange(0.1, 3_600),
    default=60,
    help="Seconds to wait for the receipt.",
)
@click.option(
    "--key-file",
    "--keystore",
    "key_file",
    type=UserPath(),
    help="File with the private key, or an encrypted keystore.",
    show_default=f"${VARIABLE}, else a prompt",
)
@password_option
@click.option(
    "--devnet-account",
    type=click.IntRange(0, DEVNET_ACCOUNTS - 1),
    help="Sign with this test account of the development chain.",
)
def main(
    url: str,
    to: Destination | None,
    value: int,
    payload: bytes,
    from_key: ShardKey | None,
    to_key: ShardKey | None,
    gas_limit: int | None,
    timeout_s: float,
    key_file: Path | None,
    password: Password,
    devnet_account: int | None,
) -> None:
    """Send one transaction and wait for its receipt.

    Exits with status 1 if the transaction is in a block and failed, 2 if it was refused or has no receipt.
    """
    if to is not None and to.shard_key is not None:
        if to_key not in (None, to.shard_key):
            raise click.UsageError("--to and --to-key name different shard keys")
        to_key = to.shard_key
    if to is None and not payload:
        raise click.UsageError("nothing to send; use --to, or --data to create a contract")
    request = TransactionRequest(to, value, payload, from_key, to_key, gas_limit)
    private_key = read_private_key(key_file, devnet_account, password)
    try:
        signed, receipt, shard_count = asyncio.run(_send(url, request, private_key, timeout_s))
    except Rejected as refusal:  # unlike a transaction that failed, it costs nothing
        raise NotTried(str(refusal)) from refusal
    Console().print(_receipt_table(signed, receipt, shard_count))
    if receipt["status"] != "0x1":
        sys.exit(exit_status.FAILED)


async def _send(
    url: str, request: TransactionRequest, private_key: bytes, timeout_s: float
) -> tuple[SignedRequest, dict[str, Any], int | None]:
    """Sign and send `request`. Returns the transaction, its receipt, and the shard count if the node reports it.

    Once the transaction is sent, only its refusal or the timeout ends the wait. After any other error, a script might
    send it twice.
    """
    async with aiohttp.ClientSession() as session:
        client = RpcClient(session, url)
        cluster = await _fetch_cluster(client)
        signed = await _sign_request(client, request, private_key, cluster)
        await client.call("eth_sendRawTransaction", data(signed.raw))
        receipt = await _await_receipt(client, keccak(signed.raw), timeout_s)
        return signed, receipt, None if cluster is None else cluster.shard_count


async def _await_receipt(
    client: RpcClient, transaction_hash: bytes, timeout_s: float
) -> dict[str, Any]:
    """Wait for a transaction's receipt. Raises Rejected if the cluster refuses it, Unavailable after `timeout_s`."""
    deadline, shown = time.monotonic() + timeout_s, data(transaction_hash)
    while (left_s := deadline - time.monotonic()) > 0:
        with suppress(Rejected, Unavailable):
            return await wait_for_receipt(
                client, transaction_hash, POLL_S, min(left_s, STATUS_INTERVAL_S)
            )
        status = None
        with suppress(Rejected, Unavailable):
            answer = await client.call("qp_getTransactionStatus", shown)
            status = None if answer is None else TransactionProgress.read(answer)
        if status is not None and status.stage == "refused":
            raise Rejected(f"the transaction was refused: {status.reason}")
        await asyncio.sleep(POLL_S)
    raise Unavailable(f"no receipt for {shown} after {timeout_s:g} s; it may still get one")


def _receipt_table(
    signed: SignedRequest, receipt: dict[str, Any], shard_count: int | None
) -> LabelledRows:
    gas, price = int(receipt["gasUsed"], 16), int(receipt["effectiveGasPrice"], 16)
    table = LabelledRows()
    table.add_row("hash", receipt["transactionHash"])
    table.add_row("status", "succeeded" if receipt["status"] == "0x1" else "failed")
    table.add_row("block", str(int(receipt["blockNumber"], 16)))
    table.add_row("gas used", f"{gas:,}, {gas * price / WEI_PER_ETHER:.9f} ether")
    if shard_count is not None and signed.to_key is not None:
        table.add_row("from", _format_key(signed.from_key, shard_count))
        table.add_row("to", _format_key(signed.to_key, shard_count))
    if receipt["contractAddress"] is not None:
        table.add_row("contract", receipt["contractAddress"])
    return table


def _format_key(key: ShardKey, shard_count: int) -> str:
    return f"key {key:08x}, shard {shard_of(key, shard_count)} of {shard_count}"


def read_private_key(
    file: Path | None, devnet_account: int | None, password: Password = PROMPT
) -> bytes:
    """Return the signing key: of `devnet_account`, or else from `file`, the environment or a prompt.

    Raises InvalidInput.
    """
    if devnet_account is not None:
        return derive_keys(TEST_MNEMONIC, devnet_account + 1)[devnet_account]
    if file is not None:
        return read_key(file, password)
    if VARIABLE in os.environ:
        return parse_key(os.fsencode(os.environ[VARIABLE]), f"${VARIABLE}", password)
    return parse_key(
        os.fsencode(click.prompt("Private key", hide_input=True)), "the answer", password
    )


class TransactionRequest(NamedTuple):
    """The transaction that the user has requested. Fields that are None are filled in from the node."""

    to: Destination | None
    """Where the transaction goes; None creates a contract."""
    value: int
    data: bytes
    from_key: ShardKey | None
    to_key: ShardKey | None
    gas_limit: int | None


class SignedRequest(NamedTuple):
    """A signed transaction, with the shard keys of both sides."""

    raw: bytes
    from_key: ShardKey
    to_key: ShardKey | None
    """The recipient's shard key; None if the node doesn't report it."""


async def _fetch_cluster(client: RpcClient) -> ClusterState | None:
    """Return the answer to `qp_getCluster`; None if the node doesn't serve it. Raises Unavailable."""
    try:
        return ClusterState.read(await client.call("qp_getCluster"))
    except Rejected:
        return None


async def _sign_request(
    client: RpcClient,
    request: TransactionRequest,
    private_key: bytes,
    cluster: ClusterState | None,
) -> SignedRequest:
    """Complete `request` with data from the node, and sign it. Raises Rejected, Unavailable.

    A request with a shard key becomes a native transaction. A missing sender's key is the home key. A missing
    recipient's key is the one under which the cluster knows the recipient; a new contract gets the sender's. All
    other requests become ordinary transactions for the chain id of the URL. `cluster` is the result of
    `_fetch_cluster`.
    """
    chain_id = int(await client.call("eth_chainId"), 16)
    key = None if cluster is None else _key_of_url(cluster, chain_id)
    if request.from_key is None and request.to_key is None:
        return await _sign_ordinary(client, chain_id, key, request, private_key)
    if key is not None:
        raise Rejected(
            f"{client.name} serves a single shard key; to choose shard keys, use the URL of the whole cluster"
        )
    return await _sign_native(client, chain_id, request, private_key)


def _key_of_url(cluster: ClusterState, chain_id: int) -> ShardKey | None:
    """Return the shard key that a URL with `chain_id` serves, if any. A cluster's own id may look like a key's."""
    _, key = split_chain_id(chain_id)
    is_own = key is None or cluster.chain_id == chain_id
    return None if is_own else key


async def _sign_ordinary(
    client: RpcClient,
    chain_id: int,
    key: ShardKey | None,
    request: TransactionRequest,
    private_key: bytes,
) -> SignedRequest:
    """Sign `request` as an EIP-1559 transaction. `key` is the shard key that the URL serves, if any."""
    sender = recipient_of(private_key)
    nonce = await client.call("eth_getTransactionCount", data(sender), "pending")
    call = _call_object(sender, request, request.value)
    gas_limit = request.gas_limit or int(await client.call("eth_estimateGas", call), 16)
    unsigned = await _unsigned(client, chain_id, int(nonce, 16), gas_limit, request)
    from_key = home_key(sender) if key is None else key
    to_key = key
    if key is None:
        with suppress(Rejected):  # the key is only shown, and the node may not serve `qp`
            to_key = await _shard_key_of(client, request.to, from_key)
    return SignedRequest(sign_dynamic_fee(unsigned, private_key), from_key, to_key)


async def _sign_native(
    client: RpcClient, chain_id: int, request: TransactionRequest, private_key: bytes
) -> SignedRequest:
    """Sign `request` as a native transaction, which names both shard keys."""
    sender = recipient_of(private_key)
    from_key = home_key(sender) if request.from_key is None else request.from_key
    to_key = request.to_key
    if to_key is None:
        to_key = await _shard_key_of(client, request.to, from_key)
    address = data(Address(sender, from_key).encode())
    nonce = await client.call("qp_getTransactionCount", address, "pending")
    gas_limit = request.gas_limit or await _estimate_at(client, sender, from_key, to_key, request)
    unsigned = await _unsigned(client, chain_id, int(nonce, 16), gas_limit, request)
    return SignedRequest(sign_native(unsigned, from_key, to_key, private_key), from_key, to_key)


async def _unsigned(
    client: RpcClient, chain_id: int, nonce: int, gas_limit: int, request: TransactionRequest
) -> Unsigned:
    """Build the unsigned transaction for `request`, with the node's current fees."""
    tip = int(await client.call("eth_maxPriorityFeePerGas"), 16)
    cap = FEE_CAP_OVER_BASE_FEE * await fetch_base_fee(client) + tip
    to = request.to.recipient if request.to else None
    return Unsigned(chain_id, nonce, tip, cap, gas_limit, to, request.value, request.data)


async def _shard_key_of(
    client: RpcClient, to: Destination | None, creator_key: ShardKey
) -> ShardKey:
    """Return the shard key under which the cluster knows `to`, or `creator_key` for a new contract."""
    if to is None:
        return creator_key
    found = AddressPlace.read(await client.call("qp_getAddress", data(to.recipient)))
    return ShardKey(found.shard_key)


async def _estimate_at(
    client: RpcClient,
    sender: Recipient,
    from_key: ShardKey,
    to_key: ShardKey,
    request: TransactionRequest,
) -> int:
    """Estimate the gas of `request` under the recipient's key `to_key`.

    The sender's money under another key cannot be spent there, so such an estimate leaves out the value.
    """
    value = request.value if from_key == to_key else 0
    key_client = client.at(f"/key/{to_key:08x}")
    return int(await key_client.call("eth_estimateGas", _call_object(sender, request, value)), 16)


def _call_object(sender: Recipient, request: TransactionRequest, value: int) -> dict[str, Any]:
    """Build the call object of `eth_estimateGas` for `request`."""
    call = {"from": data(sender), "value": quantity(value), "data": data(request.data)}
    return call | ({"to": data(request.to.recipient)} if request.to else {})
