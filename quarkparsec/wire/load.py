"""A gateway's question to the leading master: which contracts were busy in the last minute, and what limits them."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct

from quarkparsec.types import ShardId
from quarkparsec.wire.queries import BusMessage


class Limit(StrEnum):
    """What limits a chain."""

    UNKNOWN = "unknown"
    NOTHING = "nothing"
    GAS = "gas"
    SLOT = "slot"
    PREDICTION = "prediction"
    LENDER = "lender"
    CORES = "cores"
    SLAVES = "slaves"
    PLACEMENT = "placement"


class BusySlot(Struct, frozen=True, array_like=True):
    """A slot that several senders have changed, so that their calls ran one after another."""

    key: bytes
    """Contract ‖ slot, or an account for its balance."""
    holder: bytes
    """The address whose entry of a mapping it is; b"" if no formula knows one."""
    time_us: int


class BusyContract(Struct, frozen=True, array_like=True):
    """The calls that have entered one contract."""

    contract: bytes
    """An address, or `routing.OTHER_CONTRACTS`."""
    calls: int
    time_us: int
    shards: tuple[ShardId, ...]
    """The shards that ran any of them, ascending."""
    slot: BusySlot | None
    """The shared slot whose calls took the most time."""


class ReadLoad(BusMessage, frozen=True):
    """Report the load of the last minute: LoadReport. A master of release 0.9.0 doesn't know this."""


class LoadReport(BusMessage, frozen=True):
    """The load of the last minute."""

    limit: str
    """A `Limit`. It is text, so that a later release can add one."""
    advice: str
    """One sentence that says whether more slaves would help."""
    contracts: tuple[BusyContract, ...] = ()
    """The busiest first, and all others together at the end."""
    payments: int = 0
    """The transactions that ran no code."""
    busy_ms: int = 0
    """The part of the minute by which the limit was judged."""


LoadMessage = ReadLoad | LoadReport
