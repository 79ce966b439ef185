"""Shared data that test clients write to: lists in contracts on every shard, and accounts whose balances are sets.

A list is a slot of a `KEEPS_LISTS` contract. A *purse* is an account that only receives different powers of two, so
its balance is the set of payments that it got. It may be on another shard than the payer. So one transaction appends
to a list on one shard and adds to sets on others, and `tests.serializability` can check a history of such
transactions.
"""

import random
import threading
from collections.abc import Sequence
from typing import Final, NamedTuple

from eth_account import Account
from eth_account.signers.local import LocalAccount

from quarkparsec.crypto.keccak import keccak
from tests.serializability.append_history import Add, Append, ReadList, ReadSet
from tests.system.processes.wallet import padded

VALUES_MAX: Final = 16
"""Values in one list: 16 numbers of 16 bits."""
PAYMENTS_MAX: Final = 48
"""Payments to one purse. The last one is 2^47 wei."""
LISTS_OPEN: Final = 3
"""Lists of each contract that are in use at a time."""
PURSES_OPEN: Final = 8
TRASH: Final = 0
"""The slot to append to if a call should change no list."""


class ListPlace(NamedTuple):
    """The location of a list."""

    contract: str
    slot: int

    @property
    def key(self) -> str:
        return f"{self.contract}/{self.slot}"

    def append(self, value: int) -> Append:
        return Append(self.key, value)

    def read(self, word: bytes) -> ReadList:
        """The list in a storage word."""
        numbers = [int.from_bytes(word[at : at + 2], "big") for at in range(0, 32, 2)]
        return ReadList(self.key, tuple(filter(None, numbers)))


def read_purse(address: str, balance: int) -> ReadSet:
    """The payments that make up a balance."""
    return ReadSet(address, frozenset(bit for bit in range(PAYMENTS_MAX) if balance >> bit & 1))


class Payment(NamedTuple):
    """A payment of 2^bit wei to a purse."""

    purse: str
    bit: int

    @property
    def amount(self) -> int:
        return 1 << self.bit

    @property
    def addition(self) -> Add:
        return Add(self.purse, self.bit)


def call_data(
    read: Sequence[ListPlace], slot: int, value: int, payments: Sequence[Payment]
) -> bytes:
    """The input of a `KEEPS_LISTS` contract. It reads two lists, and makes up to two payments."""
    words = [each.slot.to_bytes(32, "big") for each in read]
    words += [slot.to_bytes(32, "big"), value.to_bytes(32, "big")]
    for payment in payments:
        words += [padded(payment.purse), payment.amount.to_bytes(32, "big")]
    return b"".join(words)


class Ledger:
    """Chooses what to write next, so that nothing is written twice. Threads share it."""

    def __init__(self, contracts: Sequence[str], seed: int) -> None:
        self.contracts: Final = tuple(contracts)
        self._chance: Final = random.Random(seed)
        self._lock: Final = threading.Lock()
        self._slots: Final = dict.fromkeys(contracts, TRASH)
        """The slot of each contract's newest list."""
        self._open: Final[dict[str, list[ListPlace]]] = {}
        self._values: Final[dict[ListPlace, int]] = {}
        self._payments: Final[dict[str, int]] = {}
        self._open_purses: Final = [self._new_purse() for _ in range(PURSES_OPEN)]
        for contract in contracts:
            self._open[contract] = [self._new_list(contract) for _ in range(LISTS_OPEN)]

    def next_append(self, contract: str) -> tuple[ListPlace, int]:
        """A list of `contract` that has room, and the value to append."""
        with self._lock:
            at = self._chance.randrange(LISTS_OPEN)
            if self._values[self._open[contract][at]] == VALUES_MAX:
                self._open[contract][at] = self._new_list(contract)
            place = self._open[contract][at]
            self._values[place] += 1
            return place, self._values[place]

    def next_payment(self) -> Payment:
        """A payment that nobody has made yet."""
        with self._lock:
            at = self._chance.randrange(PURSES_OPEN)
            if self._payments[self._open_purses[at]] == PAYMENTS_MAX:
                self._open_purses[at] = self._new_purse()
            purse = self._open_purses[at]
            self._payments[purse] += 1
            return Payment(purse, self._payments[purse] - 1)

    def open_lists(self, contract: str) -> list[ListPlace]:
        """The lists that are in use."""
        with self._lock:
            return list(self._open[contract])

    def all_lists(self) -> list[ListPlace]:
        with self._lock:
            return list(self._values)

    def purses(self) -> list[str]:
        """All purses."""
        with self._lock:
            return list(self._payments)

    # --- internals

    def _new_list(self, contract: str) -> ListPlace:
        self._slots[contract] += 1
        place = ListPlace(contract, self._slots[contract])
        self._values[place] = 0
        return place

    def _new_purse(self) -> str:
        account: LocalAccount = Account.from_key(keccak(self._chance.randbytes(32)))
        self._payments[account.address] = 0
        return str(account.address)
