"""A transaction between the pool and a block. The pool gives it to the lanes, and they return what they have learned.

The gas limit bounds how long a transaction can run. So there are three kinds: *payments*, which can run hardly any
code, *light* and *heavy* transactions. The pool selects each kind separately, and a block has a separate time budget
for each (`lanes/block_time.py`).
"""

from __future__ import annotations

from enum import Enum, IntEnum, auto
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Gas, Hash32, ShardKey
from quarkparsec.wire.borrowing import Need

PAYMENT_GAS_MAX: Final = 25_000
"""A transaction with at most this gas limit is a payment. It can hardly run any code, and takes a millisecond at
most."""

HEAVY_GAS_MIN: Final = 500_000
"""A transaction with at least this gas limit is heavy. It may run for tens of milliseconds."""


class DryRun(Enum):
    """Whether a transaction has run on the last committed state, to find out what it needs of other shards.

    That costs its sender nothing. Without it, some transactions would run again and again under their tickets.
    """

    NONE = auto()
    WANTED = auto()
    """No block tries the transaction before its dry run is over."""
    DONE = auto()


class Candidate(Struct, frozen=True, gc=False):
    """A transaction with what the shard knows about it."""

    transaction: Transaction
    frame_key: ShardKey
    """The shard key of all its frames."""
    runs_code: bool = False
    """Whether its destination is known to be a contract."""
    needs: tuple[Need, ...] = ()
    """What earlier runs have needed of other shards."""
    abandoned_gas: Gas = Gas(0)
    """The gas that those runs used (runners.trial)."""
    dry_run: DryRun = DryRun.NONE
    is_overdue: bool = False
    """Whether the time of lane 2 was up before it had its locks (lanes/batcher.py)."""

    def abandoned(self, gas_used: int, needs: tuple[Need, ...] | None = None) -> Candidate:
        """The candidate after another abandoned run, with the needs that are known now, if there are new ones."""
        return replace(
            self,
            needs=self.needs if needs is None else needs,
            abandoned_gas=Gas(self.abandoned_gas + gas_used),
        )


class Invalid(NamedTuple):
    """A candidate that no block can include at present, and the reason."""

    transaction_hash: Hash32
    reason: str


class Kind(IntEnum):
    """How long a transaction may run."""

    PAYMENT = 0
    LIGHT = 1
    HEAVY = 2


def kind_of(transaction: Transaction) -> Kind:
    """Classify a transaction by its gas limit."""
    return kind_by_gas(transaction.gas_limit)


def kind_by_gas(gas_limit: int) -> Kind:
    if gas_limit <= PAYMENT_GAS_MAX:
        return Kind.PAYMENT
    return Kind.HEAVY if gas_limit >= HEAVY_GAS_MIN else Kind.LIGHT
