"""A transaction between the pool and a block. The pool gives it to the lanes, and they return what they have learned.

The gas limit bounds how long a transaction can run. So there are three kinds: *payments*, which can run hardly any
code, *light* and *heavy* transactions. The pool selects each kind separately, and a block has a separate time budget
for each (`lanes/block_time.py`). Transactions that need a turn (`lanes/tickets/turn.py`) are a fourth kind.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import IntEnum
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.chain.decoded_fields import transaction_of
from quarkparsec.chain.transaction import Transaction
from quarkparsec.state.missing import was_stopped
from quarkparsec.types import Hash32, ShardKey
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.queries import Submission

PAYMENT_GAS_MAX: Final = 25_000
"""A transaction with at most this gas limit is a payment. It can hardly run any code, and takes a millisecond at
most."""

HEAVY_GAS_MIN: Final = 500_000
"""A transaction with at least this gas limit is heavy. It may run for tens of milliseconds."""

REPEATED_MISSES: Final = 2
"""A transaction with this many misses has missed again and again."""

MISSES_MAX: Final = 8
"""A transaction with this many misses runs only in a turn from now on. Usual calls have one or two."""

HEAVY_RUN_MISSES: Final = 3
"""An abandoned run that has used the gas of a heavy transaction counts as this many misses. But every call that needs
other shards misses once, so a first run counts as one if it has got to its end."""

DELAYS_MAX: Final = 2
"""A transaction with this many delays asks for a turn."""


class Candidate(Struct, frozen=True, gc=False):
    """A transaction with what the shard knows about it."""

    transaction: Transaction
    frame_key: ShardKey
    """The shard key of all its frames."""
    runs_code: bool = False
    """Whether its destination is known to be a contract."""
    needs: tuple[Need, ...] = ()
    """What earlier runs have needed of other shards."""
    misses: int = 0
    """Counts its abandoned runs, for which nobody has paid."""
    delays: int = 0
    """Counts the blocks in which lane 2 had time neither for it, nor for another of its kind from its shard."""
    progress: int = 0
    """How many keys its last turn has used of those that were known before."""
    setbacks: int = 0
    """Counts its turns that have ended without a result, and without more progress than the one before."""
    unpaid_ms: int = 0
    """The time that its abandoned runs and its turns have taken."""
    is_ranked: bool = False
    """Whether it may never pay, so that its rank in the pool counts instead of its tip (`txpool.ranking`)."""
    usual_key: ShardKey | None = None
    """The key that it had before it took a route (`lanes.routes`). If that equals `frame_key`, its key is final."""

    @property
    def lasting_key(self) -> ShardKey:
        """The key with which it enters another pool, which knows nothing of its route."""
        return self.frame_key if self.usual_key is None else self.usual_key

    def pinned(self, key: ShardKey) -> Candidate:
        """The candidate with its final key. What it has lacked under another one says nothing there."""
        return replace(
            self,
            frame_key=key,
            usual_key=key,
            runs_code=True,
            needs=(),
            misses=min(self.misses, 1),
        )

    @property
    def keeps_missing(self) -> bool:
        """Whether its runs have lacked something of other shards again and again, or it needs a turn."""
        return self.misses >= (REPEATED_MISSES if self.needs else MISSES_MAX)

    @property
    def needs_turn(self) -> bool:
        """Whether it runs only in a turn (lanes/tickets/turn.py)."""
        return self.misses >= MISSES_MAX

    @property
    def wants_turn(self) -> bool:
        """Whether it takes a turn if its shard has one."""
        return self.misses >= MISSES_MAX or self.delays >= DELAYS_MAX

    def abandoned(
        self, gas_used: int, needs: tuple[Need, ...] | None = None, took_ms: int = 0
    ) -> Candidate:
        """The candidate after another abandoned run, with the needs that are known now, if there are new ones."""
        return replace(
            self,
            needs=self.needs if needs is None else needs,
            misses=self.misses + misses_of(gas_used, needs or (), self.misses),
            unpaid_ms=self.unpaid_ms + took_ms,
        )


def candidates_of(submissions: Iterable[Submission], chain_id: int) -> list[Candidate]:
    """The candidates that a gateway has submitted."""
    return [
        Candidate(
            transaction_of(each.raw, each.sender, each.fields, chain_id),
            each.frame_key,
            each.runs_code,
        )
        for each in submissions
    ]


def misses_of(gas_used: int, lacking: Sequence[Need], before: int) -> int:
    """How many misses an abandoned run counts as, if its transaction has had so many before."""
    is_heavy = gas_used >= HEAVY_GAS_MIN and (before or was_stopped(lacking))
    return HEAVY_RUN_MISSES if is_heavy else 1


class Invalid(NamedTuple):
    """A candidate that no block can include at present, and the reason."""

    transaction_hash: Hash32
    reason: str


class Kind(IntEnum):
    """How long a transaction may run."""

    PAYMENT = 0
    LIGHT = 1
    HEAVY = 2
    IN_TURN = 3
    """A transaction in a turn, with any gas limit."""


def kind_of(transaction: Transaction) -> Kind:
    """Classify a transaction by its gas limit."""
    return kind_by_gas(transaction.gas_limit)


def kind_by_gas(gas_limit: int) -> Kind:
    if gas_limit <= PAYMENT_GAS_MAX:
        return Kind.PAYMENT
    return Kind.HEAVY if gas_limit >= HEAVY_GAS_MIN else Kind.LIGHT
