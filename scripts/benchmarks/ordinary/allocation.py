"""The accounts of a genesis file: users, tokens and Uniswap v2, with the storage that calls would have left."""

import random
from functools import cached_property
from typing import Any, Final

import orjson

from benchmarks.ordinary.abi import words
from benchmarks.ordinary.uniswap import HOLDING, LIQUIDITY, UNLIMITED, creation_code, deployed_v2
from cluster.commands.loadtest.token import CREATION_CODE
from cluster.configuration.genesis_file import DEVNET
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import RECIPIENT_BYTES, Recipient

CHAIN: Final = orjson.loads(DEVNET.read_bytes())
"""The fields of the genesis file. Only its shards and its accounts are replaced."""

FUNDED: Final = {"balance": hex(10**22)}
_TOKEN_CODE: Final = CREATION_CODE[CREATION_CODE.index(b"\xf3\xfe") + 2 :]
"""solc puts the deployed code after the constructor's RETURN and INVALID."""
_BALANCES, _ALLOWANCES = 1, 2
"""The slots of the token's mappings."""


class Allocation:
    """Accounts at random addresses."""

    def __init__(self, shards: int, rng: random.Random, *, is_weth_spread: bool) -> None:
        self._shards: Final = shards
        self._random: Final = rng
        self._is_weth_spread: Final = is_weth_spread
        self._accounts: Final[dict[Recipient, dict[str, Any]]] = {}
        self.router: Final = self.new_address()
        """Uniswap's router, if there are pairs."""
        self._pairs = 0

    def genesis(self, shards: int, **fields: int) -> bytes:
        """Return the genesis file, in which `fields` replace the devnet's.

        With fewer shards than the pairs were dealt out to, each shard has more of them.
        """
        alloc = {data(address): account for address, account in self._accounts.items()}
        return orjson.dumps(CHAIN | fields | {"shard_count": shards, "alloc": alloc})

    def new_address(self) -> Recipient:
        return Recipient(self._random.randbytes(RECIPIENT_BYTES))

    def fund(self, user: Recipient) -> None:
        """Give a user ether."""
        self._accounts[user] = FUNDED

    def add_token(self, *, is_spread: bool = False, **fields: object) -> Recipient:
        """Add the load test's ERC-20 token."""
        return self._add_contract(
            self.new_address(), _TOKEN_CODE.hex(), spread=is_spread, **fields
        )

    def give(self, token: Recipient, holder: Recipient, amount: int = HOLDING) -> None:
        self._store(token, keccak(words(holder, _BALANCES)), amount)

    def approve_router(self, token: Recipient, holder: Recipient) -> None:
        slot = keccak(words(self.router, keccak(words(holder, _ALLOWANCES))))
        self._store(token, slot, UNLIMITED)

    @cached_property
    def _exchange(self) -> tuple[Recipient, Recipient]:
        """The factory's address, and WETH. WETH and the router are added with the first pair."""
        factory, weth = self.new_address(), self.add_token(is_spread=self._is_weth_spread)
        deployed = deployed_v2("v2-periphery", "UniswapV2Router02")
        code = bytearray.fromhex(deployed["object"])
        immutables = sorted(
            deployed["immutableReferences"].items(), key=lambda entry: int(entry[0])
        )
        for (_, places), value in zip(immutables, (factory, weth), strict=True):
            for place in places:
                code[place["start"] : place["start"] + place["length"]] = words(value)
        self._add_contract(self.router, code.hex())
        return factory, weth

    def add_pair(self, *, with_weth: bool) -> tuple[Recipient, Recipient]:
        """Add a pair with liquidity and new tokens, and return those. The shards get the pairs in turn."""
        new = [self.add_token() for _ in range(1 if with_weth else 2)]
        factory, weth = self._exchange
        first, second = [weth, *new] if with_weth else new
        low, high = sorted((first, second))
        code_hash = keccak(creation_code("v2-core", "UniswapV2Pair"))
        pair = Recipient(keccak(b"\xff" + factory + keccak(low + high) + code_hash)[12:])
        shard_key = self._random.getrandbits(24) << 8 | self._pairs % self._shards
        self._pairs += 1
        code = deployed_v2("v2-core", "UniswapV2Pair")["object"]
        self._add_contract(pair, code, shard_key=shard_key)
        slots: dict[int, int | bytes] = {
            0: LIQUIDITY,  # totalSupply
            5: factory,
            6: low,
            7: high,
            8: LIQUIDITY << 112 | LIQUIDITY,  # the reserves
            9: 1,  # the two cumulative prices, which are zero only before the first swap
            10: 1,
            12: 1,  # unlocked
        }
        for slot, value in slots.items():
            self._store(pair, words(slot), value)
        self.give(low, pair, LIQUIDITY)
        self.give(high, pair, LIQUIDITY)
        return first, second

    def _add_contract(self, address: Recipient, code: str, **fields: object) -> Recipient:
        self._accounts[address] = {"code": code, "nonce": 1, "storage": {}, **fields}
        return address

    def _store(self, contract: Recipient, slot: bytes, value: int | bytes) -> None:
        self._accounts[contract]["storage"][slot.hex()] = words(value).hex()
