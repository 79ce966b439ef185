"""The queries of gateways and standby masters to the leading master, and its notices to all other processes."""

from typing import NamedTuple

import msgspec

from quarkparsec.types import ShardId, ShardKey
from quarkparsec.wire.queries import BusMessage, LogRow


class Leading(BusMessage, frozen=True):
    """The first notice on every connection to a master: it leads, and this is its term.

    Each term has one master, and later ones have greater terms.
    """

    term: int


class ReadLease(BusMessage, frozen=True):
    """Ask a master whether it still leads: Lease."""


class Lease(BusMessage, frozen=True):
    """No other master can lead before this time is over. It began when the query was sent, or later."""

    left_ms: int
    gateways: int = 0
    """How many gateway processes follow the master."""


class Follow(BusMessage, frozen=True):
    """Send RootCommitted, TopologyChanged and TroubleChanged, now and after every change: Nothing."""


class RootCommitted(BusMessage, frozen=True):
    """A root block was committed."""

    block: bytes
    first_kept: int = 0
    """Earlier blocks are pruned."""
    backlog_ms: int = 0
    """The next block collects transactions for this much longer than after any other busy block."""
    lingers: bool = False
    """Whether the next epoch opens late, unless a gateway sends `Hurry`."""


class Hurry(BusMessage, frozen=True):
    """A notice to the master: a client has asked for a transaction, so it may be waiting for the next block."""


class RemovedLogs(msgspec.Struct, frozen=True, array_like=True):
    """The logs of a block that a rollback or a reorg has dropped, with their places in the root block."""

    header: bytes
    logs: list[LogRow]


def notification_bytes(log_data: bytes) -> int:
    """Return about what a client gets for a log with this data and a few topics."""
    return 650 + 2 * len(log_data)


class WentBack(BusMessage, frozen=True):
    """The user of a development chain has gone back. This is the last root block now; later ones are gone."""

    block: bytes
    removed: tuple[RemovedLogs, ...] = ()
    """Oldest first. A revert reports none, because the next test mustn't hear of the last one's logs."""


class TopologyChanged(BusMessage, frozen=True):
    """The new topology: which slave has which shard. Encoded as `root.topology.Topology`.

    Slaves and gateways get it before any other notice, and before a block that splits the shards.
    """

    topology: bytes


class TroubleChanged(BusMessage, frozen=True):
    """What stops the chain or some of its shards. Sent after every change."""

    chain: str
    """Why the chain accepts no new work; "" if it does."""
    shards: dict[ShardId, str]
    """The shards that don't take part, and the reasons."""
    clock: str = ""
    """What is wrong with the master's clock. That stops no producer."""


class ReadRootBlock(BusMessage, frozen=True):
    """Read a root block by its number or, if that is None, by its hash: Encoded or Nothing."""

    number: int | None
    hash: bytes
    or_earlier: bool = False
    """Whether the last block before it that is kept may stand in for a pruned one."""


class Locate(BusMessage, frozen=True):
    """Find the shard keys of recipients: Located."""

    recipients: list[bytes]


class Location(NamedTuple):
    """The directory's entry for a recipient."""

    shard_key: ShardKey
    is_contract: bool
    """Whether the recipient is a known contract. Otherwise the key is its home key."""


class Located(BusMessage, frozen=True):
    """One location for each recipient."""

    locations: list[Location]


class ReadContractFilter(BusMessage, frozen=True):
    """Read the Bloom filter of the directory: FilterOfContracts, or Nothing while it is being built."""


class FilterOfContracts(BusMessage, frozen=True):
    """A `root.contract_filter.ContractFilter`."""

    epoch: int
    bits: bytes
    count: int


class ReadChainEnds(BusMessage, frozen=True):
    """From the cluster's continuous backup: read which blocks there are, and where: ChainEnds."""


class ChainEnds(BusMessage, frozen=True):
    """The root block from which all are kept, and the head."""

    oldest: int
    head: int
    follows: bool
    """Whether the cluster has imported its last block."""
    topology: bytes
    exempt: tuple[bytes, ...] = ()
    """The contracts that the operator has exempted from spreading."""


class ReadRootChain(BusMessage, frozen=True):
    """From a master that doesn't lead: read the root blocks after this epoch, as many as fit: RootChain."""

    epoch: int


class RootChain(BusMessage, frozen=True):
    """Root blocks in order, as they are stored; pruned ones are left out. If they are all, the other rows of the root
    chain follow."""

    blocks: list[bytes]
    rows: dict[bytes, bytes]
    """The head, the term, the tickets, the topology and what is left of pruned blocks; empty if blocks are
    missing."""
    position: bytes
    """The position in the root log that belongs to them."""

    signatures: tuple[bytes, ...] = ()
    """The signatures that a follower has stored with these blocks."""


RootQueryMessage = (
    Leading
    | ReadLease
    | Lease
    | Follow
    | RootCommitted
    | Hurry
    | WentBack
    | TopologyChanged
    | TroubleChanged
    | ReadRootBlock
    | Locate
    | Located
    | ReadContractFilter
    | FilterOfContracts
    | ReadChainEnds
    | ChainEnds
    | ReadRootChain
    | RootChain
)
