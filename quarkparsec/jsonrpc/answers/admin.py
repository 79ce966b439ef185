"""The answers that only operators get."""

from typing import Any

from msgspec import UNSET, UnsetType, field

from quarkparsec.jsonrpc.answers.answer import Answer, HexHash, HexRecipient
from quarkparsec.jsonrpc.answers.cluster import ClusterState


class Place(Answer):
    """Where a process runs."""

    host: str | None
    zone: str | None
    free_bytes: int | None


class ShardMove(Answer):
    """The move of a replica to another slave."""

    shard_id: int
    source: str = field(name="from")
    target: str = field(name="to")
    stage: str
    rows: int
    size_bytes: int = field(name="bytes")
    total_bytes: int
    milliseconds: int
    error: str | UnsetType = UNSET


class LeavingSlave(Answer):
    """A slave that is being removed."""

    slave: str
    stage: str
    error: str | UnsetType = UNSET


class LastMoves(Answer):
    """The last moves, in order, and the last slave that was being removed."""

    moves: list[ShardMove]
    leaving: LeavingSlave | None


class AdminStatus(ClusterState, kw_only=True):
    """The answer of `admin_status`: the cluster, with the addresses of its processes, and its last moves."""

    version: str
    places: dict[str, Place]
    moves: list[ShardMove]
    leaving: LeavingSlave | None


class Resharded(Answer):
    """The root block that has split the shards."""

    epoch: int
    shard_count: int


class ShardUsage(Answer):
    """A shard's recent transactions, and the size of its database."""

    shard_id: int
    transactions: int
    size_bytes: int = field(name="bytes")


class ChangedRules(Answer):
    """The rules before and after a change."""

    at_block: int
    before: dict[str, Any]
    after: dict[str, Any]
    proposal: str | UnsetType = UNSET
    """The text that the members must sign."""


class Clock(Answer):
    """The master's clock and the chain's time, in seconds since 1970."""

    clock: int
    chain_time: int
    warning: str | None


class NamedBlock(Answer):
    """A block's number and hash."""

    number: int
    hash: HexHash


class LastSigned(NamedBlock):
    """The last block that a member's key has signed."""

    address: HexRecipient


class Pause(Answer):
    """Where a paused follower stands."""

    settled: bool
    """Whether it has finished what was under way."""
    head: NamedBlock
    signed: list[LastSigned]


class BlockSize(Answer):
    """What the launcher prints about a block."""

    number: int
    timestamp: int
    transactions: int
    gas_used: int
    quiet: bool | UnsetType = UNSET
    """True if a development chain's user has switched these lines off."""
