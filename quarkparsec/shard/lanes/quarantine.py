"""Finds by bisection the transaction that makes a shard's rounds fail, and keeps it out of the block.

An error in sealing names no transaction. So all that a failed round has tried become *suspects*, each with a weight:

    a new suspect     2 / the number of transactions that the round has tried
    an old one        twice its last weight

A block takes suspects up to a total weight of 1, and always the first one. That is half as many after each failure,
and in the end only one. Other transactions aren't held up. A committed block clears those that it has tried.

A suspect that has failed three rounds by itself is refused. That takes effect only if the block without it is
committed, so a shard that can't make any block drops nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Set
from enum import Enum, auto
from typing import Final

from quarkparsec.types import Hash32

WEIGHT_MAX: Final = 8.0
"""The weight at which a suspect is refused. One that is alone has 2 after its first failure."""

EMPTY_FAILURES_MAX: Final = 3
"""Failed rounds in a row without any transaction. Then the fault is the shard's own, and it stops."""

SUSPICION_BLOCKS_MAX: Final = 1_000
"""Blocks without a failure after which all suspects are forgotten. Some never come again."""

ALWAYS_FAILS: Final = "dropped unpaid: this node fails whenever it makes a block with it"


class Ruling(Enum):
    """What a block does with a transaction."""

    TRY = auto()
    WAIT = auto()
    REFUSE = auto()


class Probation:
    """The transactions of one round. Its jobs use it, while the quarantine stays with the shard's machine."""

    def __init__(self, weights: Mapping[Hash32, float] | None = None) -> None:
        self.tried: Final[set[Hash32]] = set()
        self._weights: Final = weights or {}
        self._load = 0.0

    def rule(self, transaction_hash: Hash32) -> Ruling:
        """Ask before any work on a transaction."""
        if self._weights and transaction_hash not in self.tried:
            weight = self._weights.get(transaction_hash, 0.0)
            if weight >= WEIGHT_MAX:
                return Ruling.REFUSE
            if weight and self._load and self._load + weight > 1:
                return Ruling.WAIT
            self._load += weight
        self.tried.add(transaction_hash)
        return Ruling.TRY


class Quarantine:
    """The suspects of one shard."""

    def __init__(self) -> None:
        self._weights: Mapping[Hash32, float] = {}
        """Replaced and never changed, because the job of an aborted round may still read it."""
        self._empty_failures = 0
        self._good_blocks = 0

    @property
    def is_hopeless(self) -> bool:
        """Whether rounds fail even without transactions."""
        return self._empty_failures >= EMPTY_FAILURES_MAX

    def probation(self) -> Probation:
        """The record for a new round."""
        return Probation(self._weights)

    def suspect(self, tried: Set[Hash32]) -> None:
        """A round has failed."""
        old = self._weights
        self._weights = {**old, **{each: 2 * old.get(each, 1 / len(tried)) for each in tried}}
        self._empty_failures = 0 if tried else self._empty_failures + 1
        self._good_blocks = 0

    def clear(self, tried: Set[Hash32]) -> None:
        """A round's block is committed."""
        self._empty_failures, self._good_blocks = 0, self._good_blocks + 1
        kept = self._weights if self._good_blocks < SUSPICION_BLOCKS_MAX else {}
        self._weights = {each: weight for each, weight in kept.items() if each not in tried}
