"""Ordinary workloads: transfers of ether or of an ERC-20 token, a share of them to another shard."""

import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import chain

from cluster.commands.loadtest import token
from cluster.commands.loadtest.workload import (
    TRANSFER_GAS,
    VALUE,
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
    chunks,
    share,
    spread_senders,
)
from quarkparsec.types import Recipient, ShardId

HOLDERS_PER_MINT = 50
TOKENS = 10**24


@dataclass(frozen=True)
class Transfers(Workload):
    """Transfers of ether within a shard, and a share to other shards."""

    cross_percent: int = 0

    kind = "transfer"

    @property
    def name(self) -> str:
        crossing = f", {self.cross_percent} % to another shard" if self.cross_percent else ""
        return self.kind + crossing

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return spread_senders(count, shards, 2 if self.cross_percent else 1)

    def script(self, shard_id: ShardId, population: Population) -> Script:
        crosses = share(self.cross_percent)
        others = _other_shards(shard_id, population.receivers)

        def pay(nonce: int, source: random.Random) -> Action:
            target_shard = source.choice(others) if crosses(nonce, source) else shard_id
            return Action(source.choice(population.receivers[target_shard]), TRANSFER_GAS, VALUE)

        return pay


@dataclass(frozen=True)
class TokenTransfers(Transfers):
    """Transfers of a token on the sender's shard, and a share with tokens on other shards."""

    kind = "erc20"
    gas_limit = token.TRANSFER_GAS

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        own = senders[shard_id]
        holders = list(chain.from_iterable(senders.values())) if self.cross_percent else own
        return issue(holders)

    def script(self, shard_id: ShardId, population: Population) -> Script:
        crosses = share(self.cross_percent)
        others = _other_shards(shard_id, population.contracts)

        def pay(nonce: int, source: random.Random) -> Action:
            target_shard = source.choice(others) if crosses(nonce, source) else shard_id
            call = token.transfer_call(source.choice(population.receivers[target_shard]), VALUE)
            return Action(population.contracts[target_shard], token.TRANSFER_GAS, call=call)

        return pay


def issue(holders: Sequence[Recipient]) -> Contract:
    """Return a Solidity ERC-20 token whose set-up mints `TOKENS` units for each of `holders`."""
    slices = chunks(holders, HOLDERS_PER_MINT)
    mints = [(token.mint_call(group, TOKENS), token.mint_gas(len(group))) for group in slices]
    return Contract(token.CREATION_CODE, token.DEPLOY_GAS, tuple(mints))


def _other_shards(shard_id: ShardId, places: Mapping[ShardId, object]) -> list[ShardId]:
    """Return the keys of `places` except `shard_id`."""
    return [other for other in places if other != shard_id]
