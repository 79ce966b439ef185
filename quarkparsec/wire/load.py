"""Messages about the load, and about where calls run.

Shards count their executed calls (`Tally`), and slaves and gateways report their use of cores (`CoreUse`,
`GatewayUse`). From those, the leading master answers a gateway's `ReadLoad`: which contracts were busy in the last
minute, and what limits them.

After lane 1, shards also count their pending calls (`Census`), and the master plans the legs (`LegPlan`). Calls
that must share a leg form a *group*, which has a number from 0 on. Blocks contain nothing of this.
"""

from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta, Struct

from quarkparsec.types import Recipient, ShardId, ShardKey
from quarkparsec.wire.queries import BusMessage

_Count = Annotated[int, Meta(ge=0)]

OTHER_CONTRACTS: Final = b""
"""Stands for all contracts that have too few calls for a tally of their own, such as the Safes of many users."""

SEVERAL_GROUPS: Final = -1
"""The group of the calls that belong to several. Its leg is the last one."""

NO_GROUP: Final = -2
"""For calls that can run in any leg."""

UNKNOWN_GROUP: Final = -3
"""For calls of a function that their source hasn't studied. A census counts them under NO_GROUP."""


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
    GATEWAYS = "gateways"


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
    """An address, or `OTHER_CONTRACTS`."""
    calls: int
    time_us: int
    shards: tuple[ShardId, ...]
    """The shards that ran any of them, ascending."""
    slot: BusySlot | None
    """The shared slot whose calls took the most time."""


class ReadLoad(BusMessage, frozen=True):
    """Report the load of the last minute: LoadReport."""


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


class Tally(Struct, frozen=True, array_like=True):
    """Similar calls that one shard has executed in one block."""

    contract: bytes
    """The contract that they have entered, or OTHER_CONTRACTS."""
    slot: bytes
    """The shared slot that they have changed: contract ‖ slot, or an account for its balance. b"" if there is
    none."""
    home: ShardId
    """The shard that has this slot. Without one, the shard of their main contract."""
    calls: _Count
    time_us: _Count
    """The time of their runs."""
    hindered: _Count = 0
    """How many of them had to run again under a ticket, or for other sums."""
    holder: bytes = b""
    """The address whose entry of a mapping the slot is, if a formula knows it."""
    fill: float = 0
    """The share of the block's gas limit that they have used."""
    is_lone: bool = False
    """Whether all are from one sender, so that the block can't show what several would share."""
    is_sum: bool = False
    """Whether the calls only add to their shared slot, so that they can run in several shards at once."""


class StorageTally(Struct, frozen=True, array_like=True):
    """What one shard has changed in one block, wherever the calls ran."""

    changes: _Count
    """The accounts and the words."""
    contracts: tuple[tuple[Recipient, ShardKey, _Count], ...]
    """The plain contracts whose slots would divide, each with its changed words."""


class CoreUse(Struct, frozen=True, array_like=True):
    """How many cores were in use since a slave's last report, on average."""

    own: float
    """By the slave's process."""
    idle: float
    """By nobody, of those that it may use."""
    unused: float | None = None
    """By nobody, of those on which it may run, whatever its quotas allow. None from a slave of release 0.11.0."""
    quota: int = 0
    """Identifies, within the host, the cgroup whose quota leaves it only `idle`; 0 if none does."""


class GatewayUse(Struct, frozen=True, array_like=True):
    """How busy a gateway process was since its last report, on average."""

    gateway: str
    """The gateway whose port it serves."""
    processes: _Count
    """How many processes serve that port."""
    loop: float
    """The cores that its event loop used, so at most 1."""
    idle: float
    """The cores that nobody used, of those that it may use."""
    remedy: str
    """The end of a sentence that says how to add a process."""


class Census(Struct, frozen=True, array_like=True):
    """The transactions that lane 1 has left in one shard."""

    room: int
    """The gas capacity of this shard's leg, limited by its block and by time."""
    calls: int = 0
    """How many can run by sums."""
    demands: tuple[tuple[int, int, int], ...] = ()
    """The class of a tip, a group, and the gas of such calls."""
    homes: dict[int, ShardId] = {}
    """For each group, the shard in which its calls borrow least."""
    reserved: dict[ShardId, int] = {}
    """The gas that the other transactions need in each shard's block."""
    summing_senders: int = 0
    ticket_senders: int = 0
    block_room: int = 0
    """The leg's capacity if time were no limit. Tickets take their gas from this, and have time of their own."""


class LegPlan(Struct, frozen=True, array_like=True):
    """One shard's part of the master's plan."""

    legs: tuple[ShardId, ...]
    """The shards that execute a leg, in the serial order."""
    owners: tuple[ShardId, ...]
    """The shards that take part from the first exchange on."""
    ticket_share: float
    """The share of lane 2's time that tickets get afterwards."""
    sources: tuple[ShardId, ...] = ()
    """The shards that deal calls to this one's leg."""
    places: dict[int, ShardId] = {}
    """The leg of each group."""
    grouped_gas: dict[ShardId, int] = {}
    """What each leg takes of this shard's calls that have a group."""
    free_gas: dict[ShardId, int] = {}
    """What each leg takes of this shard's other calls."""
