"""The terms of the index: what a transaction can be looked up by.

A term is the CRC-32 of an address or a topic, which begins with a seed for its kind. Terms may collide, also on
purpose. That only makes candidates, and costs a search no more than logs with the true topic would.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final
from zlib import crc32

from quarkparsec.chain.log import TOPICS_MAX, LogFilter

ACCOUNT: Final = 1
"""The seed for an account that has sent the transaction, or that it has called, created or paid."""

LOG_ADDRESS: Final = 2
"""The seed for a contract that has emitted one of its logs."""

LATER_TOPIC: Final = 3
"""The seed for a log's second topic. The third and the fourth have the next ones."""

EVENT: Final = LATER_TOPIC + TOPICS_MAX - 2
"""Plus the number of a log's topics: the seed for its first. Only that tells ERC-721's transfers from ERC-20's."""

Clauses = Sequence[Sequence[int]]
"""A condition: a transaction must have some term of each clause."""


def account_clauses(accounts: Iterable[Iterable[bytes]]) -> Clauses:
    """The condition that a transaction involves some account of each group."""
    return [[crc32(each, ACCOUNT) for each in group] for group in accounts]


def log_clauses(wanted: LogFilter) -> Clauses:
    """The condition for a transaction that may have a matching log."""
    return [
        [crc32(each, seed) for each in values for seed in seeds]
        for seeds, values in rarest_first(wanted)
    ]


def rarest_first(wanted: LogFilter) -> list[tuple[Sequence[int], frozenset[bytes]]]:
    """The parts of a filter with their seeds. A lookup ends at the first that nothing has, so events are last."""
    event, *later = wanted.topics or (None,)
    parts: list[tuple[Sequence[int], frozenset[bytes] | None]] = [
        *reversed([([seed], values) for seed, values in enumerate(later, LATER_TOPIC)]),
        ([LOG_ADDRESS], wanted.recipients),
        (range(EVENT + len(wanted.topics), EVENT + TOPICS_MAX + 1), event),
    ]
    return [(seeds, values) for seeds, values in parts if values]
