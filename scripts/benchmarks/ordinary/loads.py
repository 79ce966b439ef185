"""The ordinary loads, and their transactions.

A load is either a dapp that one account deploys with the defaults (dapps.py), or a best case, whose contracts the
genesis file places. This module makes the transactions of the best cases.

There, each user does one kind of thing. Users take turns, so one comes back only after all others of its kind.

Rates depend on the shards in which tokens and pairs happen to live. So figures can be compared only as long as the
addresses are drawn in the same order.
"""

import random
from collections import Counter
from collections.abc import Mapping, Sequence
from enum import Enum, auto
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.ordinary import dapps
from benchmarks.ordinary.allocation import CHAIN, Allocation
from benchmarks.ordinary.dapps import PAYMENT, PAYMENT_GAS, SWAP_GAS
from benchmarks.ordinary.uniswap import AMOUNT, swap_along
from cluster import ROOT
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.signing import DynamicFeeTransaction
from cluster.commands.loadtest.token import TRANSFER_GAS, transfer_call
from quarkparsec.types import Recipient

CONTRACTS_PER_SHARD: Final = 4
"""The tokens or pairs of a kind that has many."""
TIP, FEE_CAP = 10**6, 10**11


class Kind(Enum):
    """What a user does."""

    PAYMENT = auto()
    SPREAD_TOKEN = auto()
    PLAIN_TOKEN = auto()
    MANY_TOKENS = auto()
    SEPARATE_PAIRS = auto()
    WETH_PAIRS = auto()
    HOT_PAIR = auto()
    DAPP = auto()


class Load(NamedTuple):
    """A dapp, or a mixture of kinds."""

    title: str
    shares: Mapping[Kind, float]
    backlog: int
    """About the transactions of a shard's full block."""
    is_weth_spread: bool = True
    dapp: type[dapps.Dapp] | None = None
    """The dapp to deploy, or None for a best case."""
    whole: str | None = None
    """For a dapp's spread variant, the name of the load that spreads nothing."""
    users: int | None = None
    """The accounts that send, if they aren't as many as the backlog."""

    def backlog_for(self, shards: int) -> int:
        """Return the backlog that keeps a cluster busy.

        A busy cluster begins an epoch before its clients have replaced the last block, so it commits at most half of
        its backlog in each. So every shard gets two blocks, and the cluster two more.
        """
        wanted = self.backlog * (2 * shards + 2)
        return min(wanted, (self.dapp and self.dapp.backlog_max) or wanted)


def _deployed(title: str, dapp: type[dapps.Dapp], backlog: int, kind: Kind = Kind.DAPP) -> Load:
    return Load(title, {kind: 1}, backlog, dapp=dapp)


_MIXED: Final = {Kind.PAYMENT: 0.3, Kind.SPREAD_TOKEN: 0.2, Kind.MANY_TOKENS: 0.25}
_DAPPS: Final = {
    "ether": _deployed("payments of ether", dapps.Ether, 2_900, Kind.PAYMENT),
    "coin": _deployed("transfers of a stablecoin", dapps.Coin, 1_100),
    "shops": _deployed("the stablecoin, a third to five merchants", dapps.Shops, 1_100),
    "relayers": _deployed("the stablecoin, sent by eight relayers", dapps.Relayers, 700),
    "safes": _deployed("the stablecoin, paid by Safes", dapps.Safes, 700),
    "swaps": _deployed("Uniswap v2 swaps on pairs of one factory", dapps.Swaps, 650),
    "mint": _deployed("mints of NFTs with one counter", dapps.Mint, 1_000),
    "vault": _deployed("deposits in one vault", dapps.Vault, 800),
    "book": _deployed("orders in the 32 markets of one book", dapps.Book, 900),
    "fee": _deployed("the stablecoin, with a fee to a treasury", dapps.Fee, 1_000),
    "payroll": _deployed("the stablecoin, paid by one sender", dapps.Payroll, 1_100),
    "pool": _deployed("Uniswap v2 swaps on one pair", dapps.OnePair, 650),
    "hops": _deployed("Uniswap v2 swaps over two pairs", dapps.Hops, 400),
    "lending": _deployed("supplies and loans in one lending pool", dapps.Lending, 750),
    "market": _deployed("purchases in one marketplace", dapps.Market, 950),
    "factory": _deployed("creations of Safes by one factory", dapps.Factory, 270),
    "v4": _deployed("Uniswap v4 swaps on pools of one manager", dapps.SwapsV4, 650),
    "offers": _deployed("a marketplace of signed offers", dapps.Offers, 650),
}
_SPREAD: Final = {
    f"{name}-spread": _DAPPS[name]._replace(title=f"{_DAPPS[name].title}, spread", whole=name)
    for name in (
        *("coin", "shops", "safes", "relayers", "swaps", "mint", "fee", "payroll", "book"),
        *("pool", "v4", "offers"),
    )
}
LOADS: Final = {
    **_DAPPS,
    **_SPREAD,
    "coin-million": _deployed(
        "the stablecoin among a million holders", dapps.WidelyHeld, 1_100
    )._replace(users=100_000),
    "pay": Load("payments", {Kind.PAYMENT: 1}, 2_900),
    "token": Load("transfers of one spread ERC-20 token", {Kind.SPREAD_TOKEN: 1}, 900),
    "plain-token": Load("transfers of one plain ERC-20 token", {Kind.PLAIN_TOKEN: 1}, 300),
    "pairs": Load("Uniswap v2 swaps on separate pairs", {Kind.SEPARATE_PAIRS: 1}, 300),
    "weth": Load("swaps with plain WETH", {Kind.WETH_PAIRS: 1}, 200, is_weth_spread=False),
    "weth-spread": Load("swaps with spread WETH", {Kind.WETH_PAIRS: 1}, 300),
    "mix": Load(
        "a mix, a tenth on one pair", _MIXED | {Kind.WETH_PAIRS: 0.15, Kind.HOT_PAIR: 0.1}, 400
    ),
    "mix-cold": Load("a mix without a hot pair", _MIXED | {Kind.WETH_PAIRS: 0.25}, 400),
}


