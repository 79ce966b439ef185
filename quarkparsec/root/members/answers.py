"""What a master tells gateways and light clients about the chain's members."""

from collections.abc import Collection
from itertools import islice

from msgspec.structs import replace

from quarkparsec.limits import SIGNER_CHANGES_PER_ANSWER
from quarkparsec.root.members.attester import Attester
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.certifier import Certifier
from quarkparsec.root.store import RootStore
from quarkparsec.types import Recipient
from quarkparsec.wire.members import Certification, QuorumChanges


def certification(
    now_ms: int,
    certifier: Certifier,
    attester: Attester,
    accused: Collection[Recipient] = (),
    *,
    has_news: bool = True,
) -> Certification | None:
    """Return how far the members have certified the chain, or None if it has no members. Call this a few times a
    second.

    `has_news`: whether the other members' signatures can reach this cluster. If not, no member is reported as
    missing.
    """
    certificates = certifier.certificates
    if not certificates.has_members:
        return None
    quorum, last_kept = certifier.quorum, certificates.last_kept
    members = certifier.progress(now_ms, accused)
    missing = (Recipient(member.address) for member in members if member.is_missing)
    own = *filter(quorum.member, attester.keys), *filter(attester.has_begun, missing)
    trouble = next(filter(None, map(attester.obstacle, own)), "")
    return Certification(
        certificates.certified,
        quorum.threshold,
        tuple([member if has_news else replace(member, is_missing=None) for member in members]),
        trouble and trouble + _unsigned_boundary(certifier),
        tuple(
            [attestation.encode() for attestation in certifier.shown_after(certificates.certified)]
        ),
        last_kept,
    )


def _unsigned_boundary(certifier: Certifier) -> str:
    """Return a sentence to append to a key's refusal to sign, on how to sign by hand. It applies if the last block of
    the former members, from before the last appointment, still lacks its certificate; otherwise return ""."""
    authority, boundary = certifier.certificates.authority, certifier.certificates.next_boundary
    statement = certifier.statement(boundary) if boundary else None
    if statement is None or statement.number >= authority.tenure.appointment.block:
        return ""
    return (
        f". Block {boundary} still needs the former members' certificate. If too few can sign it, sign "
        f'"{statement.text(authority.genesis.hash)}" by hand (docs/runbook/members.md)'
    )


def quorum_changes(certificates: Certificates, chain: RootStore, skipped: int) -> QuorumChanges:
    """Return a page of the changes of the members, for a light client, omitting the first `skipped`. Each is a root
    block, with the former members' certificate unless it is an appointment. The page ends before a change whose
    certificate is still missing. Raises Corrupt."""
    changes = certificates.authority.changes[1 if certificates.authority.introduction else 0 :]
    found = []
    for number, _, is_boundary, _ in islice(changes, skipped, skipped + SIGNER_CHANGES_PER_ANSWER):
        certificate = certificates.of_boundary(number) if is_boundary else None
        if is_boundary and certificate is None:
            break
        found.append(
            (chain.require(number).encode(), certificate.encode() if certificate else b"")
        )
    return QuorumChanges(found)
