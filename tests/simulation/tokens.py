"""Traffic around a token in Lua, whose balances are where their holders live (`quarkparsec.chain.rows`).

One account creates the token, and everybody mints, pays and collects. Some calls come from contracts of the EVM, or
call them. The token's numbers always add up to 0, in every root block.
"""

from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Final

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.rows import row_of
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.lua import deployable
from quarkparsec.shard.candidate import PAYMENT_GAS_MAX
from quarkparsec.types import Recipient, ShardId
from tests.simulation.contracts import words
from tests.simulation.scenery import WALLETS_PER_SHARD, ledger_of, relay_of
from tests.simulation.traffic import CALL_GAS, Splits, Traffic
from tests.simulation.wallet import Wallet, wallets

SOURCE: Final = Path(__file__).with_name("gold.lua").read_bytes()
CREATION_GAS: Final = 900_000
ROW: Final = 7
"""Transactions of each account."""


def token_traffic(random: Random, splits: Splits) -> Traffic:
    """The transactions of all wallets."""
    shard_count = splits.shard_count or random.choice((1, 2, 2, 4))
    drawing = _Drawing(random, shard_count << splits.times)
    return Traffic(shard_count, drawing.to_send(), is_plain=False, splits=splits.times)


def order(function: str, *arguments: int | bytes) -> bytes:
    """The input of a call of the token."""
    return keccak(function.encode())[:4] + words(*arguments)


class _Drawing:
    def __init__(self, random: Random, shard_count: int) -> None:
        self._random: Final = random
        self._shards: Final = range(shard_count)
        self._wallets: Final = wallets(shard_count, WALLETS_PER_SHARD)
        self._people: Final = [each for group in self._wallets.values() for each in group]
        self._creator: Final = random.choice(self._people)
        self._token: Final = create_address(self._creator.recipient, 0)

    def to_send(self) -> dict[Recipient, list[Transaction]]:
        return {each.recipient: self._row(each) for each in self._people}

    def _row(self, wallet: Wallet) -> list[Transaction]:
        draws: list[Callable[[Wallet, int], Transaction]] = [
            self._pay,
            self._pay,
            self._pay_all,
            self._collect,
            self._count,
            self._relay,
            self._touch,
            self._send_money,
        ]
        first = self._create if wallet is self._creator else self._mint
        rest = self._random.choices(draws, k=ROW - 2)
        return [draw(wallet, nonce) for nonce, draw in enumerate((first, self._mint, *rest))]

    def _create(self, wallet: Wallet, nonce: int) -> Transaction:
        return wallet.sign(nonce, None, 0, deployable(SOURCE), CREATION_GAS)

    def _mint(self, wallet: Wallet, nonce: int) -> Transaction:
        return self._order(wallet, nonce, order("mint(uint256)", self._amount()))

    def _pay(self, wallet: Wallet, nonce: int) -> Transaction:
        data = order("transfer(address,uint256)", self._anybody(), self._amount())
        return self._order(wallet, nonce, data)

    def _pay_all(self, wallet: Wallet, nonce: int) -> Transaction:
        return self._order(wallet, nonce, self._for_some("payAll(address[],uint256)"))

    def _collect(self, wallet: Wallet, nonce: int) -> Transaction:
        return self._order(wallet, nonce, self._for_some("collect(address[],uint256)"))

    def _count(self, wallet: Wallet, nonce: int) -> Transaction:
        ledger = ledger_of(self._any_shard())
        return self._order(wallet, nonce, order("count(address,uint256)", ledger, self._amount()))

    def _relay(self, wallet: Wallet, nonce: int) -> Transaction:
        """Let a contract of the EVM mint or pay."""
        data = order("transfer(address,uint256)", self._anybody(), self._amount())
        if self._random.random() < 0.5:
            data = order("mint(uint256)", self._amount())
        relay = relay_of(self._any_shard())
        return wallet.sign(nonce, relay, 0, words(self._token) + data, CALL_GAS)

    def _touch(self, wallet: Wallet, nonce: int) -> Transaction:
        """Send nothing, or a little money, to the account of somebody's rows."""
        account = row_of(self._token, self._anybody(), bytes(32)).account
        return wallet.sign(
            nonce, account, self._random.choice((0, 0, 1)), gas_limit=PAYMENT_GAS_MAX
        )

    def _send_money(self, wallet: Wallet, nonce: int) -> Transaction:
        """To a contract, too, so that lane 3 has to plan again."""
        to = self._random.choice((self._anybody(), self._token))
        return wallet.sign(nonce, to, 5, gas_limit=PAYMENT_GAS_MAX)

    def _order(self, wallet: Wallet, nonce: int, data: bytes) -> Transaction:
        return wallet.sign(nonce, self._token, 0, data, 2 * CALL_GAS)

    def _for_some(self, function: str) -> bytes:
        some = [self._anybody() for _ in range(self._random.randrange(4))]
        return order(function, 64, self._amount(), len(some), *some)

    def _amount(self) -> int:
        return self._random.choice((0, 1, self._random.randrange(100)))

    def _any_shard(self) -> ShardId:
        return ShardId(self._random.choice(self._shards))

    def _anybody(self) -> Recipient:
        if self._random.random() < 0.2:
            return self._random.choice((ledger_of, relay_of))(self._any_shard())
        return self._random.choice(self._people).recipient
