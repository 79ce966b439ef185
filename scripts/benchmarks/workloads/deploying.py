"""Creates contracts in chosen shards, and encodes calls of them."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import cycle
from typing import Final, TypeVar

from cluster.commands.loadtest.home_shards import home_shard
from cluster.commands.loadtest.signing import CREATION, Wallet
from cluster.commands.loadtest.workload import Action, Stage, Step
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.types import RECIPIENT_BYTES, Recipient

CREATION_GAS: Final = 6_500_000

_Used = TypeVar("_Used")


async def create(stage: Stage, codes: Sequence[tuple[Wallet, bytes]]) -> list[Recipient]:
    """Create contracts, each in the shard of its creator."""
    steps = [
        (owner, Action(CREATION, CREATION_GAS, call=code, listed=(owner.recipient,)))
        for owner, code in codes
    ]
    return [last_address(receipt["contractAddress"]) for receipt in await stage.carry_out(steps)]


async def check_places(stage: Stage, owners: dict[Recipient, Wallet]) -> None:
    """Raise Rejected unless each contract is in its owner's shard. The load would be an easier one."""
    if stage.shard_count == 1:
        return
    for contract, owner in owners.items():
        found = int((await stage.client.call("qp_getAddress", data(contract)))["shardId"], 16)
        wanted = home_shard(owner.recipient, stage.shard_count)
        if found != wanted:
            raise Rejected(f"{data(contract)} lives in shard {found}, not in shard {wanted}")


def calls_of(sender: Wallet, to: Recipient, gas_limit: int, calls: Sequence[bytes]) -> list[Step]:
    return [(sender, Action(to, gas_limit, call=call)) for call in calls]


def calldata(signature: str, *arguments: int | bytes) -> bytes:
    return keccak(signature.encode())[:4] + words(*arguments)


def words(*values: int | bytes) -> bytes:
    return b"".join(
        (value % 2**256).to_bytes(32) if isinstance(value, int) else value.rjust(32, b"\0")
        for value in values
    )


def last_address(text: str) -> Recipient:
    return Recipient(bytes.fromhex(text[-2 * RECIPIENT_BYTES :]))


def assign(stage: Stage, contracts: Sequence[_Used], *, anywhere: bool) -> dict[Recipient, _Used]:
    """Return the contract that each sender uses: one of its own shard, or any.

    The shards have the contracts in turn.
    """
    shared, count = cycle(contracts), len(stage.funders)
    turns = {
        shard_id: shared if anywhere else cycle(contracts[index::count] or contracts)
        for index, shard_id in enumerate(stage.funders)
    }
    return {
        sender.recipient: next(turns[home_shard(sender.recipient, stage.shard_count)])
        for sender in stage.senders
    }
