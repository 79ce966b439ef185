"""The terms of the index: what a transaction can be looked up by.

A term is the CRC-32 of an address or a topic, which begins with a seed for its kind. Terms may collide, also on
purpose. That only makes candidates, and costs a search no more than logs with the true topic would.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final
from zlib import crc32

from quarkparsec.chain.log import LogFilter

ACCOUNT: Final = 1
"""The seed for an account that has sent the transaction, or that it has called, created or paid."""

LOG_ADDRESS: Final = 2
"""The seed for a contract that has emitted one of its logs."""

TOPIC: Final = 3
"""The seed for a log's first topic. Each further position has the next one."""

Clauses = Sequence[Sequence[int]]
"""A condition: a transaction must have some term of each clause."""


def account_clauses(accounts: Iterable[Iterable[bytes]]) -> Clauses:
    """The condition that a transaction involves some account of each group."""
    return [[crc32(each, ACCOUNT) for each in group] for group in accounts]


def log_clauses(wanted: LogFilter) -> Clauses:
    """The condition for a transaction that may have a matching log."""
    return [[crc32(each, seed) for each in values] for seed, values in rarest_first(wanted)]


def rarest_first(wanted: LogFilter) -> list[tuple[int, frozenset[bytes]]]:
    """The parts of a filter with their seeds. A lookup ends at the first that nothing has, so events are last."""
    topics = [(seed, values or frozenset()) for seed, values in enumerate(wanted.topics, TOPIC)]
    parts = [*topics[:0:-1], (LOG_ADDRESS, wanted.recipients), *topics[:1]]
    return [(seed, values) for seed, values in parts if values]
