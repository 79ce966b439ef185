"""Transactions that succeed in any order: light and heavy ones of every lane, most of them walks."""

from collections.abc import Callable
from random import Random
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.candidate import HEAVY_GAS_MIN
from quarkparsec.types import home_key, shard_of
from tests.simulation.contracts import labelled, words
from tests.simulation.scenery import GAS_LIMIT, WALLETS_PER_SHARD, ledger_of, relay_of
from tests.simulation.traffic import CALL_GAS, Splits, ToSend, Traffic
from tests.simulation.walks import SPREAD_TABLE, draw_walk, gas_of, table_of, walker_of
from tests.simulation.wallet import TIP, Wallet, wallets

HEAVY_GAS: Final = (HEAVY_GAS_MIN, GAS_LIMIT * 9 // 10)
"""The second one fits only into a block that is nearly empty."""

Draw = Callable[[Wallet, int], Transaction]


def computing(gas_left: int) -> bytes:
    """Init code that computes until it has this much gas left. Its gas is dear, so it takes little real time."""
    return labelled(f":again 0 NOT 1 EXP POP {gas_left} GAS GT @again JUMPI")


class Drawing:
    """Draws the transactions of all wallets, as many as are asked for."""

    def __init__(self, random: Random, groups: int) -> None:
        self._random: Final = random
        self._groups: Final = groups
        self.people: Final = [
            each for group in wallets(groups, WALLETS_PER_SHARD).values() for each in group
        ]
        self._tips: Final = {
            each.recipient: TIP * random.choice((1, 1, 2)) for each in self.people
        }
        self.walks: Final[tuple[Draw, ...]] = (self._spread_walk, self._unspread_walk)
        self.kinds: Final[tuple[Draw, ...]] = (
            *self.walks,
            self._payment,
            self._call,
            self._near_call,
            self._computation,
        )

    def rows(self, length: int) -> ToSend:
        """Some transactions of each wallet."""
        random = self._random
        kinds = (*self.kinds, *random.choice((self.walks, self.walks[:1], self.walks[1:])) * 4)
        return {
            each.recipient: [random.choice(kinds)(each, nonce) for nonce in range(length)]
            for each in self.people
        }

    def _spread_walk(self, wallet: Wallet, nonce: int) -> Transaction:
        return self._sign(wallet, nonce, SPREAD_TABLE, *draw_walk(self._random))

    def _unspread_walk(self, wallet: Wallet, nonce: int) -> Transaction:
        data, gas = draw_walk(self._random, [table_of(each) for each in range(self._groups)])
        return self._sign(wallet, nonce, walker_of(self._any_group()), data, gas)

    def _payment(self, wallet: Wallet, nonce: int) -> Transaction:
        to = self._random.choice(self.people).recipient
        return wallet.sign(nonce, to, 1, tip=self._tips[wallet.recipient])

    def _call(self, wallet: Wallet, nonce: int) -> Transaction:
        """A relay calls a ledger, which reads somebody's balance."""
        watched = self._random.choice(self.people).recipient
        data = words(ledger_of(self._any_group()), 0, 0, 0, watched)
        return self._sign(wallet, nonce, relay_of(self._any_group()), data, CALL_GAS)

    def _near_call(self, wallet: Wallet, nonce: int) -> Transaction:
        """In lane 1, it changes the slot at which most walks begin, and the words after it."""
        table = table_of(shard_of(home_key(wallet.recipient), self._groups))
        return self._sign(wallet, nonce, table, words(8, 0, 1), gas_of(8))

    def _computation(self, wallet: Wallet, nonce: int) -> Transaction:
        """A transaction that uses nearly all its gas. As a creation, it takes lane 1 or 2, by the home of the new
        address."""
        gas = self._random.choice((HEAVY_GAS_MIN - 1, *HEAVY_GAS))
        tip = self._tips[wallet.recipient]
        return wallet.sign(nonce, None, 0, computing(5_000), gas, tip=tip)

    def _sign(self, wallet: Wallet, nonce: int, to: bytes, data: bytes, gas: int) -> Transaction:
        """With the gas that it needs, or with a heavy gas limit."""
        limit = self._random.choice(HEAVY_GAS) if self._random.random() < 0.3 else gas
        return wallet.sign(nonce, to, 0, data, limit, tip=self._tips[wallet.recipient])

    def _any_group(self) -> int:
        return self._random.randrange(self._groups)


def walking_traffic(random: Random, splits: Splits, length: int) -> tuple[Traffic, Drawing]:
    """`length` transactions of each wallet, and what draws more."""
    shard_count = splits.shard_count or random.choice((2, 4, 4))
    drawing = Drawing(random, shard_count << splits.times)
    rows = drawing.rows(length)
    return Traffic(shard_count, rows, splits=splits.times, spreads=True, has_tables=True), drawing
