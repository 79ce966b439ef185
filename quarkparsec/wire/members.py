"""What the processes of one cluster tell each other about the chain's members (quarkparsec/root/members)."""

import msgspec

from quarkparsec.wire.queries import BusMessage


class MemberProgress(msgspec.Struct, frozen=True, array_like=True):
    """What a cluster knows of one member."""

    address: bytes
    label: str
    signed: int
    """The last block of this cluster that it has signed; 0 if none is known."""
    is_missing: bool | None
    """None if this cluster can't tell, because it is behind or gets no news itself."""
    is_astray: bool
    """Whether it has signed a block of another history than this cluster's."""
    is_accused: bool
    """Whether there is evidence that it has signed two histories."""


class Certification(msgspec.Struct, frozen=True, array_like=True):
    """How far the members have certified the chain."""

    certified: int
    threshold: int
    members: tuple[MemberProgress, ...]
    trouble: str
    """Why a member's key of this cluster signs nothing; "" if all sign, or it has none."""
    attestations: tuple[bytes, ...]
    """What a follower receives if it has all certificates but the last."""
    last_kept: int
    """The last block before `certified` whose certificate is stored."""


class ShareAttestations(BusMessage, frozen=True):
    """A follower has these attestations, each with its signer, and wants a certificate after a block:
    Attestations."""

    after: int
    attestations: list[tuple[bytes, bytes]]


class Attestations(BusMessage, frozen=True):
    """Encoded attestations, and the block after which their sender wants its next certificate."""

    after: int
    attestations: list[bytes]


class ShareLandmarkSignatures(BusMessage, frozen=True):
    """A follower has these signatures of landmarks, each with its signer: Attestations, with the wanted block."""

    signatures: list[tuple[bytes, bytes]]


class ReadCertificate(BusMessage, frozen=True):
    """Read the first stored certificate that covers a block; for block 0, the last one: Encoded, or Nothing."""

    block: int


class ReadQuorumChanges(BusMessage, frozen=True):
    """Read some of the changes of the members after so many: QuorumChanges."""

    skipped: int


class QuorumChanges(BusMessage, frozen=True):
    """Encoded root blocks that change the members, each with its certificate, or b"" for an appointment."""

    changes: list[tuple[bytes, bytes]]


class BeginAttesting(BusMessage, frozen=True):
    """Let a member's key sign: Nothing."""

    address: bytes
    accepted: int = 0
    """A block at which the member waits for its operator."""


MemberQuery = ShareAttestations | ReadCertificate | ReadQuorumChanges
