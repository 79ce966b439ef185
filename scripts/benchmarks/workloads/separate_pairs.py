"""Uniswap v2 with one router and one factory, whose pairs have no coin in common. So their swaps are independent."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from benchmarks.workloads.deploying import (
    CREATION_GAS,
    assign,
    calldata,
    calls_of,
    check_places,
    create,
    last_address,
    words,
)
from benchmarks.workloads.uniswap import (
    COIN_CALL_GAS,
    HOLDING,
    LIQUIDITY,
    LIQUIDITY_GAS,
    SUPPLY,
    UNLIMITED,
    Owners,
    UniswapV2,
)
from benchmarks.workloads.uniswap_code import creation_code
from cluster.commands.loadtest.signing import Wallet
from cluster.commands.loadtest.token import transfer_call
from cluster.commands.loadtest.workload import (
    Action,
    Population,
    Script,
    Stage,
    Step,
    Workload,
    chunks,
)
from quarkparsec.chain.creation import PLACEMENT
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Recipient, ShardId, home_key


@dataclass(frozen=True)
class SeparatePairs(UniswapV2):
    """The shards get the pairs in turn. Each pair asks for the shard key of its first coin."""

    pairs: int = 32
    anywhere: bool = False
    """Whether traders use pairs of any shard, and not only those of their own."""
    scattered: bool = False
    """Whether a pair's second coin lives in another shard than its first."""
    router: Recipient | None = None
    coins_of: Mapping[Recipient, Sequence[Recipient]] = field(default_factory=dict)
    """The two coins of each trader, after the set-up."""

    async def set_up(self, stage: Stage) -> Workload:
        funders = list(stage.funders.values())
        code = creation_code("v2-periphery", "ERC20") + words(SUPPLY)
        creators = [funders[place] for place in self._places(len(funders))]
        coins = await create(stage, [(creator, code) for creator in creators])
        minters, pairs = dict(zip(coins, creators, strict=True)), chunks(coins, 2)
        await check_places(stage, minters)
        owners = Owners(*[funders[0]] * len(Owners._fields))
        factory, router, _ = await self._deploy(stage, owners, coins[0])
        await _open(stage, factory, pairs, minters)
        coins_of = assign(stage, pairs, anywhere=self.anywhere)
        allowing = calldata("approve(address,uint256)", router, UNLIMITED)
        steps = _transfer_steps(coins_of, HOLDING, minters)
        for trader in stage.senders:
            for coin in coins_of[trader.recipient]:
                steps += calls_of(trader, coin, COIN_CALL_GAS, [allowing])
        await stage.carry_out(steps)
        return replace(self, router=router, coins_of=coins_of)

    def script(self, shard_id: ShardId, population: Population) -> Script:
        if self.router is None or population.sender is None:
            raise InvalidInput("a script of swaps needs a router and a sender")
        return self._swapping(self.router, self.coins_of[population.sender], population.sender)

    def _places(self, shards: int) -> list[int]:
        """Return the shard of each coin, pair by pair.

        Scattered pairs of one shard reach into different other ones.
        """
        places = []
        for pair in range(self.pairs):
            distance = 1 + pair // shards % max(1, shards - 1) if self.scattered else 0
            places += [pair % shards, (pair + distance) % shards]
        return places


async def _open(
    stage: Stage,
    factory: Recipient,
    pairs: Sequence[Sequence[Recipient]],
    minters: Mapping[Recipient, Wallet],
) -> None:
    """Create the pairs, and fill them."""
    owners, steps = [minters[first] for first, _ in pairs], []
    for owner, coins in zip(owners, pairs, strict=True):
        call = calldata("createPair(address,address)", *coins)
        place = PLACEMENT, home_key(owner.recipient)
        steps.append((owner, Action(factory, CREATION_GAS, call=call, listed=(place,))))
    # The data of the event PairCreated is the pair and its number.
    created = [
        last_address(receipt["logs"][0]["data"][:-64]) for receipt in await stage.carry_out(steps)
    ]
    await stage.carry_out(
        _transfer_steps(dict(zip(created, pairs, strict=True)), LIQUIDITY, minters)
    )
    await stage.carry_out(
        [
            (owner, Action(pair, LIQUIDITY_GAS, call=calldata("mint(address)", owner.recipient)))
            for owner, pair in zip(owners, created, strict=True)
        ]
    )


def _transfer_steps(
    wanted: Mapping[Recipient, Sequence[Recipient]],
    amount: int,
    minters: Mapping[Recipient, Wallet],
) -> list[Step]:
    return [
        (minters[coin], Action(coin, COIN_CALL_GAS, call=transfer_call(holder, amount)))
        for holder, coins in wanted.items()
        for coin in coins
    ]
