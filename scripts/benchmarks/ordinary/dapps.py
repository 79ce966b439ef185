"""Dapps as a team deploys them on Ethereum: one account sends the transactions, and none has an access list.

So the node chooses every contract's shard. The addresses are computed, and the same transactions suit any node.

In a spread variant, an access list spreads the tokens, and any other contract that all users share.
Pairs, routers and Safes stay whole.
"""

import random
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar, Final

from benchmarks.ordinary import safes
from benchmarks.ordinary.abi import calldata, words
from benchmarks.ordinary.allocation import CHAIN
from benchmarks.ordinary.uniswap import (
    AMOUNT,
    HOLDING,
    LIQUIDITY,
    LIQUIDITY_GAS,
    adding_liquidity,
    creation_code,
    swap_along,
)
from benchmarks.solidity import compiled
from cluster.commands.loadtest.signing import CREATION, wallets
from cluster.commands.loadtest.token import transfer_call
from cluster.commands.loadtest.workload import Action, chunks
from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import signer_of
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import RECIPIENT_BYTES, Recipient

DEPLOYER: Final = next(wallets(b"deployer"))
SOURCE: Final = Path(__file__).with_name("dapps.sol")
PAYMENT_GAS, SWAP_GAS = 21_000, 180_000
PAYMENT: Final = 10**15

NEW_PAYEES: Final = 1 / 4
"""The share of the payments that go to an address which has never had one."""
REGULARS: Final = 2_000
"""The holders who get all other payments. A larger cluster has more users, but its payees must repeat as often."""
MERCHANTS, MERCHANTS_SHARE = 5, 1 / 3
PAIRS: Final = 32
RELAYED_HOLDERS: Final = 3_000
MARKETS, RESERVES, LISTINGS, SELLERS = 32, 4, 4_000, 500

HOLDERS_PER_CALL, GAS_PER_HOLDER = 200, 55_000
"""Together, they stay below the gas that a transaction may have."""
HOLDERS_PER_STAGE: Final = 50 * HOLDERS_PER_CALL
"""The deployer's waiting transactions for so many holders fit a txpool."""
TOKEN_GAS, PAIR_GAS, CREATION_GAS = 1_200_000, 3_000_000, 6_500_000


