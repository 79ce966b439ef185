"""A small workload during which two shards split into four and are swept over several blocks."""

from functools import cache
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Recipient
from tests.simulation.contracts import NEWBORN, words
from tests.simulation.scenery import WALLETS_PER_SHARD, ledger_of
from tests.simulation.traffic import CALL_GAS, CREATION_GAS, Traffic
from tests.simulation.wallet import Wallet, wallets

SHARD_COUNT: Final = 2
SPLITS: Final = 1
GROUPS: Final = SHARD_COUNT << SPLITS
ROUNDS: Final = 3
SEED: Final = 6
"""With this seed and without faults, tickets cross the block that splits, and a block that sweeps has every kind of
leg."""


@cache
def work() -> Traffic:
    """One wallet per group pays, calls and creates, in each group in turn."""
    groups = wallets(GROUPS, WALLETS_PER_SHARD)
    to_send = {
        wallet.recipient: [
            transaction
            for turn in range(ROUNDS)
            for transaction in _turn(wallet, 3 * turn, (group + turn + 1) % GROUPS)
        ]
        for group, (wallet, *_) in groups.items()
    }
    return Traffic(SHARD_COUNT, to_send, is_plain=True, splits=SPLITS)


def _turn(wallet: Wallet, nonce: int, group: int) -> list[Transaction]:
    """Create a contract, call one that pays an account elsewhere, and make a transfer."""
    payee = _payee(group)
    call = words(_payee((group + 1) % GROUPS), 60, 0, b"")
    return [
        wallet.sign(nonce, None, 3, NEWBORN, CREATION_GAS),
        wallet.sign(nonce + 1, ledger_of(group), 100, call, CALL_GAS),
        wallet.sign(nonce + 2, payee, value=5),
    ]


def _payee(group: int) -> Recipient:
    return wallets(GROUPS, WALLETS_PER_SHARD)[group][1].recipient  # type: ignore[index]
