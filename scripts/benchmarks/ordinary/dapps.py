"""Dapps as a team deploys them on Ethereum: one account sends the transactions, and none has an access list.

So the node chooses every place. The addresses are computed, and the same transactions suit any node.
"""

from __future__ import annotations

import random
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar, Final

from benchmarks.ordinary.allocation import CHAIN
from benchmarks.solidity import compiled
from benchmarks.workloads import safes
from benchmarks.workloads.deploying import CREATION_GAS, calldata, words
from benchmarks.workloads.uniswap import (
    AMOUNT,
    HOLDING,
    LIQUIDITY,
    LIQUIDITY_GAS,
    adding_liquidity,
    swap_on_v2,
)
from benchmarks.workloads.uniswap_code import creation_code
from cluster.commands.loadtest.signing import CREATION, wallets
from cluster.commands.loadtest.token import transfer_call
from cluster.commands.loadtest.workload import Action, chunks
from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import signer_of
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

HOLDERS_PER_CALL, GAS_PER_HOLDER = 200, 55_000
"""Together, they stay below the gas that a transaction may have."""
TOKEN_GAS, PAIR_GAS = 1_200_000, 3_000_000


class Dapp(ABC):
    """The transactions that deploy a dapp, and those of its users. The same users give the same transactions."""

    users_max: ClassVar[int | None] = None
    """The most accounts that send, if they don't grow with the cluster."""

    def __init__(self, users: Sequence[Recipient]) -> None:
        self.set_up: Final[list[list[Action]]] = [[]]
        """The deployer's transactions, in stages. Each waits for the receipts of the one before."""
        self._users: Final = users
        self._chance: Final = random.Random(1)  # noqa: S311 - it is no secret
        self._deploy()

    @abstractmethod
    def _deploy(self) -> None:
        """Fill `set_up`."""

    @abstractmethod
    def action(self, user: int) -> Action:
        """The next transaction of the user with this number."""

    def _send(self, to: bytes, gas_limit: int, call: bytes) -> None:
        self.set_up[-1].append(Action(to, gas_limit, call=call))

    def _wait(self) -> None:
        self.set_up.append([])

    def _create(self, code: bytes, *arguments: int | bytes, gas: int = CREATION_GAS) -> Recipient:
        nonce = sum(map(len, self.set_up))
        self._send(CREATION, gas, code + words(*arguments))
        return create_address(DEPLOYER.recipient, nonce)

    def _create_token(self) -> Recipient:
        return self._create(compiled(SOURCE)["Token"], gas=TOKEN_GAS)

    def _create_coin(self) -> Recipient:
        code = self._create(compiled(SOURCE)["Stablecoin"])
        self._wait()
        proxy = self._create(compiled(SOURCE)["CoinProxy"], code)
        self._wait()
        return proxy

    def _issue(
        self,
        token: Recipient,
        holders: Sequence[Recipient],
        spender: bytes = b"",
        amount: int = HOLDING,
    ) -> None:
        for some in chunks(holders, HOLDERS_PER_CALL):
            signature, holders_offset = "issue(uint256,address,address[])", 3 * 32
            call = calldata(signature, amount, spender, holders_offset, len(some), *some)
            self._send(token, GAS_PER_HOLDER * (len(some) + 2), call)

    def _payee(self, holders: Sequence[Recipient]) -> Recipient:
        """A new address, or a holder. The square gives a tenth of the holders' payments to the busiest hundredth."""
        if self._chance.random() < NEW_PAYEES:
            return Recipient(self._chance.randbytes(RECIPIENT_BYTES))
        return holders[int(min(len(holders), REGULARS) * self._chance.random() ** 2)]


class Ether(Dapp):
    """Users pay ether."""

    def _deploy(self) -> None:
        """There is no contract."""

    def action(self, user: int) -> Action:
        return Action(self._payee(self._users), PAYMENT_GAS, PAYMENT)


class Coin(Dapp):
    """Users pay a stablecoin, which stands behind a proxy and has a pause and a blocklist."""

    def _deploy(self) -> None:
        self._coin = self._create_coin()
        self._issue(self._coin, self._users)

    def action(self, user: int) -> Action:
        return Action(self._coin, 90_000, call=transfer_call(self._payee(self._users), AMOUNT))


class Shops(Coin):
    """Users pay the stablecoin, and often to one of a few merchants."""

    def _payee(self, holders: Sequence[Recipient]) -> Recipient:
        if self._chance.random() < MERCHANTS_SHARE:
            return Recipient(keccak(b"merchant %d" % self._chance.randrange(MERCHANTS))[12:])
        return super()._payee(holders)


class Relayers(Dapp):
    """The holders of the stablecoin sign payments, and the few users send them."""

    users_max = 8

    def _deploy(self) -> None:
        own = wallets(b"holders")
        signing = [next(own) for _ in range(RELAYED_HOLDERS)]
        self._holders = [each.recipient for each in signing]
        self._signers = [signer_of(each.private_key) for each in signing]
        self._coin = self._create_coin()
        self._issue(self._coin, self._holders)

    def action(self, user: int) -> Action:
        holder = self._chance.randrange(RELAYED_HOLDERS)
        terms = self._payee(self._holders), AMOUNT, self._chance.randbytes(32)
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
        payment = transfer_call(self._payee(self._safes), AMOUNT)
        call = safes.execution(self._users[user], self._coin, 0, payment)
        return Action(self._safes[user], 160_000, call=call)


class Swaps(Dapp):
    """Users swap through Uniswap v2's router. Its pairs are of one factory, and share one token."""

    def _deploy(self) -> None:
        common, *others = (self._create_token() for _ in range(1 + PAIRS))
        factory = self._create(creation_code("v2-core", "UniswapV2Factory"), 0)
        self._wait()
        router = creation_code("v2-periphery", "UniswapV2Router02")
        self._router = self._create(router, factory, common)
        for token in others:
            self._send(factory, PAIR_GAS, calldata("createPair(address,address)", common, token))
        self._wait()
        choice = self._chance.choice
        self._paths = [(common, choice(others))[:: choice((1, -1))] for _ in self._users]
        sellers: dict[Recipient, list[Recipient]] = {token: [] for token in (common, *others)}
        for user, (sold, _) in zip(self._users, self._paths, strict=True):
            sellers[sold].append(user)
        for token, own in sellers.items():
            self._issue(token, [DEPLOYER.recipient], self._router, PAIRS * LIQUIDITY)
            self._issue(token, own, self._router)
        self._wait()
        for token in others:
            self._send(self._router, LIQUIDITY_GAS, adding_liquidity(common, token, DEPLOYER))

    def action(self, user: int) -> Action:
        sold, bought = self._paths[user]
        call = swap_on_v2(sold, bought, AMOUNT, self._users[user])
        return Action(self._router, SWAP_GAS, call=call)


class Mint(Dapp):
    """Users mint NFTs. Each takes the next number of one counter."""

    def _deploy(self) -> None:
        self._collection = self._create(compiled(SOURCE)["Collection"])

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
        call = calldata("deposit(uint256,address)", AMOUNT, self._users[user])
        return Action(self._vault, 140_000, call=call)