class Dapp(ABC):
    """The transactions that deploy a dapp, and those of its users. The same users give the same transactions."""

    users_max: ClassVar[int | None] = None
    """The most accounts that send, if they don't grow with the cluster."""
    backlog_max: ClassVar[int | None] = None
    """The most transactions that may wait, if few txpools get them all. Each holds 16,384."""

    def __init__(
        self, users: Sequence[Recipient], *, is_spread: bool = False, first_nonce: int = 0
    ) -> None:
        self.set_up: Final[list[list[Action]]] = [[]]
        """The deployer's transactions, in stages. Each waits for the receipts of the one before."""
        self._users: Final = users
        self._first_nonce: Final = first_nonce
        self._is_spread: Final = is_spread
        self._random: Final = random.Random(1)  # noqa: S311 - it is no secret
        self._deploy()

    @abstractmethod
    def _deploy(self) -> None:
        """Fill `set_up`."""

    @abstractmethod
    def action(self, user: int) -> Action:
        """Return the next transaction of the user with this number."""

    def _send(self, to: bytes, gas_limit: int, call: bytes) -> None:
        self.set_up[-1].append(Action(to, gas_limit, call=call))

    def _wait(self) -> None:
        """Begin a new stage of the set-up, which waits for the receipts of this one."""
        self.set_up.append([])

    def _create(
        self,
        code: bytes,
        *arguments: int | bytes,
        gas: int = CREATION_GAS,
        may_spread: bool = False,
    ) -> Recipient:
        """Add a contract creation to the set-up, and return the contract's address."""
        nonce = self._first_nonce + sum(map(len, self.set_up))
        listed = (SPREAD_ADDRESS,) if may_spread and self._is_spread else ()
        self.set_up[-1].append(Action(CREATION, gas, call=code + words(*arguments), listed=listed))
        return create_address(DEPLOYER.recipient, nonce)

    def _create_token(self) -> Recipient:
        return self._create(compiled(SOURCE)["Token"], gas=TOKEN_GAS, may_spread=True)

    def _create_coin(self, name: str = "Stablecoin", *, may_spread: bool = True) -> Recipient:
        code = self._create(compiled(SOURCE)[name])
        self._wait()
        proxy = self._create(compiled(SOURCE)["CoinProxy"], code, may_spread=may_spread)
        self._wait()
        return proxy

    def _issue(
        self,
        token: Recipient,
        holders: Sequence[Recipient],
        spender: bytes = b"",
        amount: int = HOLDING,
    ) -> None:
        """Add calls to the set-up that give each of `holders` `amount` of `token`."""
        for some in chunks(holders, HOLDERS_PER_CALL):
            signature, holders_offset = "issue(uint256,address,address[])", 3 * 32
            call = calldata(signature, amount, spender, holders_offset, len(some), *some)
            self._send(token, GAS_PER_HOLDER * (len(some) + 2), call)

    def _payee(self, holders: Sequence[Recipient]) -> Recipient:
        """Return a new address, or a holder.

        The square gives a tenth of the holders' payments to the busiest hundredth.
        """
        if self._random.random() < NEW_PAYEES:
            return Recipient(self._random.randbytes(RECIPIENT_BYTES))
        return holders[int(min(len(holders), REGULARS) * self._random.random() ** 2)]

    def _varied(self, usual: int) -> int:
        """Return a random amount from half to twice `usual`. Equal amounts would be too easy to predict."""
        return self._random.randrange(usual // 2, 2 * usual)

    def _transfer(self, holders: Sequence[Recipient]) -> bytes:
        return transfer_call(self._payee(holders), self._varied(AMOUNT))


class Ether(Dapp):
    """Users pay ether."""

    def _deploy(self) -> None:
        """Do nothing, because there is no contract."""

    def action(self, user: int) -> Action:
        return Action(self._payee(self._users), PAYMENT_GAS, self._varied(PAYMENT))


class Coin(Dapp):
    """Users pay a stablecoin, which stands behind a proxy and has a pause and a blocklist."""

    def _deploy(self) -> None:
        self._coin = self._create_coin()
        self._issue(self._coin, self._users)

    def action(self, user: int) -> Action:
        return Action(self._coin, 90_000, call=self._transfer(self._users))


class WidelyHeld(Coin):
    """The stablecoin has so many holders that its state fits no cache. Any of them is as likely to be paid."""

    holders: ClassVar[int] = 1_000_000

    def _deploy(self) -> None:
        others = range(self.holders - len(self._users))
        self._holders = [
            *self._users,
            *(Recipient(self._random.randbytes(RECIPIENT_BYTES)) for _ in others),
        ]
        self._coin = self._create_coin()
        for some in chunks(self._holders, HOLDERS_PER_STAGE):
            self._issue(self._coin, some)
            self._wait()

    def _payee(self, holders: Sequence[Recipient]) -> Recipient:
        return self._random.choice(self._holders)


class Shops(Coin):
    """Users pay the stablecoin, and often to one of a few merchants."""

    def _payee(self, holders: Sequence[Recipient]) -> Recipient:
        if self._random.random() < MERCHANTS_SHARE:
            return Recipient(keccak(b"merchant %d" % self._random.randrange(MERCHANTS))[12:])
        return super()._payee(holders)


class Fee(Dapp):
    """Users pay a stablecoin that gives a share of each payment to a treasury."""

    def _deploy(self) -> None:
        self._coin = self._create_coin("FeeCoin")
        self._issue(self._coin, self._users)

    def action(self, user: int) -> Action:
        return Action(self._coin, 110_000, call=self._transfer(self._users))


class Payroll(Dapp):
    """One user pays the stablecoin to everybody."""

    users_max = 1
    backlog_max = 16_000

    def _deploy(self) -> None:
        self._staff = [Recipient(self._random.randbytes(RECIPIENT_BYTES)) for _ in range(REGULARS)]
        self._coin = self._create_coin()
        self._issue(self._coin, self._users, amount=REGULARS * HOLDING)
        self._issue(self._coin, self._staff)

    def action(self, user: int) -> Action:
        return Action(self._coin, 90_000, call=self._transfer(self._staff))


class Relayers(Dapp):
    """The holders of the stablecoin sign payments, and the few users send them."""

    users_max = 8
    backlog_max = 32_000

    def _deploy(self) -> None:
        own = wallets(b"holders")
        signing = [next(own) for _ in range(RELAYED_HOLDERS)]
        self._holders = [wallet.recipient for wallet in signing]
        self._signers = [signer_of(wallet.private_key) for wallet in signing]
        self._coin = self._create_coin()
        self._issue(self._coin, self._holders)

    def action(self, user: int) -> Action:
        holder = self._random.randrange(RELAYED_HOLDERS)
        terms = self._payee(self._holders), self._varied(AMOUNT), self._random.randbytes(32)
        made = self._signers[holder](keccak(words(CHAIN["chain_id"], self._coin, *terms)))
        signature = "relay(address,address,uint256,bytes32,uint8,bytes32,bytes32)"
        v_r_s = 27 + made[64], made[:32], made[32:64]
        call = calldata(signature, self._holders[holder], *terms, *v_r_s)
        return Action(self._coin, 120_000, call=call)


class Safes(Dapp):
    """Each user owns a Safe of one factory, and has it pay the stablecoin."""

    users_max = 3_000
    """Each Safe needs a transaction of the set-up, which costs more than one of the load."""

    def _deploy(self) -> None:
        singleton, factory = map(self._create, safes.creation_codes())
        self._coin = self._create_coin()
        for owner in self._users:
            self._send(factory, safes.OPENING_GAS, safes.opening(singleton, owner))
        self._wait()
        self._safes = [safes.address_of(factory, singleton, owner) for owner in self._users]
        self._issue(self._coin, self._safes)

    def action(self, user: int) -> Action:
        payment = self._transfer(self._safes)
        call = safes.execution(self._users[user], self._coin, 0, payment)
        return Action(self._safes[user], 160_000, call=call)


class Factory(Dapp):
    """Each call has one factory create a Safe for a new owner."""

    def _deploy(self) -> None:
        self._singleton, self._factory = map(self._create, safes.creation_codes())

    def action(self, user: int) -> Action:
        owner = Recipient(self._random.randbytes(RECIPIENT_BYTES))
        return Action(self._factory, safes.OPENING_GAS, call=safes.opening(self._singleton, owner))


class Swaps(Dapp):
    """Users swap through Uniswap v2's router. Its pairs are of one factory, and share one token."""

    def _deploy(self) -> None:
        common, *others = (self._create_token() for _ in range(1 + self._pairs()))
        factory = self._create(creation_code("v2-core", "UniswapV2Factory"), 0)
        self._wait()
        router = creation_code("v2-periphery", "UniswapV2Router02")
        self._router = self._create(router, factory, common)
        for token in others:
            self._send(factory, PAIR_GAS, calldata("createPair(address,address)", common, token))
        self._wait()
        self._paths = [self._path(common, others) for _ in self._users]
        sellers: dict[Recipient, list[Recipient]] = {token: [] for token in (common, *others)}
        for user, (sold, *_) in zip(self._users, self._paths, strict=True):
            sellers[sold].append(user)
        for token, own in sellers.items():
            self._issue(token, [DEPLOYER.recipient], self._router, PAIRS * LIQUIDITY)
            self._issue(token, own, self._router)
        self._wait()
        for token in others:
            self._send(
                self._router, LIQUIDITY_GAS, adding_liquidity(common, token, DEPLOYER.recipient)
            )

    def action(self, user: int) -> Action:
        path = self._paths[user]
        call = swap_along(path, self._varied(AMOUNT), self._users[user])
        return Action(self._router, SWAP_GAS * (len(path) - 1), call=call)

    def _pairs(self) -> int:
        return PAIRS

    def _path(self, common: Recipient, others: Sequence[Recipient]) -> Sequence[Recipient]:
        """Return the tokens of a user's swaps, from the one that it sells to the one that it buys."""
        return (common, self._random.choice(others))[:: self._random.choice((1, -1))]


class OnePair(Swaps):
    """All users swap on the same pair."""

    def _pairs(self) -> int:
        return 1


class Hops(Swaps):
    """Users swap over two pairs, through the common token."""

    def _path(self, common: Recipient, others: Sequence[Recipient]) -> Sequence[Recipient]:
        sold, bought = self._random.sample(others, 2)
        return sold, common, bought


class SwapsV4(Dapp):
    """Users swap on Uniswap v4, through its test router. One manager has all pools, which share one token."""

    _KEY: Final = "(address,address,uint24,int24,address)"
    _FEE_SPACING_HOOKS: Final = 3_000, 60, 0
    _PRICE_OF_ONE: Final = 2**96

    def _deploy(self) -> None:
        manager = self._create(creation_code("v4-core", "PoolManager"), 0, may_spread=True)
        common, *others = (self._create_token() for _ in range(1 + PAIRS))
        self._wait()
        self._router, provider = (
            self._create(creation_code("v4-core", name), manager)
            for name in ("PoolSwapTest", "PoolModifyLiquidityTest")
        )
        pools = [sorted((common, token)) for token in others]
        self._trades = [
            (self._random.choice(pools), self._random.randrange(2)) for _ in self._users
        ]
        """For each user, the two tokens of its pool, and the index of the one that it sells."""
        sellers: dict[Recipient, list[Recipient]] = {token: [] for token in (common, *others)}
        for user, (pool, sold) in zip(self._users, self._trades, strict=True):
            sellers[pool[sold]].append(user)
        for token, own in sellers.items():
            self._issue(token, [DEPLOYER.recipient], provider, PAIRS * LIQUIDITY)
            self._issue(token, own, self._router)
        keys: list[tuple[int | bytes, ...]] = [(*pool, *self._FEE_SPACING_HOOKS) for pool in pools]
        for key in keys:
            call = calldata(f"initialize({self._KEY},uint160)", *key, self._PRICE_OF_ONE)
            self._send(manager, LIQUIDITY_GAS, call)
        self._wait()
        for key in keys:
            signature = f"modifyLiquidity({self._KEY},(int24,int24,int256,bytes32),bytes)"
            position, no_bytes = (-6_000, 6_000, LIQUIDITY, 0), (10 * 32, 0)
            self._send(provider, LIQUIDITY_GAS, calldata(signature, *key, *position, *no_bytes))

    def action(self, user: int) -> Action:
        pool, sold = self._trades[user]
        price_limit = self._PRICE_OF_ONE * 2 if sold else self._PRICE_OF_ONE // 2
        swap, settings, no_bytes = (
            (1 - sold, -self._varied(AMOUNT), price_limit),
            (0, 0),
            (11 * 32, 0),
        )
        signature = f"swap({self._KEY},(bool,int256,uint160),(bool,bool),bytes)"
        call = calldata(signature, *pool, *self._FEE_SPACING_HOOKS, *swap, *settings, *no_bytes)
        return Action(self._router, 250_000, call=call)


class Mint(Dapp):
    """Users mint NFTs. Each takes the next number of one counter."""

    def _deploy(self) -> None:
        self._collection = self._create(compiled(SOURCE)["Collection"], may_spread=True)

    def action(self, user: int) -> Action:
        return Action(self._collection, 110_000, call=calldata("mint()"))


class Vault(Dapp):
    """Users deposit a token in one ERC-4626 vault. Each deposit reads and writes its totals."""

    def _deploy(self) -> None:
        asset = self._create_token()
        self._wait()
        self._vault = self._create(compiled(SOURCE)["Vault"], asset)
        self._issue(asset, self._users, self._vault)

    def action(self, user: int) -> Action:
        call = calldata("deposit(uint256,address)", self._varied(AMOUNT), self._users[user])
        return Action(self._vault, 140_000, call=call)


class Book(Dapp):
    """Users place orders in the markets of one contract. Each market has a queue, whose two ends share a word."""

    def _deploy(self) -> None:
        self._book = self._create(compiled(SOURCE)["Book"], may_spread=True)

    def action(self, user: int) -> Action:
        market, buys = 100 + self._random.randrange(MARKETS), self._random.randrange(2)
        return Action(self._book, 140_000, call=calldata("order(uint256,bool)", market, buys))


class Lending(Dapp):
    """Each user supplies one asset to a pool, and after a supply may borrow another. A third of the calls borrow."""

    def _deploy(self) -> None:
        self._assets = [self._create_token() for _ in range(RESERVES)]
        self._pool = self._create(compiled(SOURCE)["Lending"])
        self._have_credit: set[int] = set()
        self._wait()
        for first, asset in enumerate(self._assets):
            self._issue(asset, [DEPLOYER.recipient, *self._users[first::RESERVES]], self._pool)
        self._wait()
        for asset in self._assets:
            self._send(self._pool, 250_000, calldata("supply(address,uint256)", asset, HOLDING))

    def action(self, user: int) -> Action:
        if user in self._have_credit and self._random.randrange(2):
            self._have_credit.remove(user)
            name, reserve, usual = "borrow", user + 1, AMOUNT // 8  # the least supply covers it
        else:
            self._have_credit.add(user)
            name, reserve, usual = "supply", user, AMOUNT
        terms = self._assets[reserve % RESERVES], self._varied(usual)
        return Action(self._pool, 180_000, call=calldata(f"{name}(address,uint256)", *terms))


class Market(Dapp):
    """Users buy listed items. The ether goes to a seller whom only the storage names."""

    def _deploy(self) -> None:
        self._market = self._create(compiled(SOURCE)["Market"])
        self._prices = [self._varied(PAYMENT) for _ in range(LISTINGS)]
        self._wait()
        for some in chunks(self._prices, HOLDERS_PER_CALL):
            head = calldata("list((address,uint64,uint32)[])", 32, len(some))
            listings = b"".join(words(self._payee(self._users), price, 0) for price in some)
            self._send(self._market, GAS_PER_HOLDER * len(some), head + listings)

    def action(self, user: int) -> Action:
        item = self._random.randrange(LISTINGS)
        return Action(self._market, 110_000, self._prices[item], calldata("buy(uint256)", item))


class Offers(Dapp):
    """Users take sellers' signed offers. They pay a token for an ERC-1155 item, and a treasury gets a fee."""

    def _deploy(self) -> None:
        own = wallets(b"sellers")
        self._sellers = [next(own) for _ in range(SELLERS)]
        self._signers = [signer_of(seller.private_key) for seller in self._sellers]
        self._items = self._create(compiled(SOURCE)["Items"], may_spread=True)
        self._money = self._create_token()
        self._market = self._create(compiled(SOURCE)["Offers"], may_spread=True)
        self._wait()
        self._issue(self._items, [seller.recipient for seller in self._sellers], self._market)
        self._issue(self._money, self._users, self._market)

    def action(self, user: int) -> Action:
        seller, salt = self._random.randrange(SELLERS), self._random.randbytes(32)
        offer = (
            self._items,
            self._money,
            self._sellers[seller].recipient,
            self._varied(AMOUNT),
            salt,
        )
        made = self._signers[seller](keccak(words(self._market, *offer, 0)))
        signature = "take(address,address,address,uint256,bytes32,uint8,bytes32,bytes32)"
        call = calldata(signature, *offer, 27 + made[64], made[:32], made[32:64])
        return Action(self._market, 220_000, call=call)