class Order(NamedTuple):
    """A transaction that a user has yet to sign."""

    user: int
    kind: Kind
    unsigned: DynamicFeeTransaction


class Traffic:
    """A best case among certain users. The same arguments give the same genesis file and the same transactions."""

    def __init__(self, load: Load, shards: int, users: Sequence[Recipient], **fields: int) -> None:
        """`fields` replace those of the devnet's genesis file."""
        self._fields: Final = fields
        self.load: Final = load
        self.users: Final = users
        self._shards: Final = shards
        self._random: Final = random.Random(1)  # noqa: S311 - it is no secret
        self.allocation: Final = Allocation(
            shards, self._random, is_weth_spread=load.is_weth_spread
        )
        self._numbers: Final[dict[Kind, range]] = {}
        self._tokens: Final[list[Sequence[Recipient]]] = []
        """For each user: none for payments, one for transfers, and the path for swaps."""
        self._made: Final = Counter[Kind]()
        for kind, share in load.shares.items():
            first = len(self._tokens)
            self._numbers[kind] = range(first, min(len(users), first + round(share * len(users))))
            markets = self._add_contracts(kind)
            self._tokens.extend(self._equip(users[user], markets) for user in self._numbers[kind])

    def genesis(self, shards: int, code: Path = ROOT) -> bytes:
        """Return the genesis file, which is the devnet's with other accounts, whatever `code` will run it."""
        return self.allocation.genesis(shards, **self._fields)

    async def set_up(self, client: RpcClient) -> None:
        """Do nothing, because the genesis file has all contracts."""

    def next(self) -> Order:
        """Return the next transaction, of the kind that is furthest behind its share."""
        shares = self.load.shares
        kind = min(shares, key=lambda candidate: self._made[candidate] / shares[candidate])
        nonce, place = divmod(self._made[kind], len(self._numbers[kind]))
        self._made[kind] += 1
        user = self._numbers[kind][place]
        fields = CHAIN["chain_id"], nonce, TIP, FEE_CAP, *self._action(user)
        return Order(user, kind, DynamicFeeTransaction(*fields))

    def orders(self, count: int) -> list[Order]:
        """Return the next `count` transactions."""
        return [self.next() for _ in range(count)]

    def _action(self, user: int) -> tuple[int, bytes, int, bytes]:
        """Return the gas limit, the destination, the value and the data."""
        tokens, payee = self._tokens[user], self.allocation.new_address()
        if not tokens:
            return PAYMENT_GAS, payee, PAYMENT, b""
        if len(tokens) == 1:
            return TRANSFER_GAS, tokens[0], 0, transfer_call(payee, AMOUNT)
        call = swap_along(tokens, AMOUNT, self.users[user])
        return SWAP_GAS, self.allocation.router, 0, call

    def _add_contracts(self, kind: Kind) -> Sequence[Sequence[Recipient]]:
        """Add and return the tokens or the pairs among which the users of `kind` choose."""
        add_token, add_pair = self.allocation.add_token, self.allocation.add_pair
        many = range(CONTRACTS_PER_SHARD * self._shards)
        match kind:
            case Kind.PAYMENT | Kind.DAPP:
                return []
            case Kind.SPREAD_TOKEN | Kind.PLAIN_TOKEN:
                return [(add_token(is_spread=kind is Kind.SPREAD_TOKEN),)]
            case Kind.MANY_TOKENS:
                return [(add_token(),) for _ in many]
            case Kind.SEPARATE_PAIRS:
                return [add_pair(with_weth=False) for _ in many]
            case Kind.WETH_PAIRS:
                return [add_pair(with_weth=True) for _ in many]
            case Kind.HOT_PAIR:
                return [add_pair(with_weth=True)]

    def _equip(
        self, user: Recipient, markets: Sequence[Sequence[Recipient]]
    ) -> Sequence[Recipient]:
        """Choose a user's token, or its pair and direction, and give it what it needs for that."""
        self.allocation.fund(user)
        tokens = self._random.choice(markets) if markets else ()
        if len(tokens) == 2:
            tokens = tokens[:: self._random.choice((1, -1))]
            self.allocation.approve_router(tokens[0], user)
        if tokens:
            self.allocation.give(tokens[0], user)
        return tokens
