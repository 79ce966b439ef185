"""Random blocks on a small state: programs that call each other, and wallets that sign, delegate and make mistakes.

Some transactions can't be in a block, for random reasons.
"""

import random
from typing import Any, Final

import rlp

from quarkparsec.chain.fork import PRECOMPILES, Fork
from quarkparsec.chain.transaction import ACCESS_LIST, DYNAMIC_FEE, LEGACY, SET_CODE
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import public_key_of, signer_of
from quarkparsec.state.account import DELEGATION_PREFIX
from tests.conformance.block_case import GAS_LIMIT, AccountContents, BlockCase
from tests.conformance.random_programs import Generator
from tests.runners.scene import BASE_FEE, CHAIN_ID, ETHER

A, B = b"\xaa" * 20, b"\xbb" * 20
SYSTEM_CONTRACTS: Final = {
    bytes.fromhex(at): AccountContents(nonce=1, code=b"\x00")
    for at in (
        "00000961ef480eb55e80d19ad83579a64c007002",
        "0000bbddc7ce488642fb579f8b00f3a590007251",
    )
}
"""After each Prague block, the specification asks these contracts for withdrawals and consolidations. They return
none."""
TRANSACTIONS_MAX: Final = 5
MISTAKE: Final = 0.12
"""The share of transactions that can't be in a block."""


class Wallet:
    """An account with a private key."""

    def __init__(self, name: str) -> None:
        private_key = keccak(name.encode())
        self._sign: Final = signer_of(private_key)
        self.recipient: Final = keccak(public_key_of(private_key))[12:]
        self.nonce = 0
        """The nonce that it signs next, if its transactions are valid."""

    def sign(self, kind: int, fields: list[Any]) -> bytes:
        """A raw transaction. Legacy transactions name the chain (EIP-155)."""
        if kind == LEGACY:
            parity, r, s = self.signature(rlp.encode([*fields, CHAIN_ID, 0, 0]))
            return bytes(rlp.encode([*fields, 2 * CHAIN_ID + 35 + parity, r, s]))
        prefix = bytes((kind,))
        return prefix + bytes(rlp.encode([*fields, *self.signature(prefix + rlp.encode(fields))]))

    def signature(self, message: bytes) -> tuple[int, int, int]:
        """Parity, r and s for the hash of a message."""
        signed = self._sign(keccak(message))
        r, s = int.from_bytes(signed[:32], "big"), int.from_bytes(signed[32:64], "big")
        return signed[64], r, s


