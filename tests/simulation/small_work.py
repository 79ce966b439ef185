"""A small workload on four shards, with every kind of leg."""

from functools import cache
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.creation import create_address
from quarkparsec.chain.legs import ExecutionLeg, Legs, WriteSet
from quarkparsec.types import ShardId, home_key, shard_of
from tests.serializability.audit import committed_block
from tests.simulation.contracts import NEWBORN, words
from tests.simulation.scenery import WALLETS_PER_SHARD, ledger_of
from tests.simulation.traffic import CALL_GAS, CREATION_GAS, Traffic
from tests.simulation.wallet import Wallet, wallets
from tests.simulation.world import World

SHARD_COUNT: Final = 4
SEED: Final = 1
"""With this seed and without faults, one epoch has every kind of leg."""


@cache
def work() -> Traffic:
    """A transfer, a call that pays an account on another shard, and a creation at a funded address."""
    group = wallets(SHARD_COUNT, WALLETS_PER_SHARD)
    sender, caller = group[ShardId(0)][0], group[ShardId(1)][0]
    creator = next(each for each in group[ShardId(2)] if _home_of_first_contract(each) != 2)
    contract = create_address(creator.recipient, 0)
    call = words(group[ShardId(0)][1].recipient, 60, 0, b"")
    to_send = {
        sender.recipient: [
            sender.sign(0, group[ShardId(1)][1].recipient, value=5),
            sender.sign(1, contract, value=7, gas_limit=CALL_GAS),
        ],
        caller.recipient: [caller.sign(0, ledger_of(2), 100, call, CALL_GAS)],
        creator.recipient: [creator.sign(0, None, 3, NEWBORN, CREATION_GAS)],
    }
    return Traffic(SHARD_COUNT, to_send)


def _home_of_first_contract(wallet: Wallet) -> ShardId:
    return shard_of(home_key(create_address(wallet.recipient, 0)), SHARD_COUNT)


def has_everything(world: World, root: RootBlock) -> bool:
    legs = legs_of(world, root)
    return (
        ticket_legs(world, root) == {ExecutionLeg, WriteSet}
        and any(each.transfer_count for each in legs)
        and any(each.credits for each in legs)
    )


def ticket_legs(world: World, root: RootBlock) -> set[type]:
    """The kinds of legs in lane 2."""
    return {type(leg) for legs in legs_of(world, root) for leg in legs.tickets}


def legs_of(world: World, root: RootBlock) -> list[Legs]:
    """The legs of all participants."""
    return [
        committed_block(world.shards[shard_id].disk, root, shard_id).legs
        for shard_id in root.participants
    ]
