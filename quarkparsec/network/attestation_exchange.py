"""Attestation gossip: when a cluster exchanges attestations with its sources, and which ones.

Attestations travel towards the producer, and certificates away from it, in one request and its answer. A cluster asks
soon if it has something to send, a few times a second while its new blocks wait for a certificate, and otherwise now
and then. Nothing needs an acknowledgement: what a source's answer lacks is sent again.
"""

from collections.abc import Iterable
from typing import Final

from quarkparsec.chain.members.attestations import Attestation
from quarkparsec.chain.members.quorum import MEMBERS_MAX
from quarkparsec.network.sources import PROBE_MS
from quarkparsec.root.members.certifier import Certifier
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.members import Attestations, Certification

NEWS_MS: Final = 50
"""The pause before a request with new attestations, or after an answer that has brought a certificate."""

WAITING_MS: Final = 350
"""The pause between requests while recent blocks have no certificate. A member that signs asks sooner anyway."""

SHOWN_MAX: Final = 8 * MEMBERS_MAX
"""The attestations in one request or answer."""

RECALL: Final = Attestations(2**53 - 1, [])
"""The request for a source's last certificate and each member's last attestation, however far ahead they are."""


class AttestationExchange:
    """The exchanges with one source. The caller has one request at a time under way."""

    def __init__(self, certifier: Certifier) -> None:
        self._certifier: Final = certifier
        self._asked_ms: int | None = None
        self._shown: set[Attestation] = set()
        """The attestations that the last request offered."""
        self._theirs = Attestations(certifier.wanted_after, [])
        """The source's last answer."""
        self._wanted_after = certifier.wanted_after
        self._has_failed = False
        """Whether the last request is unanswered. It is set when a request is sent, and cleared by the answer."""
        self._head, self._head_ms = -1, 0

    def due_ms(self, now_ms: int) -> int:
        """Return when to send the source the next request.

        That is soon if this cluster has new attestations or is catching up on certificates, a little later while
        recent blocks await a certificate, and otherwise after `PROBE_MS`.
        """
        certifier = self._certifier
        if self._head != certifier.head:
            self._head, self._head_ms = certifier.head, now_ms
        if self._asked_ms is None:
            return now_ms
        is_waiting = certifier.head > certifier.wanted_after and now_ms < self._head_ms + PROBE_MS
        is_behind = self._wanted_after < certifier.wanted_after < self._theirs.after
        if not self._has_failed and (is_behind or not self._shown.issuperset(self._offer())):
            return self._asked_ms + NEWS_MS
        return self._asked_ms + (WAITING_MS if is_waiting else PROBE_MS)

    def request(self, now_ms: int) -> Attestations:
        """Return the next request, with the attestations that the source may lack."""
        offer = self._offer()
        # A source that started from an old copy must learn what its member has signed.
        if self._has_failed:
            offer = list(dict.fromkeys([*self._certifier.latest(), *offer]))[:SHOWN_MAX]
        self._asked_ms, self._shown, self._has_failed = now_ms, set(offer), True
        self._wanted_after = self._certifier.wanted_after
        return Attestations(self._wanted_after, [attestation.encode() for attestation in offer])

    def answered(self, answer: Attestations) -> None:
        """Record that the source has answered. The caller lets the certifier count its attestations."""
        self._theirs, self._has_failed = answer, False

    def _offer(self) -> list[Attestation]:
        """Return the attestations that the source lacks, judging by its last answer, the most useful first.

        First come those of the next certificate that it needs, and then single attestations, the latest first.
        """
        certifier, theirs = self._certifier, self._theirs
        found = None
        if theirs.after < certifier.certificates.certified:
            found = certifier.certificates.from_block(theirs.after + 1)
        own = [
            attestation
            for member, attestation, is_for_sources in certifier.pool
            if is_for_sources
            and (
                attestation.statement.number > theirs.after
                or attestation.statement == certifier.last_of(member)
            )
        ]
        own.sort(key=lambda attestation: -attestation.statement.number)
        known = set(theirs.attestations)
        offer = dict.fromkeys([*(found.attestations if found else ()), *own])
        return [attestation for attestation in offer if attestation.encode() not in known][
            :SHOWN_MAX
        ]


def with_signers(
    genesis_hash: Hash32, encoded: Iterable[bytes]
) -> list[tuple[Attestation, Recipient]]:
    """Decode attestations, and return each with its signer. Raises InvalidInput."""
    return [
        (attestation, attestation.signer(genesis_hash))
        for attestation in map(Attestation.decode, encoded)
    ]


def answer_to(certifier: Certifier, after: int) -> Attestations:
    """Return a source's answer to a cluster that wants a certificate after block `after`."""
    shown = certifier.shown_after(after)
    return Attestations(certifier.wanted_after, [attestation.encode() for attestation in shown])


def answer_from_status(status: Certification, after: int) -> Attestations | None:
    """Answer a request for certificates after block `after` from a gateway's cached `status`, like `answer_to`.

    Returns None if the client needs an older certificate, which only the master has.
    """
    is_current = after >= status.last_kept
    return Attestations(status.certified, list(status.attestations)) if is_current else None