class RandomBlock:
    """A block drawn from a seed."""

    def __init__(self, seed: int, fork: Fork) -> None:
        self._dice: Final = random.Random(f"block {seed} {fork}")
        self._fork: Final = fork
        self._weights: Final = {LEGACY: 1, ACCESS_LIST: 1, DYNAMIC_FEE: 2} | {
            SET_CODE: 0.1 if fork == "cancun" else 2
        }
        self._rich, self._poor, self._keeper = map(Wallet, ("rich", "poor", "keeper"))
        self._wallets: Final = (*[self._rich] * 6, self._keeper, self._keeper, self._poor)
        people = [wallet.recipient for wallet in (self._rich, self._poor, self._keeper)]
        precompiles = sorted(PRECOMPILES["osaka"])
        self._targets: Final = [A, B, b"\x05" * 20, *people, *self._dice.sample(precompiles, 5)]
        self._programs: Final = Generator(seed, self._targets, fork)

    def draw(self) -> BlockCase:
        """Draw a case. A second call draws a different one."""
        count = self._dice.randint(1, TRANSACTIONS_MAX)
        return BlockCase(
            self._fork, self._holdings(), tuple(self._transaction() for _ in range(count))
        )

    def _holdings(self) -> dict[bytes, AccountContents]:
        code = self._dice.choice((b"", b"", DELEGATION_PREFIX + A, b"\x00"))
        return {
            **{at: self._contract() for at in (A, B)},
            self._rich.recipient: AccountContents(balance=ETHER),
            self._poor.recipient: AccountContents(balance=self._dice.choice((1, 10**6, 10**8))),
            self._keeper.recipient: AccountContents(balance=ETHER, code=code),
            **SYSTEM_CONTRACTS,
        }

    def _contract(self) -> AccountContents:
        storage = {
            slot: self._dice.randint(1, 3) for slot in range(3) if self._dice.random() < 0.5
        }
        return AccountContents(1, self._dice.choice((0, 0, 9)), self._programs.program(), storage)

    def _transaction(self) -> bytes:
        dice = self._dice
        wallet = dice.choice(self._wallets)
        kind = dice.choices(tuple(self._weights), tuple(self._weights.values()))[0]
        tip, fee_cap = sorted((dice.randint(0, 20), dice.randint(BASE_FEE, 30)))
        drawn: dict[str, Any] = {
            "nonce": wallet.nonce,
            "tip": tip,
            "fee cap": fee_cap,
            "gas limit": dice.choice((100_000, 300_000, 2_000_000)),
            "to": dice.choice((A, A, B, *self._targets)),
            "value": dice.choice((0, 0, 5)),
            "data": self._programs.data(),
        }
        if kind != SET_CODE and dice.random() < 0.25:
            drawn |= {"to": b"", "data": self._programs.program()}
        known = {each: each.nonce for each in self._wallets}
        wallet.nonce += 1
        fields = self._fields(kind, drawn)
        if dice.random() < MISTAKE:
            fields = self._fields(kind, drawn | self._mistake(drawn))
            for each, nonce in known.items():
                each.nonce = nonce
        return wallet.sign(kind, fields)

    def _mistake(self, drawn: dict[str, Any]) -> dict[str, Any]:
        return self._dice.choice(
            (
                {"nonce": drawn["nonce"] + 1},
                {"nonce": drawn["nonce"] - 1 if drawn["nonce"] else 2**64 - 1},
                {"gas limit": self._dice.randint(20_990, 30_000)},
                {"gas limit": GAS_LIMIT + self._dice.randint(0, 1)},
                {"fee cap": BASE_FEE - 1, "tip": 0},
                {"tip": drawn["fee cap"] + 1},
                {"value": 2 * ETHER},
                {"value": 2**256 - 1},
                {"to": b"", "data": bytes(49_152 + self._dice.randint(0, 1))},
                {"data": bytes(self._dice.randint(1, 255) for _ in range(2_000))},
            )
        )

    def _fields(self, kind: int, drawn: dict[str, Any]) -> list[Any]:
        """The fields in the order in which this type is signed."""
        prices = (
            [drawn["fee cap"]]
            if kind in (LEGACY, ACCESS_LIST)
            else [drawn["tip"], drawn["fee cap"]]
        )
        rest = [drawn[name] for name in ("gas limit", "to", "value", "data")]
        fields = [drawn["nonce"], *prices, *rest]
        if kind == LEGACY:
            return fields
        fields = [CHAIN_ID, *fields, self._access_list()]
        return [*fields, self._authorizations()] if kind == SET_CODE else fields

    def _access_list(self) -> list[Any]:
        dice = self._dice
        slots = [dice.randint(0, 3).to_bytes(32, "big") for _ in range(dice.randint(0, 3))]
        return [[dice.choice(self._targets), slots] for _ in range(dice.choice((0, 0, 1, 3)))]

    def _authorizations(self) -> list[Any]:
        return [self._authorization() for _ in range(self._dice.choice((*[1] * 8, 2, 2, 3, 0)))]

    def _authorization(self) -> list[Any]:
        """Sometimes the chain, the nonce or the signature is wrong. The authorization is then skipped."""
        dice = self._dice
        authority = dice.choice(self._wallets)
        chain_id = dice.choice((CHAIN_ID, CHAIN_ID, CHAIN_ID, 0, 1))
        delegate = dice.choice((A, A, B, bytes(20), authority.recipient, *self._targets))
        nonce = authority.nonce + dice.choice((0, 0, 0, 0, 1, -1 if authority.nonce else 0))
        named = [chain_id, delegate, nonce]
        parity, r, s = authority.signature(b"\x05" + rlp.encode(named))
        if dice.random() < 0.1:
            flawed = (parity, 0, s), (parity, r, s ^ 1), (7, r, s), (parity, r, 2**256 - 1)
            return [*named, *dice.choice(flawed)]
        if nonce == authority.nonce and chain_id != 1:
            authority.nonce += 1
        return [*named, parity, r, s]
