"""The answer of `qp_getCluster`, and its parts. Moments are seconds since 1970, as in the timestamp of a block."""

from typing import Annotated, Any, Literal

from msgspec import field

from quarkparsec.jsonrpc.answers.answer import Answer, HexHash, HexRecipient, published_as
from quarkparsec.jsonrpc.schemas.queries import RULES


class Replica(Answer):
    """A shard's replica, by the name of its slave."""

    name: str
    connected: bool
    state: str | None
    """None until the replica has reported to the leading master."""
    lag: int
    since: int | None
    reason: str | None


class StarvingTransaction(Answer):
    """A transaction that could run, and how long it has waited."""

    transaction_hash: HexHash
    seconds: int


class Shard(Answer):
    """A shard's progress, and where it runs."""

    shard_id: int
    slave: str
    """The slave that leads it."""
    epoch: int
    available: bool
    trouble: str | None
    swept_percent: int
    term: int
    replicas: list[Replica]
    starving: StarvingTransaction | None


class Slave(Answer):
    """A slave, and whether the gateway that answers is connected to it."""

    name: str
    connected: bool


class Host(Answer):
    """The slaves that share a machine."""

    slaves: list[str]
    zone: str | None


class Issuer(Answer):
    """The certificate that expires first among the issuers in a TLS chain."""

    expires: int
    subject: str


class Process(Answer):
    """A master, a slave, a gateway or an etcd member, as the leading master knows it."""

    kind: str
    name: str
    leads: bool
    lag: int
    away_since: int | None
    release: str | None
    unreachable: list[str]
    """The processes to which it has no link."""
    lossy: list[str]
    """The processes on whose links it loses packets."""
    low_disk_bytes: int | None
    """The free space on its disk, if that is low."""
    certificate_expires: int | None
    lacks_producer_key: bool
    host_answers: bool = False
    """Whether any process on its host is connected."""
    expiring_issuer: Issuer | None = None
    fault: str | None = None
    """Why it makes no progress."""
    log_fault: str | None = None
    lacks_backup: bool = False
    """Whether it is a master without the setting for a continuous backup, which another master has."""
    disk_full_at: int | None = None
    """When its disk will be full at the last hour's rate, if that is within ten years."""


class Survives(Answer):
    """How many hosts and zones may be lost, and what limits that."""

    hosts: int
    zones: int | None
    limit: str


class AutopilotAction(Answer):
    """A step that the autopilot has taken or tried."""

    time: int
    action: str
    reason: str
    error: str | None


class Autopilot(Answer):
    """The autopilot's settings, its last steps, and what it waits for."""

    on: bool
    max_shards: int
    replace_after_seconds: int
    waiting: str | None
    loads: list[int]
    """The weight that it gives each shard, in thousandths."""
    steps: list[AutopilotAction]
    copy_megabytes_per_second: int = 0
    leaving: list[str] = field(default_factory=list)


class CurrentSpreading(Answer):
    """The progress of the contract that is being spread."""

    contract: HexRecipient
    stage: str
    percent: int
    slots: int
    text: str
    reason: str | None
    waits_for: str | None


class Spreadings(Answer):
    """The contract that is being spread, those that may follow, and the exempt ones."""

    current: CurrentSpreading | None
    candidates: list[HexRecipient]
    exempt: list[HexRecipient]
    walked: list[HexRecipient] = field(default_factory=list)
    """The contracts that the node leaves plain, because calls read long chains or very many of their slots."""


class Backup(Answer):
    """The continuous backup. It has no timeline and no block until its repository has been reached."""

    timeline: int | None
    block: int | None
    lag_seconds: int
    full_block: int | None
    gap_end: int | None
    """The last block that was pruned before it could be backed up."""
    encrypted: bool
    """Whether new files are encrypted."""
    trouble: str | None
    ahead: bool = False
    """Whether the trouble is that the backup has blocks which this cluster lacks."""


class Source(Answer):
    """A cluster that a follower asks for blocks."""

    url: str
    current: bool
    block: int
    trouble: str | None


class Tenure(Answer):
    """Who produces, since which block. The number counts appointments and handovers, as in "1.2"."""

    number: str
    producer: HexRecipient | None
    since: int


class Member(Answer):
    """One of the chain's members, and the last block that it has signed."""

    address: HexRecipient
    label: str
    signed: int
    missing: bool | None
    other_history: bool
    evidence: bool
    """Whether it is proven to have signed two histories."""


class Certification(Answer):
    """The last block that enough members have signed."""

    finalized: int
    threshold: int
    members: list[Member]
    trouble: str | None


class Network(Answer):
    """The cluster's role among the clusters of its chain."""

    genesis_hash: HexHash
    genesis_shard_count: int
    role: Literal["producer", "follower"]
    producer: HexRecipient | None
    candidate: HexRecipient | None
    """The address with which a follower would produce."""
    sources: list[Source]
    followers: int
    lag: int
    syncing: bool
    paused: bool
    lacks_anchor: bool
    trouble: str | None
    evidence: bool
    tenure: Tenure | None
    lost_from: int | None
    unfinalized_bytes: int
    certification: Certification | None


class ClusterState(Answer):
    """The cluster as one gateway sees it."""

    chain_id: int
    shard_count: int
    epoch: int
    supply: int
    fees_pending: int
    swept_percent: int
    trouble: str | None
    """Why the whole chain has stopped."""
    clock_warning: str | None
    master: str
    replica_count: int
    host_count: int
    hosts: list[Host]
    survives: Survives | None
    autopilot: Autopilot | None
    shards: list[Shard]
    slaves: list[Slave]
    processes: list[Process]
    last_backup: int | None
    rules: Annotated[dict[str, Any], published_as(RULES)]
    """Plain JSON, because commands merge rules with their changes by name."""
    network: Network
    spreading: Annotated[Spreadings | None, published_as(Spreadings.schema())] = None
    """Only a gateway of release 0.10.0 has none."""
    backup: Backup | None = None
