"""The plan of a load test."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Final

from cluster.commands.loadtest.workload import Workload

SEED_BYTES: Final = 16


@dataclass(frozen=True)
class LoadPlan:
    """What one load test sends, and how."""

    url: str
    transactions: int
    workload: Workload
    batch: int = 1
    """Transactions in one request."""
    senders: int = 200
    in_flight: int = 32
    """Number of concurrent requests."""
    probes: int = 100
    """Single transactions that measure the latency: so many without other load, and again under load."""
    poll_s: float = 0.003
    """Time between two requests for the receipt of a probe."""
    backlog: int = 4_000
    """Sending pauses while so many transactions wait for a block."""
    sampled_receipts: int | None = None
    """How many receipts are checked afterwards; None checks all."""
    timeout_s: float = 120
    """Limit for the measured part."""
    cpu_times_s: Callable[[], Mapping[str, float]] = dict
    """The CPU time that each process of the node has used so far, if that is known."""
    seed: bytes = field(default_factory=lambda: secrets.token_bytes(SEED_BYTES))
    """All keys and random choices depend on it."""
