"""Swaps on Uniswap v2 and v3. All pairs share one coin, the *hub*, as they share WETH on Ethereum.

The contracts have four owners: of the router, of the factory with its pairs, of the hub, and of the other coins.
These are one account, or the funders of four shards. Each creation names its sender in its access list, so that it
stays in that shard, and doesn't follow the contracts in its arguments.
"""

from __future__ import annotations

import random
from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import cycle, islice
from typing import Final, NamedTuple

from benchmarks.workloads.deploying import (
    CREATION_GAS,
    calldata,
    calls_of,
    check_places,
    create,
    last_address,
    words,
)
from benchmarks.workloads.uniswap_code import creation_code
from cluster.commands.loadtest import token
from cluster.commands.loadtest.signing import Wallet
from cluster.commands.loadtest.workload import (
    Action,
    Population,
    Script,
    Stage,
    Step,
    Workload,
    spread_senders,
)
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Recipient, ShardId

SUPPLY, LIQUIDITY, HOLDING, AMOUNT = 10**33, 10**27, 10**24, 10**18
"""Units of a coin: in all, in each pair, with each sender, and at least in a swap."""
UNLIMITED: Final = 2**256 - 1
"""An allowance that is never written again, and a deadline that never comes."""
POOL_FEE: Final = 3_000
TICK_MAX: Final = 887_220
FIRST_PRICE: Final = 2**96 + 2**80
"""The square root of a pool's first price, as v3 counts. It is just above 1, so that swaps don't cross a word of the
tick bitmap."""

COIN_CALL_GAS: Final = 70_000
LIQUIDITY_GAS: Final = 900_000


class Owners(NamedTuple):
    """The creators of the four kinds of contracts."""

    router: Wallet
    factory: Wallet
    hub: Wallet
    coins: Wallet


class Market(NamedTuple):
    """The contracts that senders name."""

    router: Recipient
    hub: Recipient
    coins: Sequence[Recipient]


@dataclass(frozen=True)
class Uniswap(Workload):
    """Each sender swaps the hub for one coin and back, in turn."""

    deployers: int = 1
    pairs: int = 1
    market: Market | None = None
    """The deployed contracts; None before the set-up."""

    gas_limit = 220_000
    set_up_calls = 2

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return spread_senders(count, shards, 1)

    def set_up_gas(self, senders: int) -> int:
        return (4 + 3 * self.pairs) * CREATION_GAS + 2 * senders * COIN_CALL_GAS

    async def set_up(self, stage: Stage) -> Workload:
        funders = list(stage.funders.values())[: self.deployers]
        owners = Owners(*islice(cycle(funders), len(Owners._fields)))
        code = creation_code("v2-periphery", "ERC20") + words(SUPPLY)
        minters = [owners.hub, *[owners.coins] * self.pairs]
        hub, *coins = await create(stage, [(minter, code) for minter in minters])
        factory, router, lender = await self._deploy(stage, owners, hub)
        market = Market(router, hub, coins)
        placed = {router: owners.router, factory: owners.factory}
        placed |= dict(zip((hub, *coins), minters, strict=True))
        await check_places(stage, placed)
        await stage.carry_out(_distribution_steps(stage, owners, market, lender))
        await self._open_pairs(stage, owners, market, factory, lender)
        return replace(self, market=market)

    def script(self, shard_id: ShardId, population: Population) -> Script:
        market, sender = self.market, population.sender
        if market is None or sender is None:
            raise InvalidInput("a script of swaps needs a market and a sender")
        return self._swapping(market.router, (market.hub, _coin_of(sender, market)), sender)

    def _swapping(self, router: Recipient, pair: Sequence[Recipient], sender: Recipient) -> Script:
        def swap(number: int, source: random.Random) -> Action:
            sold, bought = pair[::-1] if (number + sender[4]) % 2 else pair
            call = self._swap_call(sold, bought, source.randrange(AMOUNT, 2 * AMOUNT), sender)
            return Action(router, self.gas_limit, call=call)

        return swap

    @abstractmethod
    async def _deploy(self, stage: Stage, owners: Owners, hub: Recipient) -> Sequence[Recipient]:
        """Create the factory, the router, and the contract that takes liquidity."""

    @abstractmethod
    async def _open_pairs(
        self, stage: Stage, owners: Owners, market: Market, factory: Recipient, lender: Recipient
    ) -> None:
        """Create the pairs, and fill them with the coins of the router's owner."""

    @abstractmethod
    def _swap_call(self, sold: Recipient, bought: Recipient, amount: int, to: Recipient) -> bytes:
        """Return calldata for the router."""


