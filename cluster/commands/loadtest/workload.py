"""Workloads, and the signing of their transactions before the measurement.

A *workload* defines how many senders each shard has, which contracts there are, and what each sender sends. The
senders are new accounts, so their nonces start at 0. All random choices come from one seed.
"""

import random
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from cluster.commands.loadtest.home_shards import spread
from cluster.commands.loadtest.signing import (
    DynamicFeeTransaction,
    Listed,
    Signed,
    Wallet,
    sign_all,
)
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient, ShardId

TRANSFER_GAS = 21_000
VALUE = 1
"""The amount of each transfer, in wei or units of the token."""

ByShard = Mapping[ShardId, Sequence[Recipient]]

CAP_OVER_BASE_FEE: Final = 1_000
CAP_OVER_BASE_FEE_MIN: Final = 2
"""A fee cap is at least this many times the base fee, which may rise while the load waits."""
TIP: Final = 10**9
"""The priority fee: one gwei, the usual default of wallets."""


class Action(NamedTuple):
    """One transaction without its nonce and fees."""

    to: bytes
    gas_limit: int
    value: int = 0
    call: bytes = b""
    listed: tuple[Listed, ...] = ()
    """The access list."""


Step = tuple[Wallet, Action]

Script = Callable[[int, random.Random], Action]
"""Returns a sender's transaction with this number in the load, counted from 0."""


class Contract(NamedTuple):
    """A contract that the funder of a shard creates before the load, and the calls that set it up."""

    creation_code: bytes
    gas_limit: int
    calls: tuple[tuple[bytes, int], ...] = ()
    """Call data, and gas limit."""


class Population(NamedTuple):
    """The accounts and contracts that a load starts with, by shard."""

    senders: ByShard
    receivers: ByShard
    """Accounts without known keys."""
    contracts: Mapping[ShardId, Recipient]


class Workload(ABC):
    """One kind of load. By default it has no contracts."""

    gas_limit = TRANSFER_GAS
    """The gas limit of the workload's most expensive transaction."""

    @property
    @abstractmethod
    def name(self) -> str:
        """The name in the report."""

    @abstractmethod
    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        """Divide `count` senders among the `shards` that have a funder. Raises Rejected if the shards are too few."""

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        """Return the contract to deploy on `shard_id` before the load, if any."""
        return None

    @abstractmethod
    def script(self, shard_id: ShardId, population: Population) -> Script:
        """Return the function that generates the transactions of one sender on `shard_id`."""


class CommonFields(NamedTuple):
    """The fields that are the same in all transactions of a load test."""

    chain_id: int
    fees: Fees


class ScriptedSender(NamedTuple):
    """One sender's wallet, and the script that generates its transactions."""

    wallet: Wallet
    script: Script


class Stream(NamedTuple):
    """One sender's signed transactions, in nonce order."""

    sender: Recipient
    transactions: list[Signed]


def sign_streams(
    counts: Sequence[tuple[ScriptedSender, int]],
    common: CommonFields,
    source: random.Random,
) -> list[Stream]:
    """Generate and sign transactions for each sender in `counts`, as many as it is paired with."""
    jobs = [
        (
            sender.wallet,
            [unsigned(sender.script(n, source), n, common) for n in range(count)],
        )
        for sender, count in counts
    ]
    return [
        Stream(wallet.recipient, transactions)
        for (wallet, _), transactions in zip(jobs, sign_all(jobs), strict=True)
    ]


def unsigned(action: Action, nonce: int, common: CommonFields) -> DynamicFeeTransaction:
    """Build the transaction for `action`, with `nonce` and the `common` chain id and fees."""
    to, gas_limit, value, call, listed = action
    tip, cap = common.fees
    return DynamicFeeTransaction(
        common.chain_id, nonce, tip, cap, gas_limit, to, value, call, listed
    )


def is_due(index: int, percent: int) -> bool:
    """Return whether `index` is among an evenly spaced `percent` of all indexes. With 10, that is every tenth."""
    return index * percent % 100 < percent


def share(percent: int) -> Callable[[int, random.Random], bool]:
    """Return a predicate like `is_due` with a random offset, so that the senders are not in step."""
    offset: int | None = None

    def is_in(index: int, source: random.Random) -> bool:
        nonlocal offset
        if offset is None:
            offset = source.randrange(100)
        return is_due(index + offset, percent)

    return is_in


def spread_senders(count: int, shards: Sequence[ShardId], shards_min: int) -> dict[ShardId, int]:
    """Divide `count` senders among `shards`, at least one each.

    Raises Rejected with fewer than `shards_min` shards.
    """
    if len(shards) < shards_min:
        raise Rejected(
            f"this load needs {shards_min} shards that each have a funded account,"
            f" but the node has {len(shards)}; without --cross-shard, one is enough"
        )
    return spread(max(count, len(shards)), shards)


def chunks[Item](items: Sequence[Item], size: int) -> list[Sequence[Item]]:
    """Split `items` into slices of `size`. The last slice may be shorter."""
    return [items[start : start + size] for start in range(0, len(items), size)]


class Fees(NamedTuple):
    """The priority fee and the fee cap of a load's transactions, in wei per gas."""

    tip: int
    cap: int


def choose_fees(base_fee: int, gas: int, budget: int) -> Fees:
    """Choose fees at which `budget` wei can pay for `gas`. Raises Rejected if the budget is too small.

    Under load, the base fee rises by up to an eighth with every block. So the cap is far above `base_fee`, and no
    transaction has to wait for a lower one. But a sender must be able to pay the cap for all its pending
    transactions, so the budget limits the cap.
    """
    affordable = budget // gas
    cap = min(max(CAP_OVER_BASE_FEE * base_fee, 2 * TIP), affordable)
    if cap < CAP_OVER_BASE_FEE_MIN * base_fee or cap == 0:
        raise Rejected(
            f"a paying account can spend {budget} wei, too little to pay for {gas} gas at a base fee of {base_fee} "
            "wei; name a funded account with --key-file or --private-key"
        )
    return Fees(min(TIP, cap - base_fee), cap)
