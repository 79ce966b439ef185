"""Independent contracts, one in each shard, which are called directly or through one router without storage."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from benchmarks.assembler import assemble
from benchmarks.workloads.deploying import (
    CREATION_GAS,
    assign,
    check_places,
    create,
    words,
)
from cluster.commands.loadtest.workload import (
    Action,
    Population,
    Script,
    Stage,
    Workload,
    spread_senders,
)
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Recipient, ShardId

_COUNTING: Final = assemble("0 SLOAD 1 ADD 0 SSTORE ORIGIN SLOAD 1 ADD ORIGIN SSTORE 200")
MARKET: Final = _COUNTING + assemble(
    f"JUMPDEST 32 0 SHA3 0 MSTORE 1 SWAP1 SUB DUP1 {len(_COUNTING)} JUMPI 32 0 LOG0"
)
"""Counts all calls and those of each user, hashes 200 times, and logs the result."""

_FORWARDING: Final = assemble("0 0 0 0 0 0 CALLDATALOAD GAS CALL")
ROUTER: Final = _FORWARDING + assemble(f"{len(_FORWARDING) + 4} JUMPI INVALID JUMPDEST")
"""Calls the address in its calldata, and fails if that fails."""


@dataclass(frozen=True)
class Markets(Workload):
    """Each sender always calls the same market."""

    is_routed: bool
    anywhere: bool = False
    """Whether senders use the market of any shard, and not that of their own."""
    router: Recipient | None = None
    market_of: Mapping[Recipient, Recipient] = field(default_factory=dict)
    """The market of each sender, after the set-up."""

    name = "markets"
    gas_limit = 150_000

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return spread_senders(count, shards, 1)

    def set_up_gas(self, senders: int) -> int:
        return 2 * CREATION_GAS

    async def set_up(self, stage: Stage) -> Workload:
        funders = list(stage.funders.values())
        codes = [(funders[0], ROUTER), *((each, MARKET) for each in funders)]
        router, *markets = await create(stage, [(each, _creating(code)) for each, code in codes])
        await check_places(stage, dict(zip(markets, funders, strict=True)))
        return replace(
            self, router=router, market_of=assign(stage, markets, anywhere=self.anywhere)
        )

    def script(self, shard_id: ShardId, population: Population) -> Script:
        if self.router is None or population.sender is None:
            raise InvalidInput("a script for a market needs a router and a sender")
        market = self.market_of[population.sender]
        action = Action(
            self.router if self.is_routed else market, self.gas_limit, call=words(market)
        )
        return lambda _number, _source: action


def _creating(code: bytes) -> bytes:
    """Eleven bytes that return the short code after them."""
    return assemble(f"{len(code)} DUP1 11 0 CODECOPY 0 RETURN") + code