class UniswapV2(Uniswap):
    """A swap uses the router, a pair and two coins."""

    name = "Uniswap v2"

    async def _deploy(self, stage: Stage, owners: Owners, hub: Recipient) -> Sequence[Recipient]:
        code = creation_code("v2-core", "UniswapV2Factory") + words(0)
        (factory,) = await create(stage, [(owners.factory, code)])
        code = creation_code("v2-periphery", "UniswapV2Router02") + words(factory, hub)
        (router,) = await create(stage, [(owners.router, code)])
        return factory, router, router

    async def _open_pairs(
        self, stage: Stage, owners: Owners, market: Market, factory: Recipient, lender: Recipient
    ) -> None:
        pairs = [(market.hub, coin) for coin in market.coins]
        calls = [calldata("createPair(address,address)", *pair) for pair in pairs]
        await stage.carry_out(calls_of(owners.factory, factory, CREATION_GAS, calls))
        calls = [adding_liquidity(*pair, owners.router) for pair in pairs]
        await stage.carry_out(calls_of(owners.router, lender, LIQUIDITY_GAS, calls))

    def _swap_call(self, sold: Recipient, bought: Recipient, amount: int, to: Recipient) -> bytes:
        return swap_on_v2(sold, bought, amount, to)


def adding_liquidity(first: Recipient, second: Recipient, owner: Wallet) -> bytes:
    """Return calldata for the router of v2, which fills a pair with the owner's coins."""
    signature = "addLiquidity(address,address,uint256,uint256,uint256,uint256,address,uint256)"
    return calldata(signature, first, second, *_deposit(owner))


def swap_on_v2(sold: Recipient, bought: Recipient, amount: int, to: Recipient) -> bytes:
    """Return calldata for the router of v2, which swaps on one pair."""
    return swap_along((sold, bought), amount, to)


def swap_along(path: Sequence[Recipient], amount: int, to: Recipient) -> bytes:
    """Return calldata for the router of v2, which swaps each token of the path for the next."""
    signature = "swapExactTokensForTokens(uint256,uint256,address[],address,uint256)"
    path_offset = 5 * 32
    return calldata(signature, amount, 1, path_offset, to, UNLIMITED, len(path), *path)


class UniswapV3(Uniswap):
    """Swaps in Uniswap v3, whose pools have one position over all prices. A pool calls the router back for its
    payment."""

    name = "Uniswap v3"

    async def _deploy(self, stage: Stage, owners: Owners, hub: Recipient) -> Sequence[Recipient]:
        code = creation_code("v3-core", "UniswapV3Factory")
        (factory,) = await create(stage, [(owners.factory, code)])
        codes = (
            creation_code("v3-periphery", "SwapRouter") + words(factory, hub),
            creation_code("v3-periphery", "NonfungiblePositionManager") + words(factory, hub, 0),
        )
        return factory, *await create(stage, [(owners.router, code) for code in codes])

    async def _open_pairs(
        self, stage: Stage, owners: Owners, market: Market, factory: Recipient, lender: Recipient
    ) -> None:
        pools = [(min(market.hub, coin), max(market.hub, coin), POOL_FEE) for coin in market.coins]
        calls = [calldata("createPool(address,address,uint24)", *pool) for pool in pools]
        receipts = await stage.carry_out(calls_of(owners.factory, factory, CREATION_GAS, calls))
        pricing = calldata("initialize(uint160)", FIRST_PRICE)
        created = [last_address(receipt["logs"][0]["data"]) for receipt in receipts]
        await stage.carry_out(
            [(owners.factory, Action(pool, LIQUIDITY_GAS, call=pricing)) for pool in created]
        )
        minting = "mint((address,address,uint24,int24,int24,uint256,uint256,uint256,uint256,address,uint256))"
        terms = -TICK_MAX, TICK_MAX, *_deposit(owners.router)
        calls = [calldata(minting, *pool, *terms) for pool in pools]
        await stage.carry_out(calls_of(owners.router, lender, LIQUIDITY_GAS, calls))

    def _swap_call(self, sold: Recipient, bought: Recipient, amount: int, to: Recipient) -> bytes:
        signature = (
            "exactInputSingle((address,address,uint24,address,uint256,uint256,uint256,uint160))"
        )
        return calldata(signature, sold, bought, POOL_FEE, to, UNLIMITED, amount, 1, 0)


def _distribution_steps(
    stage: Stage, owners: Owners, market: Market, lender: Recipient
) -> list[Step]:
    """Return the steps that give everybody coins, and let the exchange take them."""
    holdings = [
        (owners.router, coin, SUPPLY // 100, lender) for coin in (market.hub, *market.coins)
    ]
    for sender in stage.senders:
        for coin in market.hub, _coin_of(sender.recipient, market):
            holdings.append((sender, coin, HOLDING, market.router))
    steps = []
    for holder, coin, amount, spender in holdings:
        minter = owners.hub if coin == market.hub else owners.coins
        giving = token.transfer_call(holder.recipient, amount)
        allowing = calldata("approve(address,uint256)", spender, UNLIMITED)
        steps += calls_of(minter, coin, COIN_CALL_GAS, [giving])
        steps += calls_of(holder, coin, COIN_CALL_GAS, [allowing])
    return steps


def _coin_of(sender: Recipient, market: Market) -> Recipient:
    """Choose the coin of `sender` by bytes that don't determine its shard, so each pair has senders everywhere."""
    return market.coins[int.from_bytes(sender[:4]) % len(market.coins)]


def _deposit(owner: Wallet) -> tuple[int | bytes, ...]:
    """Return the arguments with which both versions take liquidity: two amounts, two minimums, owner and deadline."""
    return LIQUIDITY, LIQUIDITY, 0, 0, owner.recipient, UNLIMITED
