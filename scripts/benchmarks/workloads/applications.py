"""The loads that stand for real use, from a payment to an exchange on four shards. Senders are on all shards."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from benchmarks.workloads.one_token import OneToken, Payee
from benchmarks.workloads.separate_pairs import SeparatePairs
from benchmarks.workloads.uniswap import UniswapV2, UniswapV3
from cluster.commands.loadtest.payments import Transfers, issue
from cluster.commands.loadtest.workload import Population, Script, Workload, spread_senders
from quarkparsec.types import ShardId


class Application(NamedTuple):
    """A load, and its name in the table."""

    title: str
    workload: Workload


class _Payments(Transfers):
    """The senders pay each other, so a node with shards gets no more new accounts than one without."""

    def script(self, shard_id: ShardId, population: Population) -> Script:
        return super().script(shard_id, _among_senders(population))


class _TokenPayments(OneToken):
    """Payments among the senders, with one token."""

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return spread_senders(count, shards, 1)

    def script(self, shard_id: ShardId, population: Population) -> Script:
        return super().script(shard_id, _among_senders(population))


def _among_senders(population: Population) -> Population:
    return population._replace(receivers=population.senders)


APPLICATIONS: Final = {
    "payment": Application("payment", _Payments()),
    "token": Application("one ERC-20 token", _TokenPayments(issue, Payee.NEIGHBOUR)),
    "v2": Application("Uniswap v2 swap, one deployer", UniswapV2()),
    "v3": Application("Uniswap v3 swap, one deployer", UniswapV3()),
    "v2-spread": Application("v2, four deployers", UniswapV2(deployers=4)),
    "v2-pairs": Application("v2, four deployers, eight pairs", UniswapV2(deployers=4, pairs=8)),
    "router": Application("v2, one router, 32 separate pairs", SeparatePairs()),
}
