"""What the processes of one cluster tell each other about the network of clusters (quarkparsec/network)."""

import msgspec

from quarkparsec.types import ShardId
from quarkparsec.wire.members import (
    Attestations,
    BeginAttesting,
    Certification,
    MemberQuery,
    QuorumChanges,
    ShareLandmarkSignatures,
)
from quarkparsec.wire.queries import BusMessage

# --- from the master to gateways


class SourceStatus(msgspec.Struct, frozen=True, array_like=True):
    """A cluster that this one follows."""

    url: str
    head: int
    """The last block that it claims to have."""
    hops: int | None
    """How many followers lie between it and the producer, itself included; None if it doesn't reach one."""
    trouble: str
    """Why it isn't asked at present; "" if it is."""
    is_current: bool
    """Whether blocks are fetched from it."""


class TenureStatus(msgspec.Struct, frozen=True, array_like=True):
    """The highest tenure that a cluster has seen (root/signers/tenures.py)."""

    appointments: int
    handovers: int
    producer: bytes | None
    since: int
    last_hash: bytes


class NetworkStatus(BusMessage, frozen=True):
    """The cluster's place in the network. Sent after every change."""

    follows: bool = False
    candidate: bytes | None = None
    """The address under which it would produce."""
    sources: tuple[SourceStatus, ...] = ()
    starting: int = 0
    """The head when it began to catch up."""
    highest: int = 0
    is_syncing: bool = False
    trouble: str = ""
    """Why a follower makes no progress, or why a producer doesn't sign."""
    has_evidence: bool = False
    """Whether a follower has stopped because it has evidence against the producer."""
    tenure: TenureStatus | None = None
    """The highest tenure that the cluster has seen."""
    lost_from: int = 0
    """This block of the cluster and all later ones contradict that tenure or a certificate; 0 if none does."""
    certification: Certification | None = None
    """None on a chain without members."""
    is_paused: bool = False
    lacks_anchor: bool = False
    """Whether the follower has still to reach the block that its operator trusts."""

    @property
    def signs_as(self) -> bytes | None:
        """The producer whose key each of this cluster's masters needs, if there is one."""
        return None if self.follows or self.tenure is None else self.tenure.producer

    @property
    def hides_blocks(self) -> bool:
        """Whether the cluster can't tell which of its blocks count."""
        return bool(self.lost_from) or self.lacks_anchor


# --- from gateways to the master, for other clusters


class ReadSignedRoots(BusMessage, frozen=True):
    """Read about `count` root blocks from `first` on, up to a signature: SignedRoots."""

    first: int
    count: int
    is_signed: bool = True
    """If not, they come without a signature, for the cluster's own backup."""


class SignedRoots(BusMessage, frozen=True):
    """Encoded root blocks in order, and the signature of the last one."""

    blocks: list[bytes]
    participants: list[list[ShardId]]
    signature: bytes


class ReadSuccessions(BusMessage, frozen=True):
    """Read some of the blocks after this one that change the producer or the owner: Successions."""

    after: int


class Successions(BusMessage, frozen=True):
    """Blocks that change the producer or the owner, one in each entry."""

    blocks: list[SignedRoots]


class ReadLandmarks(BusMessage, frozen=True):
    """Read a signed page of what a chain that begins after `pivot` needs (network/root_download.py): Encoded."""

    pivot: int
    first: int


class ReadCertifiedLandmarks(BusMessage, frozen=True):
    """Like ReadLandmarks, for a page that the members' certificates prove: Encoded."""

    certified: int
    first: int
    wants_parent: bool


class Witness(BusMessage, frozen=True):
    """A follower has this signature on a block that this chain seems to lack: Nothing."""

    signature: bytes


class ReadTenure(BusMessage, frozen=True):
    """Read a page of the highest tenure's proof, after the succession with this hash: TenureProof."""

    known: bytes


class TenureProof(BusMessage, frozen=True):
    """Packed signer changes."""

    successions: list[bytes]


class ShowSuccession(BusMessage, frozen=True):
    """Another cluster has this packed signer change, which may lead to a higher tenure: Nothing."""

    packed: bytes


# --- from operators


class HandOverTo(BusMessage, frozen=True):
    """Record a change of the producer, and follow `url` from then on: RulesChanged."""

    producer: bytes
    url: str
    block: int
    is_dry_run: bool
    signatures: bytes = b""
    """The members' signatures of that change, in a row."""
    expires: int | None = None
    """When their proposal expires, in seconds since 1970."""


class Resume(BusMessage, frozen=True):
    """Produce and sign from the head on: Nothing."""


class Appoint(BusMessage, frozen=True):
    """Produce from the head on, as the owner or the members allow: Encoded, the text that is to be signed.

    Without a signature, nothing changes.
    """

    signature: bytes
    is_forced: bool = False
    """Whether it may drop blocks that other clusters have."""
    change: bytes = b""
    """An encoded change with other members and their threshold, if the appointment is to name them."""


class PauseFollowing(BusMessage, frozen=True):
    """Pause a follower's imports and its members' signing, or resume them: PauseStatus."""

    is_paused: bool


class PauseStatus(BusMessage, frozen=True):
    """Where a follower is after PauseFollowing."""

    is_settled: bool
    """Whether the order is durable, and what was under way at a pause has ended."""
    head: int
    head_hash: bytes
    signed: list[tuple[bytes, int, bytes]]
    """Each member's address, with the number and the hash of the last block that it has signed here."""


SigningQuery = (
    ReadSignedRoots
    | ReadSuccessions
    | ReadLandmarks
    | ReadCertifiedLandmarks
    | Witness
    | ReadTenure
)
ProducerOrder = HandOverTo | Resume | Appoint
NetworkQuery = SigningQuery | MemberQuery | ShareLandmarkSignatures
NetworkOrder = ProducerOrder | BeginAttesting | PauseFollowing
NetworkMessage = (
    NetworkQuery
    | NetworkOrder
    | ShowSuccession
    | NetworkStatus
    | PauseStatus
    | SignedRoots
    | Successions
    | TenureProof
    | Attestations
    | QuorumChanges
)
